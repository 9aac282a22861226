// Tracks one agent's network table: what was last sent, what must be sent next, and how much the node has applied to
// its kernel. Pure.

import {
  type HeldBuckets,
  NetworkTableChange,
  NetworkTableChange_Action,
  type NetworkTableMessage,
} from "../../../../proto/gen/networks.ts";
import type { Entry } from "../../../../proto/model/network/entry-id.ts";
import { type EntryKey, type NetworkCatalog, parseEntryKey } from "./catalog.ts";
import { encodedUpdate } from "./encoding.ts";
import { resumeTable } from "./resume.ts";
import { SentEntries } from "./sent-entries.ts";

/** Limits per message. */
const CHANGES_MAX = 5_000;
const BYTES_MAX = 1_048_576;

export type EntrySource = Pick<NetworkCatalog, "entryFor" | "keysFor">;

export interface SubscriptionOptions {
  /** The entries that most nodes have. Call `markCommon` before changing one. */
  readonly common?: ReadonlyMap<EntryKey, Entry>;
  /** The node's last subscription, whose routes stay in its kernel until it applies the initial table. */
  readonly previous?: NetworkSubscription | undefined;
  /** Of the table that the node holds. */
  readonly heldDigests?: readonly number[];
}

export class NetworkSubscription {
  readonly #nodeId: string;
  readonly #catalog: EntrySource;
  readonly #sent: SentEntries;
  /** The sequence number that carried each entry after the initial table, oldest first, until `forgetThrough`. */
  #carried = new Map<EntryKey, number>();
  #dirty: Set<EntryKey>;
  /** Tasks that the node may still route to, each with the sequence number that withdraws it. */
  readonly #leaving = new Map<string, number>();
  #sequence = 0;
  #acknowledged = 0;
  /** The sequence number of the last change to a node or a network. */
  #topologySequence = 1;
  /** True until the initial table has been sent in full. */
  #first = true;
  readonly #held: HeldBuckets | undefined;

  constructor(nodeId: string, catalog: EntrySource, options: SubscriptionOptions = {}) {
    const { common = new Map<EntryKey, Entry>(), heldDigests = [], previous } = options;
    this.#sent = new SentEntries(common);
    this.#nodeId = nodeId;
    this.#catalog = catalog;
    const keys = catalog.keysFor(nodeId);
    const resumed = resumeTable({ common, keys, entryOf: (key) => catalog.entryFor(nodeId, key) }, heldDigests);
    this.#held = resumed && { indexes: resumed.heldBuckets };
    this.#dirty = new Set(resumed?.missing ?? keys);
    for (const [key, entry] of resumed?.own ?? []) this.#sent.set(key, entry);
    for (const key of resumed?.missing ?? common.keys()) this.#sent.set(key, undefined);
    if (previous === undefined) return;
    const served = previous.#sent
      .keys()
      .filter((key) => isServing(previous.#sent.get(key)))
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

  /** The number of messages that the node could have acknowledged, but has not. */
  get unacknowledged(): number {
    return this.#first ? 0 : this.#sequence - this.#acknowledged;
  }

  mark(keys: readonly EntryKey[]): void {
    for (const key of keys) this.#dirty.add(key);
  }

  markCommon(keys: readonly EntryKey[]): void {
    for (const key of keys) this.#sent.retain(key);
    this.mark(keys);
  }

  /** Returns the next message, or undefined if the agent is up to date. */
  next(): NetworkTableMessage | undefined {
    const changes: NetworkTableChange[] = [];
    let size = 0;
    let visited = 0;
    for (const key of this.#dirty) {
      if (changes.length >= CHANGES_MAX || size >= BYTES_MAX) break;
      visited += 1;
      const change = this.#change(key);
      if (change === undefined) continue;
      const entry = change.action === NetworkTableChange_Action.UPDATE ? change.item : undefined;
      size += entry === undefined ? key.length : encodedUpdate(entry).byteLength;
      if (isTopology(key)) this.#topologySequence = this.#sequence + 1;
      changes.push(change);
    }
    // Emptying a long-lived set would reallocate it in the old generation each time that it halves.
    if (visited === this.#dirty.size) this.#dirty = new Set();
    else for (const key of this.#dirty.values().take(visited)) this.#dirty.delete(key);
    const complete = this.#sequence === 0;
    const more = this.#first && this.#dirty.size > 0;
    if (changes.length === 0 && !this.#first) return undefined;
    this.#first = more;
    const appliesTo = this.#sequence;
    this.#sequence += 1;
    return {
      complete,
      appliesTo,
      resultsIn: this.#sequence,
      changes,
      more,
      ...(complete && this.#held && { held: this.#held }),
    };
  }

  acknowledge(sequence: number): void {
    this.#acknowledged = Math.max(this.#acknowledged, Math.min(sequence, this.#sequence));
    for (const [taskId, until] of this.#leaving) if (until <= sequence) this.#leaving.delete(taskId);
  }

  /** Call this once the node and its router, if any, have both applied the message. */
  forgetThrough(sequence: number): void {
    if (Math.min(sequence, this.#acknowledged) >= this.#sequence) this.#carried = new Map();
    for (const [key, carried] of this.#carried) {
      if (carried > Math.min(sequence, this.#acknowledged)) return;
      this.#carried.delete(key);
    }
  }

  /** Whether the node has acknowledged the current entry or does not need it. */
  hasConfirmed(key: EntryKey): boolean {
    return this.sequenceOf(key) <= this.#acknowledged;
  }

  /** Whether the node has acknowledged the current entries of all nodes and networks. */
  hasConfirmedTopology(): boolean {
    return this.#topologySequence <= this.#acknowledged && ![...this.#dirty].some(isTopology);
  }

  /**
   * Returns the sequence number that carried the current entry: 0 if the node does not need it, infinite if unsent, and
   * 1 if it was forgotten or in the initial table, which a node applies as a whole.
   */
  sequenceOf(key: EntryKey): number {
    if (this.#dirty.has(key)) return Infinity;
    return this.#carried.get(key) ?? (this.#sent.get(key) === undefined ? 0 : 1);
  }

  /** Whether the node may still route to the task: it was sent as serving, and no withdrawal has been acknowledged. */
  mayLeadTo(taskId: string): boolean {
    const key: EntryKey = `endpoint/${taskId}`;
    // Until it applies the initial table, the node has an earlier one, possibly from another leader.
    if (this.#acknowledged === 0 && !this.hasConfirmed(key)) return true;
    return this.#leaving.has(taskId) || isServing(this.#sent.get(key));
  }

  #change(key: EntryKey): NetworkTableChange | undefined {
    const entry = this.#catalog.entryFor(this.#nodeId, key);
    const before = this.#sent.get(key);
    this.#sent.set(key, entry);
    if (before === entry) return undefined;
    if (before && entry && Buffer.compare(encodedUpdate(before), encodedUpdate(entry)) === 0) return undefined;
    if (isServing(before) && !isServing(entry)) this.#leaving.set(parseEntryKey(key).id, this.#sequence + 1);
    this.#carried.delete(key);
    if (entry === undefined) return removal(key);
    if (!this.#first) this.#carried.set(key, this.#sequence + 1);
    return { action: NetworkTableChange_Action.UPDATE, item: entry };
  }
}

function isServing(entry: Entry | undefined): boolean {
  return entry?.$case === "endpoint" && entry.value.serving;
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
