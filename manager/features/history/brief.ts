// Partial decoding of tasks, which make up nearly all of the history. Readers that only count tasks decode just the
// BriefTask fields.

import { BriefChange, BriefChanges } from "../../../proto/gen/brief-changes.ts";
import { StoreChange, StoreChanges } from "../../../proto/gen/control.ts";
import { Task } from "../../../proto/gen/objects.ts";
import { normalizeTask } from "../../../proto/model/objects.ts";
import type { Detail } from "./types.ts";

const BLANK = normalizeTask(Task.create());

export function decodeChanges(bytes: Uint8Array, detail: Detail): StoreChanges {
  if (detail === "whole") return StoreChanges.decode(bytes);
  const { atMs, author, changes, elected } = BriefChanges.decode(bytes);
  return { atMs, author, elected, needsLevel: 0, changes: changes.map(briefChange) };
}

function briefChange(bytes: Uint8Array): StoreChange {
  const { action, task } = BriefChange.decode(bytes);
  if (task === undefined) return StoreChange.decode(bytes);
  const { desiredState, id, nodeId, serviceId, status = BLANK.status } = task;
  const value = { ...BLANK, desiredState, id, nodeId, serviceId, status: { ...BLANK.status, state: status.state } };
  return { action, object: { $case: "task", value } };
}
