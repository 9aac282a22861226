// This node's copy of the network table. It applies the leader's messages, checks their order and reports what each
// changed. Pure.

import { SwarmError, exhausted } from "../../../proto/base/errors.ts";
import {
  type EndpointEntry,
  type NetworkEntry,
  NetworkTableChange_Action,
  NetworkTableChange,
  NetworkTableMessage,
  type NodeEntry,
  type ServiceEntry,
} from "../../../proto/gen/networks.ts";
import type { CertificateEntry, RouteEntry, RouterEntry } from "../../../proto/gen/routes.ts";
import { type Entry, type RoutingKind, entryId, isRoutingKind } from "../../../proto/model/network/entry-id.ts";
import type { NetworkTable, TableChanges } from "../component.ts";

type Rows = { readonly [Kind in Entry["$case"]]: Map<string, Extract<Entry, { readonly $case: Kind }>["value"]> };
type NetworkKind = Exclude<Entry["$case"], RoutingKind>;
type ChangedIds = { readonly [Kind in keyof TableChanges]: Set<string> };

/** The entries that only routers get. They include private keys, so they are never encoded for the table file. */
export interface RoutingRows {
  readonly router: ReadonlyMap<string, RouterEntry>;
  readonly route: ReadonlyMap<string, RouteEntry>;
  readonly certificate: ReadonlyMap<string, CertificateEntry>;
}

const TABLES: Readonly<Record<NetworkKind, keyof TableChanges>> = {
  network: "networks",
  node: "nodes",
  service: "services",
  endpoint: "endpoints",
};
const NETWORK_KINDS = Object.keys(TABLES) as readonly NetworkKind[];
/** The row limit for a table that spans several messages. No leader sends this many. */
const PENDING_MAX = 1_000_000;

export class NetworkTableCopy implements NetworkTable {
  networks: ReadonlyMap<string, NetworkEntry> = new Map();
  nodes: ReadonlyMap<string, NodeEntry> = new Map();
  services: ReadonlyMap<string, ServiceEntry> = new Map();
  endpoints: ReadonlyMap<string, EndpointEntry> = new Map();
  isFromDisk = false;
  #rows: Rows = emptyRows();
  /** The changes received so far of a table that spans several messages. */
  #pending: readonly NetworkTableChange[] = [];
  #sequence = 0;

  /** The current sequence number. 0 if the table is empty or was loaded from disk. */
  get sequence(): number {
    return this.#sequence;
  }

  /** Later messages change these maps. */
  get routing(): RoutingRows {
    return this.#rows;
  }

  /**
   * Applies one message and returns what changed, or undefined if more messages must follow. For a complete table,
   * every old and new entry counts as changed. Throws OutOfSequence if a message was missed.
   */
  take(message: NetworkTableMessage): TableChanges | undefined {
    if (!message.complete && message.appliesTo !== this.#sequence) {
      throw new SwarmError(
        "OutOfSequence",
        `changes apply to network table ${message.appliesTo}, but this node has ${this.#sequence}`,
      );
    }
    if (message.complete) this.#pending = [];
    this.#sequence = message.resultsIn;
    const changes = [...this.#pending, ...message.changes];
    const isComplete = message.complete || this.#pending.length > 0;
    if (message.more) {
      if (changes.length > PENDING_MAX) throw exhausted(`the network table has more than ${PENDING_MAX} rows`);
      this.#pending = changes;
      return undefined;
    }
    this.#pending = [];
    const changed: ChangedIds = { networks: new Set(), nodes: new Set(), services: new Set(), endpoints: new Set() };
    if (isComplete) {
      for (const table of Object.values(TABLES)) for (const id of this[table].keys()) changed[table].add(id);
      this.#rows = emptyRows();
    }
    for (const change of changes) this.#apply(change, changed);
    this.networks = this.#rows.network;
    this.nodes = this.#rows.node;
    this.services = this.#rows.service;
    this.endpoints = this.#rows.endpoint;
    this.isFromDisk = message.resultsIn === 0;
    return changed;
  }

  /** Encodes the whole table as one message, for saving to disk. */
  encode(): Uint8Array {
    const changes = NETWORK_KINDS.flatMap((kind) =>
      [...this.#rows[kind].values()].map((value) => ({
        action: NetworkTableChange_Action.UPDATE,
        item: { $case: kind, value } as Entry,
      })),
    );
    return NetworkTableMessage.encode({ complete: true, appliesTo: 0, resultsIn: 0, changes, more: false }).finish();
  }

  /** Encodes the current state of these entries. Appended to an encoded table, it updates that table. */
  encodeChanges(changed: TableChanges): Uint8Array {
    const { REMOVE, UPDATE } = NetworkTableChange_Action;
    const changes = NETWORK_KINDS.flatMap((kind) =>
      [...changed[TABLES[kind]]].map((id) => {
        const value = this.#rows[kind].get(id);
        const item = { $case: kind, value: value ?? { id, taskId: id } } as Entry;
        return NetworkTableChange.fromPartial({ action: value === undefined ? REMOVE : UPDATE, item });
      }),
    );
    return NetworkTableMessage.encode({ complete: true, appliesTo: 0, resultsIn: 0, changes, more: false }).finish();
  }

  #apply({ action, item }: NetworkTableChange, changed: ChangedIds): void {
    if (item === undefined) return;
    const id = entryId(item);
    if (!isRoutingKind(item.$case)) changed[TABLES[item.$case]].add(id);
    const rows = this.#rows[item.$case] as Map<string, Entry["value"]>;
    if (action === NetworkTableChange_Action.REMOVE) rows.delete(id);
    else rows.set(id, item.value);
  }
}

function emptyRows(): Rows {
  const routing = { router: new Map(), route: new Map(), certificate: new Map() };
  return { network: new Map(), node: new Map(), service: new Map(), endpoint: new Map(), ...routing };
}
