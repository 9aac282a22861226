// Computes the replicate and resize jobs that a sized volume should have. Read-only.

import type { VolumeJob } from "../../../../proto/gen/volume-jobs.ts";
import { isDown } from "../../../../proto/model/node.ts";
import type { NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { isPrimary } from "../../../../proto/model/volume/replica-health.ts";
import type { SizedOptions } from "../../../../proto/model/volume/sized.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { isAdmitted } from "../admission.ts";
import { isHome } from "../copies.ts";
import { whyBlocked } from "../epochs/blocked.ts";
import { isPausedByMove } from "../moves/protected-source.ts";
import { VolumeNames } from "../names.ts";
import { desiredOptionsOf, mountsWithoutHome } from "./desired.ts";
import { volumeBlocker } from "../operations/sources.ts";
import type { DesiredJob } from "./desired-job.ts";

export interface Source {
  readonly home: NormalizedVolumeCopy;
  readonly options: SizedOptions;
}

export function isVolumeReplicaJob({ work }: VolumeJob): boolean {
  return work?.$case === "replicate" || work?.$case === "resize";
}

/** The usable sized copies of that name from which replicas are taken. */
export function sourcesOf(tx: ReadTx, name: string): readonly Source[] {
  return tx.volumes.byName(name).flatMap((home) => {
    const node = tx.nodes.get(home.nodeId);
    if (node === undefined || !isPrimary(home) || (home.disk?.capacityBytes ?? 0) === 0) return [];
    const isCurrent = whyBlocked(tx, home) === undefined || isPausedByMove(tx, home);
    const options = isCurrent ? desiredOptionsOf(tx, home) : undefined;
    if (options === undefined) return [];
    // If a service has its own copy of the volume on each node, the volume gets no replicas. A replica cannot be
    // mounted, so it would keep that service's tasks off its node.
    const isPerNode =
      !isHome(home) &&
      new VolumeNames(tx, (service) => (isAdmitted(tx, service, home) ? mountsWithoutHome(service) : [])).on(node)(name)
        .length > 0;
    return [{ home, options: isPerNode ? { ...options, replicas: 1 } : options }];
  });
}

/** `replicate` are the replicate jobs of the volume's group. */
export function desiredJobs(
  tx: ReadTx,
  { home, options }: Source,
  replicate: readonly DesiredJob[],
): readonly DesiredJob[] {
  const { capacityBytes } = options;
  const own = { volume: home.name, ownerId: home.id };
  const isLost = home.missing || isDown(tx.nodes.get(home.nodeId));
  const grows =
    !isLost &&
    capacityBytes > (home.disk?.capacityBytes ?? 0) &&
    volumeBlocker(tx, { kind: "growth", volume: home.name }) === undefined;
  const resize: DesiredJob[] = grows
    ? [{ ...own, nodeId: home.nodeId, peerNodeId: "", work: { $case: "resize", value: { capacityBytes } } }]
    : [];
  return [...resize, ...replicate.filter(({ ownerId }) => ownerId === home.id)];
}
