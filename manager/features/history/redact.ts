// Removes secret fields from states and entries before history stores them.

import type { StoreChanges } from "../../../proto/gen/control.ts";
import type { SegmentEntry } from "../../../proto/gen/history-segments.ts";
import { encodeStored } from "../../../proto/model/stored-changes.ts";
import type { Caller } from "../../../proto/rpc/caller.ts";
import { redactFor } from "../../mechanisms/calls/redact.ts";
import { type KindAndObject, messageOf, normalizeObject } from "../../persistence/store/events.ts";
import { KINDS, KIND_NAMES, type Kind } from "../../persistence/store/kinds.ts";
import type { LoggedEntry } from "../../persistence/store/proposer.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

const ANONYMOUS: { readonly caller: Caller } = { caller: { kind: "anonymous", addr: "" } };

export const WITH_SECRETS: ReadonlySet<Kind> = new Set(
  KIND_NAMES.filter((kind) => Object.keys(KINDS[kind].secrets).length > 0),
);

/** The result is a stable snapshot, because the objects are frozen. */
export function redactedState(view: ReadTx): readonly KindAndObject[] {
  return KIND_NAMES.flatMap((kind) =>
    view[`${kind}s`].all().map((object) => ({ kind, object: redactFor(ANONYMOUS, kind, object) }) as KindAndObject),
  );
}

export function redactedEntry({ bytes, changes, index }: LoggedEntry): SegmentEntry {
  const hasSecrets = changes.changes.some(({ object }) => object !== undefined && WITH_SECRETS.has(object.$case));
  const kept = hasSecrets ? encodeStored(withoutSecrets(changes)) : (bytes ?? encodeStored(changes));
  return { index, atMs: changes.atMs, changes: kept };
}

function withoutSecrets(entry: StoreChanges): StoreChanges {
  const changes = entry.changes.map((change) => {
    if (change.object === undefined) return change;
    const { kind, object } = normalizeObject(change.object);
    return { ...change, object: messageOf(kind, redactFor(ANONYMOUS, kind, object)) };
  });
  return { ...entry, changes };
}
