// The handler of the job that ends a deployment's change to a directory, a bound file or an anonymous volume.

import { defined } from "../../../proto/base/assert.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { preconditionError } from "../../../proto/base/errors.ts";
import { FILE_LABEL } from "../../../proto/model/volume/bound-file.ts";
import { DIRECTORY_LABEL, changedAtOf } from "../../../proto/model/volume/directory.ts";
import { settleBoundFile } from "../bound-file.ts";
import type { LocalVolumes } from "../local.ts";
import { settleRenewal } from "../renew.ts";
import { trashBoundFile } from "../trash/files.ts";
import type { JobHandler } from "../types.ts";
import { undoChange } from "./undo.ts";
import { type Directory, discardLastChange, lastChange, recover } from "./journal.ts";

const RETRY_MS = 100;
/** How long an undo waits for a container that no deploy stops. The restored tasks cannot start until then. */
const UNMANAGED_WAIT_MS = 30_000;

export function settleHandler({ clock, volumes }: Readonly<{ clock: Clock; volumes: LocalVolumes }>): JobHandler {
  return {
    async run({ job: { volume: name, work }, signal }) {
      const { change, renewalId, undo } = defined(work?.$case === "settle" ? work.value : undefined, "what to settle");
      if (volumes.optionsOf(name) === undefined) return {};
      if (renewalId !== undefined)
        await volumes.withDirectory(
          name,
          ({ catalog }) => settleRenewal(catalog, catalog.find(name), { id: renewalId, undo }),
          signal,
        );
      if (change === undefined) return {};
      let limitMs: number | undefined;
      /** A container registers before it waits for the lock, so it is either seen here or starts after the undo. */
      const mayUndo = ({ catalog }: Directory): boolean => {
        const { record } = catalog.find(name);
        const user = volumes.unmanagedUserOf(name);
        // No file changes if the volume never got the change, which such a container also prevents.
        if (user === undefined || changedAtOf(record) !== change.atMs) return true;
        limitMs ??= clock.monotonicMs() + UNMANAGED_WAIT_MS;
        if (clock.monotonicMs() < limitMs) return false;
        throw preconditionError(
          `volume ${name} keeps the edits of ${record.labels[DIRECTORY_LABEL] ?? ""}, because ${user} uses it: ` +
            'when that has ended, run "tsswarm up" with the files that you want',
        );
      };
      const settle = async (directory: Directory): Promise<boolean> => {
        const { labels } = directory.catalog.find(name).record;
        if (undo && volumes.runsWithChange(name, change.atMs)) return false;
        const trash = (path: string): Promise<void> => trashBoundFile(directory, path);
        if (FILE_LABEL in labels) await settleBoundFile(directory.data, { atMs: change.atMs, undo, trash }, signal);
        if (!(DIRECTORY_LABEL in labels)) return true;
        await recover(directory);
        if (undo && !mayUndo(directory)) return false;
        if (undo) await undoChange(directory, change, signal);
        else if ((await lastChange(directory))?.atMs === change.atMs) await discardLastChange(directory);
        return true;
      };
      while (!(await volumes.withDirectory(name, settle, signal))) await clock.sleep(RETRY_MS, signal);
      return {};
    },
  };
}
