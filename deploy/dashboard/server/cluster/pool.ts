// Holds each object once for all users of the process, for as long as any of them refers to it.
// Invariant: an object is found only by the hash of its encoding. A user therefore gets exactly what a manager sent to
// that user, and this file knows nothing about permissions.

import { hash } from "node:crypto";
import { BinaryReader } from "@bufbuild/protobuf/wire";
import { deepFreeze } from "../../../../proto/base/freeze.ts";
import { StoreChange, type WatchMessage } from "../../../../proto/gen/control.ts";

type Received = NonNullable<StoreChange["object"]>;

/** The field numbers of WatchMessage. */
const FIELDS = { changes: 1, version: 2 } as const;
/** Precedes the one byte of StoreChange.action, unless that has its default. */
const ACTION_TAG = 8;

const pool = new Map<string, { readonly $case: Received["$case"]; readonly ref: WeakRef<object> }>();
const keys = new WeakMap<Received, string>();
const collected = new FinalizationRegistry<string>((key) => {
  if (pool.get(key)?.ref.deref() === undefined) pool.delete(key);
});

/** Returns the shared, frozen equal of `normalized`, which must be derived from `object` alone. */
export function pooled<T extends object>(object: Received, normalized: T): T {
  const key = keys.get(object) ?? keyOf(StoreChange.encode({ ...StoreChange.create(), object }).finish());
  const known = pool.get(key)?.ref.deref();
  if (known !== undefined) return known as T;
  pool.set(key, { $case: object.$case, ref: new WeakRef(normalized) });
  collected.register(normalized, key);
  return deepFreeze(normalized);
}

/** Decodes only the objects that the pool lacks. */
export function decodeWatchMessage(bytes: Uint8Array): WatchMessage {
  const changes: StoreChange[] = [];
  let version = 0;
  for (const reader = new BinaryReader(bytes); reader.pos < reader.len;) {
    const [field, type] = reader.tag();
    if (field === FIELDS.changes) changes.push(decodeChange(reader.bytes()));
    else if (field === FIELDS.version) version = Number(reader.int64());
    else reader.skip(type);
  }
  return { changes, version };
}

function decodeChange(bytes: Uint8Array): StoreChange {
  // The action is not part of the key, because an update for one watch is a creation for a later one.
  const start = bytes[0] === ACTION_TAG ? 2 : 0;
  const key = keyOf(bytes.subarray(start));
  const entry = pool.get(key);
  const value = entry?.ref.deref();
  // Decoded byte fields are views, so without a copy they would keep the whole message in memory.
  const change =
    value === undefined
      ? StoreChange.decode(new Uint8Array(bytes))
      : { ...StoreChange.decode(bytes.subarray(0, start)), object: { $case: entry?.$case, value } as Received };
  if (change.object !== undefined) keys.set(change.object, key);
  return change;
}

function keyOf(encoded: Uint8Array): string {
  return hash("sha256", encoded, "base64");
}
