// Keeps standalone containers, which only their node knows, off the copies that a restore replaces.

import type { VolumeRestore } from "../../../../proto/gen/backups.ts";
import { nodeName } from "../../../../proto/model/node.ts";
import type { NormalizedNode } from "../../../../proto/model/objects.ts";
import type { NormalizedVolumeJob } from "../../../../proto/model/volume/objects.ts";
import type { NewId } from "../../passes/pass.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { createJob, hasFailed } from "../jobs.ts";
import { affectedNodes } from "./restores.ts";

export function unreservedNodes(tx: WriteTx, restore: VolumeRestore): readonly NormalizedNode[] {
  return affectedNodes(tx, restore).filter((node) => reservationOn(tx, restore, node) === undefined);
}

export function reserve(tx: WriteTx, restore: VolumeRestore, newId: NewId): void {
  const { id: ownerId, volume } = restore;
  for (const { id: nodeId } of unreservedNodes(tx, restore))
    createJob(tx, { id: newId(), ownerId, volume, nodeId, work: { $case: "reserve", value: {} } });
}

export function isReserved(tx: ReadTx, restore: VolumeRestore): boolean {
  return affectedNodes(tx, restore).every((node) => reservationOn(tx, restore, node)?.status.doneBytes !== 0);
}

export function reservationFailure(tx: ReadTx, restore: VolumeRestore): string | undefined {
  return affectedNodes(tx, restore).flatMap((node) => {
    const job = reservationOn(tx, restore, node);
    return job !== undefined && hasFailed(job) ? [`on node ${nodeName(node)}: ${job.status.error}`] : [];
  })[0];
}

function reservationOn(tx: ReadTx, { id }: VolumeRestore, node: NormalizedNode): NormalizedVolumeJob | undefined {
  return tx.volumeJobs.byOwner(id).find(({ nodeId, work }) => nodeId === node.id && work?.$case === "reserve");
}
