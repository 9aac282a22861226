// A state of the past in one reader's hands: filled from a segment's beginning, then moved on entry by entry. Objects that have not
// changed since are the store's own, so that a reader near the present holds little more than indexes.

import { StoreChange_Action } from "../../proto/gen/control.ts";
import type { SegmentEntry } from "../../proto/gen/history-segments.ts";
import { decodeStored } from "../../proto/model/stored-changes.ts";
import { type KindAndObject, type StoreCommit, type StoreEvent, eventOf, wholeObject } from "../store/events.ts";
import type { Kind, Objects } from "../store/kinds.ts";
import { Tables } from "../store/tables.ts";
import type { ReadTx } from "../store/tx.ts";
import { WITH_SECRETS } from "./kept.ts";
import type { PastView } from "./types.ts";

export class PastState {
  readonly #tables = new Tables();
  readonly #present: ReadTx;
  /** The log up to here is in it. */
  index: number;
  leaderId = "";

  constructor(present: ReadTx, index: number) {
    this.#present = present;
    this.index = index;
  }

  view(): PastView {
    return { ...this.#tables.reads, version: this.index, leaderId: this.leaderId };
  }

  fill(objects: readonly KindAndObject[]): void {
    for (const { kind, object } of objects) this.#tables.rows[kind].put(object.id, this.#shared(kind, object) as never);
  }

  apply({ changes: bytes, index: version }: SegmentEntry): StoreCommit {
    const { atMs, author, changes, elected } = decodeStored(bytes);
    const events: StoreEvent[] = [];
    for (const change of changes) {
      if (change.object === undefined) continue;
      const { kind, object: written } = wholeObject(change.object);
      const isGone = change.action === StoreChange_Action.REMOVE;
      const object = isGone ? undefined : this.#shared(kind, { ...written, meta: { ...written.meta, version } });
      const event = eventOf(kind, { old: this.#tables.rows[kind].put(written.id, object as never), object });
      if (event !== undefined) events.push(event);
    }
    this.index = version;
    this.leaderId = elected?.nodeId ?? this.leaderId;
    return { version, atMs, events, author, elected };
  }

  #shared(kind: Kind, object: Objects[Kind]): Objects[Kind] {
    const present = WITH_SECRETS.has(kind) ? undefined : this.#present[`${kind}s`].get(object.id);
    return present?.meta.version === object.meta.version ? present : object;
  }
}
