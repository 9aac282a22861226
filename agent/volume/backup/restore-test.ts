// The restore test job: extracts a backup into a staged copy, runs a command on it and deletes it.
// Invariant: the copy is never marked complete, so it cannot be activated, and the volume itself is never opened.

import { withDeadline } from "../../../proto/base/abort.ts";
import { assert } from "../../../proto/base/assert.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { errorText, preconditionError } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { RestoreWork } from "../../../proto/gen/volume-jobs.ts";
import { shortBackupId } from "../../../proto/model/volume/backup-health.ts";
import type { LocalVolumes } from "../local.ts";
import type { Restic } from "../restic/restic.ts";
import { findBackup } from "../restic/snapshots.ts";
import type { JobHandler, RunTestCommand } from "../types.ts";
import { remoteOf } from "./back-up.ts";
import { download } from "./restore.ts";

const CLEANUP_MS_MAX = 60_000;

interface RestoreTestDeps {
  readonly volumes: LocalVolumes;
  readonly restic: () => Promise<Restic>;
  readonly runTestCommand: RunTestCommand;
  readonly clock: Clock;
  readonly logger: Logger;
}

export async function restoreTestHandler(deps: RestoreTestDeps): Promise<JobHandler> {
  const { clock, logger, runTestCommand, volumes } = deps;
  const { staging } = volumes;
  const restic = await deps.restic();
  return {
    async run(run) {
      const { job, signal } = run;
      assert(job.work?.$case === "restoreTest", "the restore test handler gets only restore tests");
      const { command, options, snapshotId, stack, stagedId } = job.work.value;
      if (stack !== "" && (await findBackup(remoteOf(restic, run), snapshotId, signal)).stack !== stack)
        throw preconditionError(`backup ${shortBackupId(snapshotId)} is not of stack ${stack}: choose another`);
      try {
        const work = RestoreWork.create({ options, snapshotId, stagedId });
        const { dir, result } = await download({ restic, staging, sized: () => volumes.sized() }, run, work);
        run.progress(result);
        if (command !== undefined) await runTestCommand(command, dir, signal);
        return result;
      } finally {
        // If this fails, the sweep of staged copies repeats it.
        const deadline = { clock, ms: CLEANUP_MS_MAX, what: "deleting a scratch copy" };
        await withDeadline(deadline, (until) => staging.remove(stagedId, until)).catch((error: unknown) =>
          logger.warn("cannot delete the scratch copy of a restore test", { error: errorText(error) }),
        );
      }
    },
  };
}
