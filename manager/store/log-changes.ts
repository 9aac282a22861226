// A transaction as the log keeps it: whole objects, and of removed ones no more than the id.

import { type StoreChange, StoreChange_Action, type StoreChanges } from "../../proto/gen/control.ts";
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
