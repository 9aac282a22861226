// Saves the state as StoreChanges messages that create every object. Concatenated they form one message, because
// protobuf merges repeated fields, so chunks can be encoded one at a time while the manager keeps working.

import { BinaryReader } from "@bufbuild/protobuf/wire";
import { StoreChange_Action, StoreChanges } from "../../../proto/gen/control.ts";
import { encoded } from "../../../proto/model/encoded.ts";
import { levelStamp, stripLevelStamp } from "../../../proto/model/stored-changes.ts";
import { type KindAndObject, messageOf, normalizeObject } from "./events.ts";
import { KIND_NAMES, type Kind, type Objects } from "./kinds.ts";
import type { Tables } from "./tables.ts";

/** Objects per chunk, which takes a millisecond or two to encode. */
const PIECE_OBJECTS = 200;

/** Captures the state at the time of the call. The objects are frozen, so copying the lists is enough. */
export function savedTables(tables: Tables): Iterable<Uint8Array> {
  const lists = KIND_NAMES.map((kind) => ({ kind, objects: tables.rows[kind].all() }));
  return pieces(lists, levelStamp(tables.needsLevel));
}

/** Decodes a saved state one chunk at a time, so that the caller can compact the objects before all are in memory. */
export function* savedObjects(snapshot: Uint8Array): Generator<KindAndObject, void, undefined> {
  const bytes = stripLevelStamp(snapshot);
  const reader = new BinaryReader(bytes);
  while (reader.pos < reader.len) {
    const start = reader.pos;
    for (let count = 0; count < PIECE_OBJECTS && reader.pos < reader.len; count += 1) reader.skip(reader.tag()[1]);
    for (const { object } of StoreChanges.decode(bytes.subarray(start, reader.pos)).changes)
      if (object !== undefined) yield normalizeObject(object);
  }
}

function* pieces(
  lists: readonly { readonly kind: Kind; readonly objects: readonly Objects[Kind][] }[],
  stamp: Uint8Array,
): Generator<Uint8Array, void, undefined> {
  if (stamp.length > 0) yield stamp;
  for (const { kind, objects } of lists) {
    // One file version can be as large as a full chunk of other objects.
    const count = ["fileVersion", "stackVersion", "stackEnvironment", "trashedObject"].includes(kind)
      ? 1
      : PIECE_OBJECTS;
    for (let from = 0; from < objects.length; from += count) {
      const changes = objects.slice(from, from + count).map((value) => ({
        action: StoreChange_Action.CREATE,
        object: messageOf(kind, value),
      }));
      yield encoded(StoreChanges, { changes, atMs: 0, needsLevel: 0 });
    }
  }
}
