// Finds the replicas that a failover could promote. Read-only.

import { nodeName } from "../../../../proto/model/node.ts";
import type { NormalizedNode, NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import type { NormalizedVolumeJob } from "../../../../proto/model/volume/objects.ts";
import { volumeReplicasOf } from "../../../../proto/model/volume/replica-health.ts";
import { isAvailable } from "../../placement/filters.ts";
import { rejectedByState } from "../../placement/rejections.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { whyUnsupported } from "../jobs.ts";
import { whyCannotTakeOver } from "../placement/rule.ts";

export interface Promotion {
  readonly source: NormalizedVolumeCopy;
  readonly replica: NormalizedVolumeCopy;
}

/** The complete replicas that could replace `source`, which may itself be one. The freshest comes first. */
export function promotable(tx: ReadTx, source: NormalizedVolumeCopy): readonly NormalizedVolumeCopy[] {
  return volumeReplicasOf({ ...source, id: "" }, tx.volumes.byName(source.name)).filter(
    ({ disk, missing }) => !missing && (disk?.replicatedAtMs ?? 0) > 0,
  );
}

/** Returns the reason instead if the node cannot take over. */
export function promotionsOn(
  tx: ReadTx,
  sources: readonly NormalizedVolumeCopy[],
  node: NormalizedNode,
): readonly Promotion[] | string {
  const host = nodeName(node);
  const promotions: Promotion[] = [];
  for (const source of sources) {
    const replica = promotable(tx, source).find(({ nodeId }) => nodeId === node.id);
    const why = promotions.length === 0 ? "" : `, which must stay with volume ${sources[0]?.name ?? ""}`;
    if (replica === undefined) return `node ${host} has no complete replica of volume ${source.name}${why}`;
    promotions.push({ source, replica });
  }
  if (isAvailable(node)) return whyUnsupported(node, "btrfs") ?? whyCannotTakeOver(tx, sources, node) ?? promotions;
  const { message, remedy } = rejectedByState(node);
  return `the replica on ${host} cannot be promoted (${message}): ${remedy}`;
}

/** Whether the node takes its replicas of all these volumes from the same moment. */
export function areReplicatedTogether(tx: ReadTx, sources: readonly NormalizedVolumeCopy[], nodeId: string): boolean {
  const coversAll = ({ nodeId: id, work }: NormalizedVolumeJob): boolean =>
    id === nodeId && work?.$case === "replicate" && sources.every(({ name }) => work.value.group.includes(name));
  return sources.length === 1 || sources.every(({ id }) => tx.volumeJobs.byOwner(id).some(coversAll));
}
