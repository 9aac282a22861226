// Formats one object of `tsswarm diff --since` as text or JSON.

import { printTimestamp } from "../../../proto/base/timestamp.ts";
import { sanitizeLine } from "../../../proto/base/sanitize.ts";
import type { ObjectDiff, ObjectEdit } from "../../../proto/gen/past.ts";
import { tasksText } from "../../client/describe/service/summary.ts";

export function diffText({ change, earlierEdits, edits, fields, name, tasks, type }: ObjectDiff): string {
  const details = [
    ...fields,
    ...(earlierEdits === 0 ? [] : [`(${earlierEdits} earlier: see "tsswarm events")`]),
    ...edits.map(editText),
    ...(tasks === undefined ? [] : [tasksText(tasks)]),
  ];
  return [`${type} ${name}: ${change}`, ...details].map(sanitizeLine).join("\n  ");
}

function editText({ action, atMs, by, paths }: ObjectEdit): string {
  return `${printTimestamp(atMs)} ${action}d${by === "" ? "" : ` by ${by}`}${paths.length === 0 ? "" : `: ${paths.join(", ")}`}`;
}

export function diffJson(object: ObjectDiff): Record<string, unknown> {
  const { tasks = { runningBefore: 0, runningAfter: 0, created: 0, failed: 0 } } = object;
  return {
    Type: object.type,
    ID: object.id,
    Name: object.name,
    Change: object.change,
    Fields: object.fields,
    Edits: object.edits.map(({ action, atMs, by, paths }) => ({
      Time: new Date(atMs).toISOString(),
      Action: action,
      By: by,
      Paths: paths,
    })),
    EarlierEdits: object.earlierEdits,
    Tasks: {
      RunningBefore: tasks.runningBefore,
      RunningAfter: tasks.runningAfter,
      Created: tasks.created,
      Failed: tasks.failed,
    },
  };
}
