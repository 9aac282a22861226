// What the store tells those who watch it, and how a change looks in the log.

import type { UnixMs } from "../../proto/base/clock.ts";
import { type StoreChange, StoreChange_Action, type StoreChanges } from "../../proto/gen/control.ts";
import { KINDS, type Kind, type Objects } from "./kinds.ts";

interface EventOf<K extends Kind> {
  readonly kind: K;
  readonly action: "create" | "update" | "remove";
  /** The object as it is; of a removed one, as it was. */
  readonly object: Objects[K];
  /** As it was before; undefined for one that was created. */
  readonly old: Objects[K] | undefined;
}

/** One object that changed. */
export type StoreEvent = { readonly [K in Kind]: EventOf<K> }[Kind];

/** What an entry of the log says of why it was written. */
export type Origin = Pick<StoreChanges, "author" | "elected">;

/** One committed transaction. */
export interface StoreCommit extends Origin {
  /** Index in the log; the version of every object it wrote. */
  readonly version: number;
  /** Clock of the proposer. */
  readonly atMs: UnixMs;
  readonly events: readonly StoreEvent[];
}

/** The difference between two states of one object; undefined when there is none. */
export function eventOf<K extends Kind>(
  kind: K,
  states: { readonly old: Objects[K] | undefined; readonly object: Objects[K] | undefined },
): StoreEvent | undefined {
  const { old, object } = states;
  if (old === object) return undefined;
  // The parts are of one kind; the compiler cannot follow that through the union.
  if (object === undefined) return { kind, action: "remove", object: old, old } as StoreEvent;
  return { kind, action: old === undefined ? "create" : "update", object, old } as StoreEvent;
}

/** Of an object that is there, as if it had just come. */
export function createdEvent<K extends Kind>(kind: K, object: Objects[K]): StoreEvent {
  return { kind, action: "create", object, old: undefined } as unknown as StoreEvent;
}

const ACTIONS: Readonly<Record<StoreEvent["action"], StoreChange_Action>> = {
  create: StoreChange_Action.CREATE,
  update: StoreChange_Action.UPDATE,
  remove: StoreChange_Action.REMOVE,
};

/** The event as the API and the log write it; a removed object whole, as it was. */
export function changeOf(event: StoreEvent): StoreChange {
  return { action: ACTIONS[event.action], object: messageOf(event.kind, event.object) };
}

/** The object as a message names it. */
export function messageOf<K extends Kind>(kind: K, value: Objects[K]): NonNullable<StoreChange["object"]> {
  return { $case: kind, value } as unknown as NonNullable<StoreChange["object"]>;
}

/** An object that came from a log or a snapshot, by its kind, with its parts made whole. */
export type KindAndObject = { readonly [K in Kind]: { readonly kind: K; readonly object: Objects[K] } }[Kind];

export function wholeObject({ $case: kind, value }: NonNullable<StoreChange["object"]>): KindAndObject {
  return { kind, object: KINDS[kind].whole(value as never) } as KindAndObject;
}
