// Tracks one agent's network table: what was last sent, what must be sent next, and how much the node has applied to
// its kernel. Pure.

import {
  NetworkTableChange,
  NetworkTableChange_Action,
  type NetworkTableMessage,
} from "../../../proto/gen/networks.ts";
import { type Entry, type EntryKey, type NetworkCatalog, parseEntryKey } from "./catalog.ts";

/** Limits per message. */
const CHANGES_MAX = 5_000;
const BYTES_MAX = 1_048_576;

export type EntrySource = Pick<NetworkCatalog, "entryFor" | "keysFor">;

interface Sent {
  readonly entry: Entry;
  readonly bytes: Uint8Array;
  /** Sequence number of the message that carried it. */
  readonly sequence: number;
}

export class NetworkSubscription {
  readonly #nodeId: string;
  readonly #catalog: EntrySource;
  readonly #sent = new Map<EntryKey, Sent>();
  readonly #dirty: Set<EntryKey>;
  /** Tasks that the node may still route to, each with the sequence number that withdraws it. */
  readonly #leaving = new Map<string, number>();
  #sequence = 0;
  #acknowledged = 0;
  /** The sequence number of the last change to a node or a network. */
  #topologySequence = 1;
  /** True until the initial table has been sent in full. */
  #first = true;

  /** `previous` is the node's last subscription, whose routes stay in its kernel until it applies the initial table. */
  constructor(nodeId: string, catalog: EntrySource, previous?: NetworkSubscription) {
    this.#nodeId = nodeId;
    this.#catalog = catalog;
    this.#dirty = new Set(catalog.keysFor(nodeId));
    if (previous === undefined) return;
    const served = [...previous.#sent.keys()]
      .filter((key) => previous.#serves(key))
      .map((key) => parseEntryKey(key).id);
    // A node acknowledges nothing before the whole initial table.
    for (const taskId of [...previous.#leaving.keys(), ...served]) this.#leaving.set(taskId, 1);
  }

  get hasChanges(): boolean {
    return this.#first || this.#dirty.size > 0;
  }

  /** The sequence number of the last message. */
  get sequence(): number {
    return this.#sequence;
  }

  mark(keys: readonly EntryKey[]): void {
    for (const key of keys) this.#dirty.add(key);
  }

  /** Returns the next message, or undefined if the agent is up to date. */
  next(): NetworkTableMessage | undefined {
    const changes: NetworkTableChange[] = [];
    let size = 0;
    for (const key of this.#dirty) {
      if (changes.length >= CHANGES_MAX || size >= BYTES_MAX) break;
      this.#dirty.delete(key);
      const change = this.#change(key);
      if (change === undefined) continue;
      size += this.#sent.get(key)?.bytes.byteLength ?? key.length;
      if (isTopology(key)) this.#topologySequence = this.#sequence + 1;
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

  /** Whether the node has acknowledged the current entry or does not need it. */
  hasConfirmed(key: EntryKey): boolean {
    return this.sequenceOf(key) <= this.#acknowledged;
  }

  /** Whether the node has acknowledged the current entries of all nodes and networks. */
  hasConfirmedTopology(): boolean {
    return this.#topologySequence <= this.#acknowledged && ![...this.#dirty].some(isTopology);
  }

  /** Returns the sequence number that carried the current entry: 0 if the node does not need it, infinite if unsent. */
  sequenceOf(key: EntryKey): number {
    return this.#dirty.has(key) ? Infinity : (this.#sent.get(key)?.sequence ?? 0);
  }

  /** Whether the node may still route to the task: it was sent as serving, and no withdrawal has been acknowledged. */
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
    if (served && !this.#serves(key)) this.#leaving.set(parseEntryKey(key).id, this.#sequence + 1);
    return change;
  }
}

function isTopology(key: EntryKey): boolean {
  return key.startsWith("node/") || key.startsWith("network/");
}

function removal(key: EntryKey): NetworkTableChange {
  const { kind, id } = parseEntryKey(key);
  const idField = kind === "endpoint" ? { taskId: id } : { id };
  const { item } = NetworkTableChange.create({ item: { $case: kind, value: idField } as Entry });
  return { action: NetworkTableChange_Action.REMOVE, item };
}
