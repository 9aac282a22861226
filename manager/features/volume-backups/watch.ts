// Streams the progress of a backup or a volume restore, until the caller stops reading.

import { childSignal } from "../../../proto/base/abort.ts";
import { equalValues } from "../../../proto/base/equal.ts";
import { SwarmError, notFound, preconditionError } from "../../../proto/base/errors.ts";
import type { BackupProgress } from "../../../proto/gen/backup-control.ts";
import { type BackupState, type VolumeRestore, VolumeRestore_Phase as Phase } from "../../../proto/gen/backups.ts";
import { whyNotInstalling } from "../../mechanisms/volumes/backups/restore-download.ts";
import { isRestoringVolume, jobOf } from "../../mechanisms/volumes/backups/restores.ts";
import { forDeployer, isRunning, runsAdminCommand } from "../../mechanisms/volumes/backups/runs.ts";
import { sourceOf } from "../../mechanisms/volumes/backups/source.ts";
import { hasFailed, hasSucceeded } from "../../mechanisms/volumes/jobs.ts";
import { findTestRun } from "../../mechanisms/volumes/restore-tests/runs.ts";
import { committedChanges } from "../../mechanisms/calls/changes.ts";
import { RepositoryActivity } from "./repository/activity.ts";
import type { BackupDeps } from "./types.ts";

/** How long a caller waits for a node to confirm that a restore was given up in time. */
const CONFIRM_MS = 20_000;

export async function* watchBackup(deps: BackupDeps, id: string, signal: AbortSignal): AsyncGenerator<BackupProgress> {
  const { backupAccess, store } = deps;
  let last = progressOf(deps, id);
  if (last.test !== undefined) backupAccess?.requireTestRun(last.test);
  else backupAccess?.requireVolume(store.view(), (last.state ?? last.restore)?.volume ?? "");
  using watching = childSignal(signal);
  let cancelTimer: (() => void) | undefined;
  const limitWait = ({ restore }: BackupProgress): void => {
    if (restore === undefined || restore.error === "") return;
    if (isRestoringVolume(restore))
      cancelTimer ??= deps.clock.after(CONFIRM_MS, () => watching.abort(unconfirmed(restore)));
    else cancelTimer?.();
  };
  try {
    const later = committedChanges(store, watching.signal);
    limitWait(last);
    yield last;
    for await (const { events } of later) {
      if (!events.some(({ kind }) => ["backupState", "restoreTest"].includes(kind) || kind.startsWith("volume")))
        continue;
      const progress = progressOf(deps, id);
      limitWait(progress);
      if (!equalValues(progress, last)) yield progress;
      last = progress;
    }
  } finally {
    cancelTimer?.();
    watching.abort(new SwarmError("Cancelled", "the watch has ended"));
  }
}

function unconfirmed({ hostname, volume }: VolumeRestore): SwarmError {
  return preconditionError(
    `the restore of volume ${volume} is still pending, because ${hostname} does not respond and may have installed the data: bring ${hostname} back, or remove it with "tsswarm node rm ${hostname}" if it is lost`,
  );
}

function progressOf(deps: BackupDeps, id: string): BackupProgress {
  const view = deps.store.view();
  const state = view.backupStates.get(id);
  const restore = view.volumeRestores.get(id);
  const test = (state ?? restore) === undefined ? findTestRun(view, id) : undefined;
  if ((state ?? restore ?? test) === undefined)
    throw notFound('its result is no longer stored: check with "tsswarm volume backups"');
  const job = restore === undefined ? view.volumeJobs.byOwner(id)[0] : jobOf(view, restore, "restore");
  const { doneBytes = 0, error = "", totalBytes = 0 } = job?.status ?? {};
  const isDownloaded = restore?.phase === Phase.DOWNLOADING && job !== undefined && hasSucceeded(job);
  // The error of a failed job is reported as the result.
  const obstacle = job !== undefined && hasFailed(job) ? "" : error;
  const ofJob = isDownloaded ? (whyNotInstalling(view, restore) ?? "") : obstacle;
  const waiting = job === undefined && state !== undefined ? waitingFor(deps, state) : ofJob;
  return forCaller(deps, { state, restore, test, doneBytes, totalBytes, waiting });
}

function forCaller({ backupAccess, store }: BackupDeps, progress: BackupProgress): BackupProgress {
  const { state, waiting } = progress;
  if (backupAccess === undefined || state === undefined) return progress;
  const jobs = store.view().volumeJobs.byOwner(state.id);
  const isPrivate = jobs.some((job) => runsAdminCommand(state, job));
  return { ...progress, state: forDeployer(state), waiting: isPrivate ? "" : waiting };
}

function waitingFor({ store, termState }: BackupDeps, state: BackupState): string {
  if (!isRunning(state)) return "";
  if (state.volume === "") return termState.of(RepositoryActivity).stateWaits.get(state.destinationId) ?? "";
  const view = store.view();
  const source = sourceOf(view, state);
  if (source.kind === "waiting") return source.reason;
  return view.volumeJobs.all().some(({ work }) => work?.$case === "backup") ? "other backups are in progress" : "";
}
