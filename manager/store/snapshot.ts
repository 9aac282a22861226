// A saved state: StoreChanges messages that create every object. Joined they are one such message (protobuf joins repeated
// fields), so that pieces can be made one by one while the manager goes on.

import { StoreChange_Action, StoreChanges } from "../../proto/gen/control.ts";
import { stampOf } from "../../proto/model/stored-changes.ts";
import { messageOf } from "./events.ts";
import { KIND_NAMES, type Kind, type Objects } from "./kinds.ts";
import type { Tables } from "./tables.ts";

/** Objects of one piece: a millisecond or two of encoding. */
const PIECE_OBJECTS = 200;

export type Saving = "whole" | "without secrets";

/** Fixed at the call: the objects are frozen, so the lists of them are the state. */
export function savedTables(tables: Tables, saving: Saving): Iterable<Uint8Array> {
  const lists = KIND_NAMES.filter((kind) => kind !== "redisSetting" || saving === "whole").map((kind) => ({
    kind,
    objects: saving === "whole" ? tables.rows[kind].all() : withoutSecrets(tables, kind),
  }));
  return pieces(lists, stampOf(tables.needsLevel));
}

function withoutSecrets({ rows }: Tables, kind: Kind): readonly Objects[Kind][] {
  if (kind === "webhook") return rows.webhook.all().map((webhook) => ({ ...webhook, url: "", secret: "" }));
  if (kind !== "fileVersion") return rows[kind].all();
  // Only what is known to be a config's keeps its content.
  return rows.fileVersion
    .all()
    .map((version) =>
      rows.config.get(version.fileId) === undefined ? { ...version, data: new Uint8Array(0) } : version,
    );
}

function* pieces(
  lists: readonly { readonly kind: Kind; readonly objects: readonly Objects[Kind][] }[],
  stamp: Uint8Array,
): Generator<Uint8Array, void, undefined> {
  if (stamp.length > 0) yield stamp;
  for (const { kind, objects } of lists) {
    // One of them can be as large as a piece of others.
    const count = kind === "fileVersion" ? 1 : PIECE_OBJECTS;
    for (let from = 0; from < objects.length; from += count) {
      const changes = objects.slice(from, from + count).map((value) => ({
        action: StoreChange_Action.CREATE,
        object: messageOf(kind, value),
      }));
      yield StoreChanges.encode({ changes, atMs: 0, needsLevel: 0 }).finish();
    }
  }
}
