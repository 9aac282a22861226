// Prints the volume messages of tasks in full. Tables and progress lines truncate them, which would cut off the fix.

import { type WarningText, asWarning, labeled } from "../../../../../proto/base/warning.ts";
import type { NormalizedTask } from "../../../../../proto/model/objects.ts";
import { taskName } from "../../../../../proto/model/task/name.ts";

const NOTES_MAX = 10;

/** Returns "db.1: ..." for each task that has a note, sorted and limited to NOTES_MAX. */
export function volumeNotes(
  tasks: Iterable<NormalizedTask>,
  noteOf: (task: NormalizedTask) => WarningText | undefined,
): readonly WarningText[] {
  const notes = [...tasks].flatMap((task) => {
    const note = noteOf(task);
    return note === undefined ? [] : labeled(note, taskName(task));
  });
  const more = notes.length - NOTES_MAX;
  return [
    ...notes.sort().slice(0, NOTES_MAX),
    ...(more > 0 ? [asWarning("list-truncated", `and ${more} more: see "tsswarm service ps --no-trunc"`)] : []),
  ];
}
