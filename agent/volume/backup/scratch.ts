// Extracts a backup into a staged copy for temporary use.
// Invariant: the copy is never marked complete, so it cannot be activated, and the volume itself is never opened.

import { withDeadline } from "../../../proto/base/abort.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { errorText, preconditionError } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import type { RestoreWork } from "../../../proto/gen/volume-jobs.ts";
import { shortBackupId } from "../../../proto/model/volume/backup-health.ts";
import type { LocalVolumes } from "../local.ts";
import type { Restic } from "../restic/restic.ts";
import { findBackup } from "../restic/snapshots.ts";
import type { JobResult, JobRun } from "../types.ts";
import { remoteOf } from "./back-up.ts";
import { download } from "./restore.ts";

const CLEANUP_MS_MAX = 60_000;

export interface ScratchDeps {
  readonly volumes: LocalVolumes;
  readonly restic: () => Promise<Restic>;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Deletes the copy once `use` has settled. If `work` names a stack, the backup must be of it. */
export async function withDownload<T>(
  deps: ScratchDeps,
  { run, work }: { readonly run: JobRun; readonly work: RestoreWork },
  use: (copy: { readonly dir: string; readonly result: JobResult }) => Promise<T>,
): Promise<T> {
  const { clock, logger, volumes } = deps;
  const { staging } = volumes;
  const { snapshotId, stack, stagedId } = work;
  const restic = await deps.restic();
  if (stack !== "" && (await findBackup(remoteOf(restic, run), snapshotId, run.signal)).stack !== stack)
    throw preconditionError(`backup ${shortBackupId(snapshotId)} is not of stack ${stack}: choose another`);
  try {
    return await use(await download({ restic, staging, sized: () => volumes.sized() }, run, { ...work, stack: "" }));
  } finally {
    // If this fails, the sweep of staged copies repeats it.
    const deadline = { clock, ms: CLEANUP_MS_MAX, what: "deleting a scratch copy" };
    await withDeadline(deadline, (until) => staging.remove(stagedId, until)).catch((error: unknown) =>
      logger.warn("cannot delete the scratch copy of a backup", { error: errorText(error) }),
    );
  }
}
