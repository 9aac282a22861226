// Describes what a node is assigned.

import {
  type AssignmentChange,
  AssignmentChange_Action,
  type AssignmentsMessage,
} from "../../../proto/gen/dispatcher.ts";

/** Undefined for an item without an ID of its own. */
export function assignedId({ item }: AssignmentChange): string | undefined {
  return item !== undefined && "id" in item.value ? item.value.id : undefined;
}

export function summary(message: AssignmentsMessage): unknown[] {
  return message.changes.map((each) => [
    each.action === AssignmentChange_Action.UPDATE ? "update" : "remove",
    assignedId(each),
  ]);
}
