// Streams the progress of a backup or a volume restore, until the caller stops reading.

import { childSignal } from "../../../proto/base/abort.ts";
import { equalValues } from "../../../proto/base/equal.ts";
import { SwarmError } from "../../../proto/base/errors.ts";
import type { BackupProgress } from "../../../proto/gen/backup-control.ts";
import type { BackupState } from "../../../proto/gen/backups.ts";
import { isRunning, withoutSchedules } from "../../volumes/backups/runs.ts";
import { sourceOf } from "../../volumes/backups/source.ts";
import { copyId } from "../../volumes/copies.ts";
import { activationErrorOf } from "../../volumes/epochs/blocked.ts";
import { committedChanges } from "../streams/changes.ts";
import type { BackupDeps } from "./types.ts";

export async function* watchBackup(deps: BackupDeps, id: string, signal: AbortSignal): AsyncGenerator<BackupProgress> {
  const { backupAccess, store } = deps;
  let last = progressOf(deps, id);
  backupAccess?.requireVolume(store.view(), (last.state ?? last.restore)?.volume ?? "");
  const watching = childSignal(signal);
  try {
    const later = committedChanges(store, watching.signal);
    yield last;
    for await (const { events } of later) {
      if (!events.some(({ kind }) => kind === "backupState" || kind.startsWith("volume"))) continue;
      const progress = progressOf(deps, id);
      if (!equalValues(progress, last)) yield progress;
      last = progress;
    }
  } finally {
    watching.abort(new SwarmError("Cancelled", "the watch has ended"));
    watching.release();
  }
}

function progressOf(deps: BackupDeps, id: string): BackupProgress {
  const view = deps.store.view();
  const state = view.backupStates.get(id);
  const restore = view.volumeRestores.get(id);
  if (state === undefined && restore === undefined)
    throw new SwarmError("NotFound", 'its result is no longer stored: check with "tsswarm volume backups"');
  const [job] = view.volumeJobs.byOwner(id);
  const { doneBytes = 0, error = "", totalBytes = 0 } = job?.status ?? {};
  const copy = restore && view.volumes.get(copyId({ name: restore.volume, nodeId: restore.nodeId }));
  const installError = copy === undefined ? "" : activationErrorOf(view, copy);
  const waiting = job === undefined ? (state === undefined ? installError : waitingFor(deps, state)) : error;
  return { state: state && withoutSchedules(state), restore, doneBytes, totalBytes, waiting };
}

function waitingFor({ repositoryActivity, store }: BackupDeps, state: BackupState): string {
  if (!isRunning(state)) return "";
  if (state.volume === "") return repositoryActivity?.stateWaits.get(state.destinationId) ?? "";
  const view = store.view();
  const source = sourceOf(view, state);
  if (source.kind === "waiting") return source.reason;
  return view.volumeJobs.all().some(({ work }) => work?.$case === "backup") ? "other backups are in progress" : "";
}
