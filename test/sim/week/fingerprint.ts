// A fingerprint of every byte of a state's objects. It is a sum, so that it can be updated incrementally.

import { crc32 } from "node:zlib";
import { type StoreEvent, messageOf } from "../../../manager/persistence/store/events.ts";
import type { Kind, Objects } from "../../../manager/persistence/store/kinds.ts";
import type { ReadTx } from "../../../manager/persistence/store/tx.ts";
import { StoreChange } from "../../../proto/gen/control.ts";
import { allCreateEvents } from "../../support/create-events.ts";

export class Fingerprint {
  readonly #parts = new Map<string, number>();
  sum = 0;

  constructor(view: ReadTx) {
    this.add(allCreateEvents(view));
  }

  add(events: readonly StoreEvent[]): void {
    for (const { action, kind, object } of events) {
      // History stores the cluster object without its keys.
      if (kind === "cluster") continue;
      this.sum -= this.#parts.get(object.id) ?? 0;
      if (action === "remove") this.#parts.delete(object.id);
      else this.#parts.set(object.id, checksum(kind, object));
      this.sum += this.#parts.get(object.id) ?? 0;
    }
  }
}

function checksum(kind: Kind, object: Objects[Kind]): number {
  return crc32(StoreChange.encode({ action: 0, object: messageOf(kind, object) }).finish());
}
