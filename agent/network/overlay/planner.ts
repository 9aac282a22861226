// Updates the overlay plans incrementally as the network table changes, so that adding a task has a constant cost.
// Pure.

import type { EndpointEntry, NetworkEntry } from "../../../proto/gen/networks.ts";
import { type OverlayEntry, type OverlayPlan, entriesOf, isOverlay } from "./plan.ts";
import type { NetworkTable, TableChanges } from "../component.ts";
import { NO_CHANGES, ChangeTracker } from "../table/change-tracker.ts";

interface Planned {
  readonly network: NetworkEntry;
  readonly entries: Map<string, OverlayEntry>;
  /** The tasks that need each entry. A replacement can appear before its predecessor is removed. */
  readonly owners: Map<string, Set<string>>;
  readonly ofTask: Map<string, readonly string[]>;
  /** Keys of the entries added or removed since `takeChanged`. Undefined before its first call. */
  changed: Set<string> | undefined;
}

export class OverlayPlanner {
  readonly #nodeId: string;
  readonly #seen = {
    endpoints: new ChangeTracker("endpoints"),
    networks: new ChangeTracker("networks"),
    nodes: new ChangeTracker("nodes"),
  };
  readonly #planned = new Map<string, Planned>();
  /** The network IDs of each local task. */
  readonly #own = new Map<string, readonly string[]>();

  constructor(nodeId: string) {
    this.#nodeId = nodeId;
  }

  follow(table: NetworkTable, changes: TableChanges = NO_CHANGES): void {
    const nodes = this.#seen.nodes.follow(table, changes);
    const networks = this.#seen.networks.follow(table, changes);
    const endpoints = this.#seen.endpoints.follow(table, changes);
    for (const { id, after } of endpoints) {
      if (after?.nodeId === this.#nodeId)
        this.#own.set(
          id,
          after.addresses.map(({ networkId }) => networkId),
        );
      else this.#own.delete(id);
    }
    const isMoved = nodes.some(
      ({ before, after }) =>
        before?.dataPathAddr !== after?.dataPathAddr || before?.tunnel?.address !== after?.tunnel?.address,
    );
    const fresh = new Set(networks.map(({ id }) => id));
    for (const { id, after } of networks) {
      if (after === undefined || !isOverlay(after)) this.#planned.delete(id);
      else this.#planned.set(id, { ...(this.#planned.get(id) ?? emptyPlan()), network: after });
    }
    for (const planned of this.#planned.values()) {
      if (isMoved || fresh.has(planned.network.id))
        for (const id of new Set([...planned.ofTask.keys(), ...table.endpoints.keys()]))
          this.#place(planned, { id, endpoint: table.endpoints.get(id), table });
      else for (const { id, after } of endpoints) this.#place(planned, { id, endpoint: after, table });
    }
  }

  /** Returns the IDs of the networks that local tasks are attached to, according to the table. */
  used(): ReadonlySet<string> {
    return new Set([...this.#own.values()].flat());
  }

  /** Returns a live view whose entries change with the table. */
  plan({ id, name, vni, mtu, encrypted }: NetworkEntry): OverlayPlan {
    return { name, vni, mtu, encrypted, entries: this.#planned.get(id)?.entries ?? new Map() };
  }

  /** Returns the keys of the entries that may have changed since the last call. Undefined means all of them. */
  takeChanged(networkId: string): ReadonlySet<string> | undefined {
    const planned = this.#planned.get(networkId);
    if (planned === undefined) return new Set();
    const { changed } = planned;
    planned.changed = new Set();
    return changed;
  }

  #place(
    planned: Planned,
    of: { readonly id: string; readonly endpoint: EndpointEntry | undefined; readonly table: NetworkTable },
  ): void {
    const { id, endpoint, table } = of;
    const { changed, entries, network, ofTask, owners } = planned;
    const before = ofTask.get(id) ?? [];
    const after =
      endpoint === undefined
        ? new Map<string, OverlayEntry>()
        : entriesOf(endpoint, { network, table, nodeId: this.#nodeId });
    for (const text of before) {
      const owning = owners.get(text);
      if (after.has(text) || owning?.delete(id) !== true || owning.size > 0) continue;
      owners.delete(text);
      entries.delete(text);
      changed?.add(text);
    }
    for (const [text, entry] of after) {
      const owning = owners.get(text);
      if (owning !== undefined) owning.add(id);
      else {
        owners.set(text, new Set([id]));
        entries.set(text, entry);
        changed?.add(text);
      }
    }
    if (after.size === 0) ofTask.delete(id);
    else ofTask.set(id, [...after.keys()]);
  }
}

function emptyPlan(): Omit<Planned, "network"> {
  return { entries: new Map(), owners: new Map(), ofTask: new Map(), changed: undefined };
}
