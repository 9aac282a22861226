// The scratch job: lends a task a writable copy of a snapshot or backup, and deletes it.
// Invariant: the job is no user of the volume and does not pin it. Whatever needs the volume's file system recalls the copy.

import { dirname } from "node:path";
import { childSignal } from "../../../proto/base/abort.ts";
import { assert } from "../../../proto/base/assert.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { SwarmError, preconditionError } from "../../../proto/base/errors.ts";
import type { ScratchCopy } from "../../../proto/gen/scratch-runs.ts";
import { RestoreWork } from "../../../proto/gen/volume-jobs.ts";
import { kindOf } from "../backends.ts";
import { type ScratchDeps, withDownload } from "../backup/scratch.ts";
import { cloneSnapshot } from "../btrfs/history/clone.ts";
import type { Pool } from "../btrfs/pool.ts";
import { checkStack } from "../request.ts";
import type { JobHandler, JobRun } from "../types.ts";
import type { Lend } from "./loans.ts";
import { type ReadSpace, diskSpace, poolSpace, watchSpace } from "./space.ts";

const SYNC_MS_MAX = 60_000;

interface Lending {
  readonly copy: ScratchCopy;
  readonly lend: Lend;
  readonly run: JobRun;
}

export function scratchHandler(deps: ScratchDeps): JobHandler {
  return {
    async run(run) {
      assert(run.job.work?.$case === "scratch", "the scratch handler gets only scratch jobs");
      const copy = run.job.work.value;
      const lendCopy = copy.destinationId === "" ? lendSnapshot : lendBackup;
      await (await deps.volumes.scratch()).offer(copy.stagedId, (lend) => lendCopy(deps, { copy, lend, run }));
      return {};
    },
  };
}

async function lendSnapshot({ clock, volumes }: ScratchDeps, { copy, lend, run }: Lending): Promise<void> {
  const { snapshotId: id, stack, volume } = copy;
  const open = async (): Promise<Pool> => {
    const stored = volumes.copies.find(volume);
    if (stack !== "") checkStack(stored.record, stack);
    if (kindOf(stored.record) !== "sized") throw preconditionError(`volume ${volume} has no snapshots on this node`);
    return (await volumes.sized()).pool(stored, run.signal);
  };
  const pool = await volumes.copies.locked(volume, open, run.signal);
  const problem = `volume ${volume} is running out of space, which its copy shares: raise its size, or restore to another volume with "tsswarm volume restore --at TIME --as NAME"`;
  const use = async (signal: AbortSignal): Promise<void> => {
    const read = poolSpace(pool);
    try {
      await pool.withTemporary(async (to) => {
        await cloneSnapshot(pool, { volume, id, to, isReadOnly: false }, signal);
        await lendWatched({ clock, lend, problem, read, dir: await pool.mountTemporary(to, signal) }, signal);
      }, signal);
    } finally {
      // Otherwise the space would stay taken until the next commit.
      await pool.sync(AbortSignal.timeout(SYNC_MS_MAX));
    }
  };
  await pool.useAttached(use, run.signal);
}

function lendBackup(deps: ScratchDeps, { copy, lend, run }: Lending): Promise<void> {
  const problem = "the node is running out of disk space: free some, and try again";
  const { snapshotId, stack, stagedId } = copy;
  return withDownload(deps, { run, work: RestoreWork.create({ snapshotId, stack, stagedId }) }, ({ dir }) =>
    lendWatched({ clock: deps.clock, lend, problem, read: diskSpace(dirname(dir)), dir }, run.signal),
  );
}

interface Watched {
  readonly clock: Clock;
  readonly dir: string;
  readonly lend: Lend;
  readonly problem: string;
  readonly read: ReadSpace;
}

async function lendWatched({ dir, lend, ...watch }: Watched, signal: AbortSignal): Promise<void> {
  using recall = childSignal(signal);
  watchSpace(watch, recall.signal).catch((error: unknown) => recall.abort(error));
  try {
    await lend(dir, recall.signal);
  } finally {
    recall.abort(new SwarmError("Cancelled", "the copy was deleted"));
  }
}
