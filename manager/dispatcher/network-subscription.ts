// What one agent holds of the network table: as it was last sent, what must be said to bring it up to date, and up to where the
// node says that its kernel has followed. Pure.

import { NetworkTableChange, NetworkTableChange_Action, type NetworkTableMessage } from "../../proto/gen/networks.ts";
import { type Entry, type EntryKey, type NetworkCatalog, partsOf } from "./network-catalog.ts";

/** Of one message. */
const CHANGES_MAX = 5_000;
const BYTES_MAX = 1_048_576;

export type EntrySource = Pick<NetworkCatalog, "entryFor" | "keysFor">;

interface Sent {
  readonly entry: Entry;
  readonly bytes: Uint8Array;
  /** Of the message that it was in. */
  readonly sequence: number;
}

export class NetworkSubscription {
  readonly #nodeId: string;
  readonly #catalog: EntrySource;
  readonly #sent = new Map<EntryKey, Sent>();
  readonly #dirty: Set<EntryKey>;
  /** Task ids that connections may still be led to by the node, and the sequence that ends it. */
  readonly #leaving = new Map<string, number>();
  #sequence = 0;
  #acknowledged = 0;
  /** The first table is not whole yet. */
  #first = true;

  constructor(nodeId: string, catalog: EntrySource) {
    this.#nodeId = nodeId;
    this.#catalog = catalog;
    this.#dirty = new Set(catalog.keysFor(nodeId));
  }

  get hasNews(): boolean {
    return this.#first || this.#dirty.size > 0;
  }

  mark(keys: readonly EntryKey[]): void {
    for (const key of keys) this.#dirty.add(key);
  }

  /** The next message; undefined: the agent knows all of it. */
  next(): NetworkTableMessage | undefined {
    const changes: NetworkTableChange[] = [];
    let size = 0;
    for (const key of this.#dirty) {
      if (changes.length >= CHANGES_MAX || size >= BYTES_MAX) break;
      this.#dirty.delete(key);
      const change = this.#change(key);
      if (change === undefined) continue;
      size += this.#sent.get(key)?.bytes.byteLength ?? key.length;
      changes.push(change);
    }
    const complete = this.#sequence === 0;
    const more = this.#first && this.#dirty.size > 0;
    if (changes.length === 0 && !this.#first) return undefined;
    this.#first = more;
    const appliesTo = this.#sequence;
    this.#sequence += 1;
    return { complete, appliesTo, resultsIn: this.#sequence, changes, more };
  }

  acknowledge(sequence: number): void {
    this.#acknowledged = Math.max(this.#acknowledged, Math.min(sequence, this.#sequence));
    for (const [taskId, until] of this.#leaving) if (until <= sequence) this.#leaving.delete(taskId);
  }

  /** The node has confirmed the entry as it is now, or is not to know it. */
  hasConfirmed(key: EntryKey): boolean {
    return !this.#dirty.has(key) && (this.#sent.get(key)?.sequence ?? 0) <= this.#acknowledged;
  }

  /** The node may still lead connections to the task: it was told that it serves, and did not confirm what was said since. */
  mayLeadTo(taskId: string): boolean {
    return this.#leaving.has(taskId) || this.#serves(`endpoint/${taskId}`);
  }

  #serves(key: EntryKey): boolean {
    const entry = this.#sent.get(key)?.entry;
    return entry?.$case === "endpoint" && entry.value.serving;
  }

  #change(key: EntryKey): NetworkTableChange | undefined {
    const entry = this.#catalog.entryFor(this.#nodeId, key);
    const before = this.#sent.get(key);
    if (before?.entry === entry) return undefined;
    const served = this.#serves(key);
    const change = entry === undefined ? removal(key) : { action: NetworkTableChange_Action.UPDATE, item: entry };
    if (entry === undefined) this.#sent.delete(key);
    else {
      const bytes = NetworkTableChange.encode(change).finish();
      const isSame = before !== undefined && Buffer.compare(before.bytes, bytes) === 0;
      this.#sent.set(key, { entry, bytes, sequence: isSame ? before.sequence : this.#sequence + 1 });
      if (isSame) return undefined;
    }
    if (served && !this.#serves(key)) this.#leaving.set(partsOf(key).id, this.#sequence + 1);
    return change;
  }
}

function removal(key: EntryKey): NetworkTableChange {
  const { kind, id } = partsOf(key);
  const idField = kind === "endpoint" ? { taskId: id } : { id };
  const { item } = NetworkTableChange.create({ item: { $case: kind, value: idField } as Entry });
  return { action: NetworkTableChange_Action.REMOVE, item };
}
