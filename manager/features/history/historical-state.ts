// One reader's copy of a historical state, loaded from the start of a segment and advanced entry by entry. Unchanged
// objects are shared with the store, so a reader near the present holds little more than indexes.

import { type StoreChange, StoreChange_Action } from "../../../proto/gen/control.ts";
import type { SegmentEntry } from "../../../proto/gen/history-segments.ts";
import { stripLevelStamp } from "../../../proto/model/stored-changes.ts";
import { isTerminal } from "../../../proto/model/task/state.ts";
import {
  type KindAndObject,
  type StoreCommit,
  type StoreEvent,
  eventOf,
  normalizeObject,
} from "../../persistence/store/events.ts";
import type { Kind, Objects } from "../../persistence/store/kinds.ts";
import { Tables } from "../../persistence/store/tables.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { decodeChanges } from "./brief.ts";
import { WITH_SECRETS } from "./redact.ts";
import type { Detail, HistoricalView } from "./types.ts";

export class HistoricalState {
  readonly #tables = new Tables();
  readonly #present: ReadTx;
  readonly #detail: Detail;
  /** The last log index that the state includes. */
  index: number;
  leaderId = "";

  constructor(present: ReadTx, index: number, detail: Detail) {
    this.#detail = detail;
    this.#present = present;
    this.index = index;
  }

  view(): HistoricalView {
    return { ...this.#tables.reads, version: this.index, leaderId: this.leaderId };
  }

  fill(objects: readonly KindAndObject[]): void {
    for (const { kind, object } of objects)
      if (this.#detail === "whole" || kind !== "task" || !isTerminal(object.status.state))
        this.#tables.rows[kind].put(object.id, this.#shared(kind, object) as never);
  }

  apply({ changes: bytes, index: version }: SegmentEntry): StoreCommit {
    const { atMs, author, changes, elected } = decodeChanges(stripLevelStamp(bytes), this.#detail);
    const events: StoreEvent[] = [];
    for (const change of changes) {
      if (change.object === undefined || this.#isLeftOut(change)) continue;
      const { kind, object: written } = normalizeObject(change.object);
      const isGone = change.action === StoreChange_Action.REMOVE;
      const object = isGone ? undefined : this.#shared(kind, { ...written, meta: { ...written.meta, version } });
      const event = eventOf(kind, { old: this.#tables.rows[kind].put(written.id, object as never), object });
      if (event !== undefined) events.push(event);
    }
    this.index = version;
    this.leaderId = elected?.nodeId ?? this.leaderId;
    return { version, atMs, events, author, elected };
  }

  #isLeftOut({ action, object }: StoreChange): boolean {
    if (this.#detail === "whole" || object?.$case !== "task" || action === StoreChange_Action.CREATE) return false;
    return this.#tables.rows.task.get(object.value.id) === undefined;
  }

  #shared(kind: Kind, object: Objects[Kind]): Objects[Kind] {
    if (this.#detail === "brief" && kind === "task") return object;
    const present = WITH_SECRETS.has(kind) ? undefined : this.#present[`${kind}s`].get(object.id);
    return present?.meta.version === object.meta.version ? present : object;
  }
}
