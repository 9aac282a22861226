// Decides when pruning may delete a replica.

import { NodeStatus_State } from "../../../../proto/gen/objects.ts";
import type { NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { lineageOf } from "../../../../proto/model/volume/epoch.ts";
import { volumeReplicasOf } from "../../../../proto/model/volume/replica-health.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { sourcesOf } from "./jobs.ts";
import { copyChangeOf } from "../operations/sources.ts";

/** Whether the volume's home is available and has enough complete replicas without this one. */
export function isSurplus(tx: ReadTx, replica: NormalizedVolumeCopy): boolean {
  const { name } = replica;
  const source = sourcesOf(tx, name).find(({ home }) => lineageOf(home) === lineageOf(replica));
  if (source === undefined || copyChangeOf(tx, name) !== undefined) return false;
  const { home, options } = source;
  if (home.missing || tx.nodes.get(home.nodeId)?.status.state !== NodeStatus_State.READY) return false;
  const holders = new Set(tx.volumeJobs.byOwner(home.id).map(({ nodeId }) => nodeId));
  const maintained = volumeReplicasOf(home, tx.volumes.byName(name)).filter(
    ({ disk, nodeId }) => holders.has(nodeId) && (disk?.replicatedAtMs ?? 0) > 0,
  );
  return !holders.has(replica.nodeId) && maintained.length >= options.replicas - 1;
}
