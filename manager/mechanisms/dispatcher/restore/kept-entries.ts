// Keeps the names, virtual IPs and ports of kept tasks working during a restore hold. Entries reported by their nodes
// take precedence over the catalog's. Nodes that cannot report entries keep their current table.

import type { ServiceEntry } from "../../../../proto/gen/networks.ts";
import { isDown } from "../../../../proto/model/node.ts";
import type { NormalizedTask } from "../../../../proto/model/objects.ts";
import { restoreHoldOf, isUnidentified, keptTasks, unreportedNodes } from "../../../../proto/model/restore.ts";
import { TaskState, isTerminal, wantsToRun } from "../../../../proto/model/task/state.ts";
import type { Entry } from "../../../../proto/model/network/entry-id.ts";
import { awaitedRouters } from "../../routing/protection/restored.ts";
import { awaitedForEncryption } from "../../../persistence/store/restored.ts";
import type { StoreEvent } from "../../../persistence/store/events.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import type { TableInvalidation, EntryKey } from "../network/catalog.ts";
import type { EntrySource } from "../network/subscription.ts";

interface KeptEntry {
  readonly entry: Entry;
  /** The nodes that receive the entry. */
  readonly nodeIds: Set<string> | "all";
}

export class KeptEntries implements EntrySource {
  readonly #catalog: EntrySource;
  readonly #view: () => ReadTx;
  #entries: ReadonlyMap<EntryKey, KeptEntry> = new Map();
  /** The names, ports and addresses that kept services occupy (see `claimsOf`). */
  #claims: ReadonlySet<string> = new Set();

  constructor(catalog: EntrySource, view: () => ReadTx) {
    this.#catalog = catalog;
    this.#view = view;
    this.#read();
  }

  observe(events: readonly StoreEvent[]): readonly TableInvalidation[] {
    if (!events.some((event) => event.kind === "task" && (event.old ?? event.object).kept !== undefined)) return [];
    const before = [...this.#entries.keys()];
    this.#read();
    const services = this.#view()
      .services.all()
      .map(({ id }): EntryKey => `service/${id}`);
    return [{ keys: [...before, ...this.#entries.keys(), ...services], nodeIds: "all" }];
  }

  keysFor(nodeId: string): readonly EntryKey[] {
    return [...this.#catalog.keysFor(nodeId), ...this.#entries.keys()];
  }

  entryFor(nodeId: string, key: EntryKey): Entry | undefined {
    const kept = this.#entries.get(key);
    if (kept !== undefined) return kept.nodeIds === "all" || kept.nodeIds.has(nodeId) ? kept.entry : undefined;
    const entry = this.#catalog.entryFor(nodeId, key);
    if (this.#claims.size === 0 || entry?.$case !== "service") return entry;
    return claimsOf(entry.value).some((claim) => this.#claims.has(claim)) ? undefined : entry;
  }

  #read(): void {
    const entries = new Map<EntryKey, KeptEntry>();
    const claims = new Set<string>();
    for (const { kept, nodeId } of keptTasks(this.#view()).filter(({ status }) => !isTerminal(status.state))) {
      if (kept?.service !== undefined) {
        entries.set(`service/${kept.service.id}`, { entry: { $case: "service", value: kept.service }, nodeIds: "all" });
        for (const claim of claimsOf(kept.service)) claims.add(claim);
      }
      for (const value of kept?.networks ?? []) {
        const known = entries.get(`network/${value.id}`);
        const nodeIds = known?.nodeIds instanceof Set ? known.nodeIds.add(nodeId) : new Set([nodeId]);
        // One node's report must not turn encryption off for the others.
        const entry = known === undefined || value.encrypted ? ({ $case: "network", value } as const) : known.entry;
        entries.set(`network/${value.id}`, { entry, nodeIds });
      }
    }
    this.#entries = entries;
    this.#claims = claims;
  }
}

function claimsOf({ name, ports, virtualAddresses }: ServiceEntry): readonly string[] {
  return [
    `name ${name}`,
    ...ports.map(({ protocol, publishedPort }) => `port ${publishedPort}/${protocol}`),
    ...virtualAddresses.map(({ address, networkId }) => `address ${networkId}/${address}`),
  ];
}

/**
 * Whether the node must keep its current table, because the restored manager's table would lack tasks that are serving,
 * or protection that is in use.
 */
export function keepsItsTable(view: ReadTx, nodeId: string): boolean {
  if (owesProtection(view, nodeId) || awaitedForEncryption(view).some((node) => !isDown(node))) return true;
  // A table would have no routes yet, so a router that has reported would stop serving and forget its protection.
  if (view.clusters.all()[0]?.restoredProtection?.routesReportedAtMs !== 0 && awaitedRouters(view).length > 0)
    return true;
  const hold = restoreHoldOf(view);
  if (hold === undefined) return false;
  if (unreportedNodes(view).awaited.length > 0) return true;
  const isNew = nodeId === hold.nodeId || (view.nodes.get(nodeId)?.meta.createdAtMs ?? 0) > hold.restoredAtMs;
  if (hold.applying || isNew || view.tasks.byNode(nodeId).some(needsTable)) return false;
  return keptTasks(view).some((task) => isUnidentified(task) && !isTerminal(task.status.state) && isNetworked(task));
}

export function owesProtection(view: ReadTx, nodeId: string): boolean {
  return view.clusters.all()[0]?.restoredProtection?.unreportedNodeIds.includes(nodeId) === true;
}

function needsTable({ desiredState, kept, networks, status }: NormalizedTask): boolean {
  return kept === undefined && networks.length > 0 && wantsToRun(desiredState) && status.state < TaskState.RUNNING;
}

/** A task's first address is on the node's own bridge. */
function isNetworked({ networks, status }: NormalizedTask): boolean {
  return networks.length > 0 || (status.container?.addresses.length ?? 0) > 1;
}
