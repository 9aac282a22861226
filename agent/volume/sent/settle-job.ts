// The handler of the job that ends a deployment's change to a directory or a bound file.

import { defined } from "../../../proto/base/assert.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { FILE_LABEL } from "../../../proto/model/volume/bound-file.ts";
import { DIRECTORY_LABEL } from "../../../proto/model/volume/directory.ts";
import { settleBoundFile } from "../bound-file.ts";
import type { LocalVolumes } from "../local.ts";
import type { JobHandler } from "../types.ts";
import { undoChange } from "./undo.ts";
import { type Directory, discardLastChange, lastChange, recover } from "./journal.ts";

const RETRY_MS = 100;

export function settleHandler({ clock, volumes }: Readonly<{ clock: Clock; volumes: LocalVolumes }>): JobHandler {
  return {
    async run({ job: { volume: name, work }, signal }) {
      const { change, undo } = defined(work?.$case === "settle" ? work.value : undefined, "the change to settle");
      if (change === undefined || volumes.optionsOf(name) === undefined) return {};
      const settle = async (directory: Directory): Promise<boolean> => {
        const { labels } = directory.catalog.find(name).record;
        if (undo && volumes.runsWithChange(name, change.atMs)) return false;
        if (FILE_LABEL in labels) await settleBoundFile(directory.data, { atMs: change.atMs, undo });
        if (!(DIRECTORY_LABEL in labels)) return true;
        await (undo ? undoChange(directory, change, signal) : recover(directory));
        if (!undo && (await lastChange(directory))?.atMs === change.atMs) await discardLastChange(directory);
        return true;
      };
      while (!(await volumes.withDirectory(name, settle, signal))) await clock.sleep(RETRY_MS, signal);
      return {};
    },
  };
}
