// Converts a transaction to its log form: complete objects, and only the ids of removed ones.

import { type StoreChange, StoreChange_Action, type StoreChanges } from "../../../proto/gen/control.ts";
import { type StoreEvent, changeOf } from "./events.ts";
import { KINDS } from "./kinds.ts";

export function logChanges(events: readonly StoreEvent[], head: Omit<StoreChanges, "changes">): StoreChanges {
  const changes = events.map((event): StoreChange => {
    if (event.action !== "remove") return changeOf(event);
    const { id } = event.object;
    const object = { $case: event.kind, value: KINDS[event.kind].message.create({ id }) } as StoreChange["object"];
    return { action: StoreChange_Action.REMOVE, object };
  });
  return { changes, ...head };
}
