// Computes the replicate jobs of a failover group, or of a single volume. Read-only.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import { VolumeMove_Phase } from "../../../../proto/gen/volume-moves.ts";
import type { NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { lineageOf } from "../../../../proto/model/volume/epoch.ts";
import { effectiveIntervalMs } from "../../../../proto/model/volume/sized.ts";
import type { Stalls } from "../../../operations/stall-clock.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { type GatedTx, supportsGroups } from "../failover/support.ts";
import { servedEpochOf } from "../moves/protected-source.ts";
import type { DesiredJob } from "./desired-job.ts";
import type { Source } from "./jobs.ts";
import { type Replicated, isComplete, placeVolumeReplicas } from "./placement.ts";

export interface Replication {
  readonly sources: readonly Source[];
  readonly jobs: readonly DesiredJob[];
  /** When the result may change without an event. */
  readonly recheckAtMs: UnixMs;
}

/** `sources` are sorted by name, and are on one node. */
export function planReplication(tx: GatedTx, sources: readonly Source[], stalls: Stalls): Replication {
  const volumes = sources.filter(({ home }) => lineageOf(home) !== "").map((source) => replicated(tx, source));
  const { placed, recheckAtMs } = placeVolumeReplicas(tx, volumes, stalls);
  const intervalMs = Math.min(...sources.map(({ options }) => effectiveIntervalMs(options)));
  const jobs = [...Map.groupBy(placed, ({ nodeId }) => nodeId)].flatMap(([nodeId, onNode]) => {
    // A first transfer may take long, so a volume makes it alone, and the other replicas stay fresh meanwhile.
    const complete = onNode.flatMap(({ home }) => (isComplete(tx, home, nodeId) ? home.name : []));
    return onNode.map(({ home }): DesiredJob => {
      const isTogether =
        complete.length > 1 && complete.includes(home.name) && supportsGroups(tx, [home.nodeId, nodeId]);
      const group = isTogether ? complete : [];
      const value = { lineage: lineageOf(home), epoch: servedEpochOf(tx, home), intervalMs, group };
      return {
        volume: home.name,
        ownerId: home.id,
        nodeId,
        peerNodeId: home.nodeId,
        work: { $case: "replicate", value },
      };
    });
  });
  return { sources, jobs, recheckAtMs };
}

function replicated(tx: ReadTx, { home, options }: Source): Replicated {
  const jobs = tx.volumeJobs.byOwner(home.id).filter(({ work }) => work?.$case === "replicate");
  return { home, options, jobs, moveTargetId: moveTargetOf(tx, home) };
}

function moveTargetOf(tx: ReadTx, { name, nodeId }: NormalizedVolumeCopy): string | undefined {
  return tx.volumeMoves
    .bySource(nodeId)
    .find(
      ({ phase, volumes }) =>
        phase > VolumeMove_Phase.PREPARING && phase < VolumeMove_Phase.STARTING && volumes.includes(name),
    )?.targetNodeId;
}
