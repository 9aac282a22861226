// The events that the store publishes to subscribers, and their form in the log.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { type StoreChange, StoreChange_Action, type StoreChanges } from "../../../proto/gen/control.ts";
import { KINDS, type Kind, type Objects } from "./kinds.ts";

interface EventOf<K extends Kind> {
  readonly kind: K;
  readonly action: "create" | "update" | "remove";
  /** The new object, or the last version of a removed one. */
  readonly object: Objects[K];
  /** The previous version, or undefined for a new object. */
  readonly old: Objects[K] | undefined;
}

/** A change to one object. */
export type StoreEvent = { readonly [K in Kind]: EventOf<K> }[Kind];

/** The reason recorded with a log entry: its author, or an election. */
export type Origin = Pick<StoreChanges, "author" | "elected">;

/** One committed transaction. */
export interface StoreCommit extends Origin {
  /** The log index, which is also the version of every object that the transaction wrote. */
  readonly version: number;
  /** By the proposer's clock. */
  readonly atMs: UnixMs;
  readonly events: readonly StoreEvent[];
}

/** Returns the event between two versions of an object, or undefined if they are the same. */
export function eventOf<K extends Kind>(
  kind: K,
  states: { readonly old: Objects[K] | undefined; readonly object: Objects[K] | undefined },
): StoreEvent | undefined {
  const { old, object } = states;
  if (old === object) return undefined;
  // The compiler cannot tell through the union that the parts have the same kind.
  if (object === undefined) return { kind, action: "remove", object: old, old } as StoreEvent;
  return { kind, action: old === undefined ? "create" : "update", object, old } as StoreEvent;
}

/** Returns a create event for an existing object. */
export function createdEvent<K extends Kind>(kind: K, object: Objects[K]): StoreEvent {
  return { kind, action: "create", object, old: undefined } as unknown as StoreEvent;
}

const ACTIONS: Readonly<Record<StoreEvent["action"], StoreChange_Action>> = {
  create: StoreChange_Action.CREATE,
  update: StoreChange_Action.UPDATE,
  remove: StoreChange_Action.REMOVE,
};

/** Converts an event to its API and log form. A removed object is included in full. */
export function changeOf(event: StoreEvent): StoreChange {
  return { action: ACTIONS[event.action], object: messageOf(event.kind, event.object) };
}

/** Wraps an object in its protobuf oneof case. */
export function messageOf<K extends Kind>(kind: K, value: Objects[K]): NonNullable<StoreChange["object"]> {
  return { $case: kind, value } as unknown as NonNullable<StoreChange["object"]>;
}

/** A normalized object from a log or snapshot, tagged with its kind. */
export type KindAndObject = { readonly [K in Kind]: { readonly kind: K; readonly object: Objects[K] } }[Kind];

export function normalizeObject({ $case: kind, value }: NonNullable<StoreChange["object"]>): KindAndObject {
  return { kind, object: KINDS[kind].normalize(value as never) } as KindAndObject;
}
