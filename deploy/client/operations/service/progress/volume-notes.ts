// Prints the volume messages of tasks in full. Tables and progress lines truncate them, which would cut off the fix.

import type { NormalizedTask } from "../../../../../proto/model/objects.ts";
import { taskName } from "../../../../../proto/model/task/name.ts";

const NOTES_MAX = 10;

/** Returns "db.1: ..." for each task that has a note, sorted and limited to NOTES_MAX. */
export function volumeNotes(
  tasks: Iterable<NormalizedTask>,
  noteOf: (task: NormalizedTask) => string | undefined,
): readonly string[] {
  const notes = [...tasks].flatMap((task) => {
    const note = noteOf(task);
    return note === undefined ? [] : `${taskName(task)}: ${note}`;
  });
  const more = notes.length - NOTES_MAX;
  return [
    ...notes.sort().slice(0, NOTES_MAX),
    ...(more > 0 ? [`and ${more} more: see "tsswarm service ps --no-trunc"`] : []),
  ];
}
