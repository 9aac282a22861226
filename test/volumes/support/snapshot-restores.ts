// Restores from snapshots and from the trash on nodes with real btrfs, with the leader's steps done by hand.

import { backupJobs } from "../../../agent/volume/backup/jobs.ts";
import { type HistoryEntry, listHistory } from "../../../agent/volume/btrfs/history/entries.ts";
import { newSnapshotId, takeSnapshots } from "../../../agent/volume/btrfs/history/take.ts";
import { tidyVolume } from "../../../agent/volume/btrfs/in-place/tidy.ts";
import { purgeHandler, trashRestoreHandler } from "../../../agent/volume/trash/jobs.ts";
import type { JobHandler } from "../../../agent/volume/types.ts";
import { systemClock as clock } from "../../../proto/base/clock.ts";
import { silentLogger as logger } from "../../../proto/base/log.ts";
import { systemRandom as random } from "../../../proto/base/random.ts";
import { ActivateWork, type RestoreSource, RestoreWork, type SnapshotRef } from "../../../proto/gen/volume-jobs.ts";
import { testJobRun } from "./jobs.ts";
import { LINEAGE, NAME, type SizedNode, signal } from "./sized.ts";

const deps = { clock, random, logger, containers: () => [] };

export interface Restore extends Partial<SnapshotRef> {
  readonly epoch: number;
  readonly to?: string;
  readonly peer?: SizedNode;
  readonly trashEntryId?: string;
  readonly cutAfterBytes?: number;
}

export async function takeSnapshot(node: SizedNode): Promise<string> {
  const pool = await (await node.volumes.sized()).pool(node.volumes.copies.find(NAME), signal);
  const id = newSnapshotId(deps);
  await takeSnapshots(deps, { homes: new Map([[NAME, pool]]), id, kind: "timed" }, signal);
  return id;
}

export function historyOf({ dir }: SizedNode, name: string = NAME): Promise<readonly HistoryEntry[]> {
  return listHistory({ root: `${dir}/${name}/pool` });
}

export async function stage(node: SizedNode, restore: Restore): Promise<void> {
  const { cutAfterBytes, epoch, id = "", peer, stack, to = NAME, trashEntryId } = restore;
  const data: RestoreSource["data"] =
    trashEntryId === undefined
      ? { $case: "snapshot", value: { volume: NAME, id, stack } }
      : { $case: "trashEntryId", value: trashEntryId };
  const value = RestoreWork.create({ stagedId: `r${epoch}`, overwrite: true, source: { data } });
  const options = { ...(peer && { peer: await handlerOf(peer) }), ...(cutAfterBytes && { cutAfterBytes }) };
  const run = testJobRun({ volume: to, work: { $case: "restore", value } }, options);
  const handler = trashEntryId === undefined ? await handlerOf(node) : trashRestoreHandler(node.volumes);
  await handler.run(run).finally(run.peerEnded);
}

export function install(node: SizedNode, { epoch, to = NAME }: Restore): Promise<void> {
  const work = ActivateWork.create({ lineage: LINEAGE, epoch, stagedId: `r${epoch}`, overwrite: true });
  return node.volumes.copies.activate(to, work, signal);
}

/** What the node does once the restore's jobs are gone. */
export async function sweep(node: SizedNode): Promise<void> {
  await node.volumes.staging.keepOnly(new Set(), signal);
  await tidyVolume(await node.volumes.sized(), NAME, signal);
}

export async function restore(node: SizedNode, request: Restore): Promise<void> {
  await stage(node, request);
  await install(node, request);
  await sweep(node);
}

export async function purge({ volumes }: SizedNode, entryId: string): Promise<void> {
  await purgeHandler(volumes).run(testJobRun({ volume: NAME, work: { $case: "purge", value: { entryId } } }));
}

async function handlerOf({ volumes }: SizedNode): Promise<JobHandler> {
  // No job here uses restic.
  return (await backupJobs({ ...deps, volumes, restic: () => Promise.resolve(undefined) } as never)).restore;
}
