// Indexes which nodes need each entry of the network table. The indexes follow the store's commits, so a change costs
// work only for the nodes that it affects.

import { never } from "../../../../proto/base/assert.ts";
import { equalValues } from "../../../../proto/base/equal.ts";
import type { Deployers } from "../../../../proto/gen/networks.ts";
import type { TunnelEntry } from "../../../../proto/gen/tunnel.ts";
import { isMigrated } from "../../../../proto/model/migrated.ts";
import { deployersOf } from "../../../../proto/model/network/deployers.ts";
import type { NormalizedService, NormalizedTask } from "../../../../proto/model/objects.ts";
import { type Entry, entryId } from "../../../../proto/model/network/entry-id.ts";
import { changesHttpEndpoints, httpEndpoint, withoutClosedPorts } from "../../routing/entries.ts";
import type { StoreEvent } from "../../../persistence/store/events.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import {
  attachmentEntry,
  endpointEntry,
  isPublished,
  type PathMtu,
  type EndpointLocation,
  endpointLocation,
  networkEntry,
  networksOf,
  nodeEntry,
  pathMtu,
  serviceEntry,
} from "./entries.ts";
import { tunnelEntries } from "./tunnels.ts";

export type EntryKind = Entry["$case"];
/** Kind and id: "endpoint/<task id>". */
export type EntryKey = `${EntryKind}/${string}`;

/** The entries that a change affects, and the nodes that may need an update. */
export interface TableInvalidation {
  readonly keys: readonly EntryKey[];
  readonly nodeIds: ReadonlySet<string> | "all";
}

interface EntryName {
  readonly kind: EntryKind;
  readonly id: string;
}

interface Members {
  readonly endpoints: Set<EntryKey>;
  readonly services: Set<EntryKey>;
  /** Task counts by node id. */
  readonly nodes: Map<string, number>;
}

export class NetworkCatalog {
  readonly #view: () => ReadTx;
  readonly #members = new Map<string, Members>();
  /** Keys are stored, because building and hashing them for each node would be most of the cost of its first table. */
  readonly #nodeKeys: Set<EntryKey>;
  readonly #ingress = new Set<string>();
  /** The node and networks under which each endpoint is indexed. */
  readonly #placed = new Map<string, EndpointLocation>();
  /** The networks of each service. For a published service this includes the ingress network. */
  readonly #attached = new Map<string, readonly string[]>();
  readonly #published = new Set<string>();
  readonly #withdrawn = new Set<string>();
  readonly #announced = new Set<string>();
  /** Node ids. */
  readonly #goneHosts = new Set<string>();
  /** Entries are built on demand and cached until they change. */
  readonly #entries = new Map<EntryKey, Entry>();
  #path: PathMtu;
  /** By node id. */
  #tunnels: ReadonlyMap<string, TunnelEntry>;

  constructor(view: () => ReadTx) {
    this.#view = view;
    const { attachments, networks, nodes, services, tasks } = view();
    this.#nodeKeys = new Set(nodes.all().map(({ id }): EntryKey => `node/${id}`));
    this.#path = pathMtu(nodes.all());
    this.#tunnels = tunnelEntries(view(), this.#path.tunnel);
    for (const network of networks.all()) if (network.spec.ingress) this.#ingress.add(network.id);
    for (const service of services.all()) this.#placeService(service.id, service);
    for (const each of [...tasks.all(), ...attachments.all()]) this.#placeTask(each.id, endpointLocation(each));
  }

  /** Updates the indexes for one commit, which the view already reflects. */
  observe(events: readonly StoreEvent[]): readonly TableInvalidation[] {
    // These read every node, so they run once for each commit.
    const path = events.some(({ kind }) => kind === "node") ? this.#observePath() : [];
    const tunnels = events.some(affectsTunnels) ? this.#observeTunnels() : [];
    return [...path, ...tunnels, ...events.flatMap((event) => this.#observeEvent(event))];
  }

  #observeEvent(event: StoreEvent): readonly TableInvalidation[] {
    const { kind, object } = event;
    const gone = event.action === "remove";
    switch (kind) {
      case "network": {
        if (object.spec.ingress) this.#ingress.add(object.id);
        const concerns = this.#touch([`network/${object.id}`], [object.id]);
        if (gone) this.#ingress.delete(object.id);
        return concerns;
      }
      case "cluster":
        return [
          ...(equalValues(event.old?.spec, object.spec) ? [] : [this.#every("node"), this.#every("network")]),
          ...(event.old?.migratedLevel === object.migratedLevel ? [] : this.#observeDeployers()),
        ];
      case "user":
        return !gone && equalValues(event.old?.spec, object.spec) ? [] : this.#observeDeployers();
      case "node":
        if (gone) this.#nodeKeys.delete(`node/${object.id}`);
        else this.#nodeKeys.add(`node/${object.id}`);
        return this.#observeNode(object.id);
      case "service":
        return [
          ...this.#observeService(object.id, gone ? undefined : event.object),
          ...(changesHttpEndpoints(event.old, gone ? undefined : event.object)
            ? this.#touchEndpoints(this.#view().tasks.byService(object.id))
            : []),
        ];
      case "task": {
        const wasPlaced = this.#placed.has(object.id);
        const concerns = this.#observeTask(object.id, gone ? undefined : endpointLocation(event.object));
        if (wasPlaced === this.#placed.has(object.id)) return concerns;
        return [...concerns, ...this.#observeEarlierTask(event.object)];
      }
      case "attachment":
        return this.#observeTask(object.id, gone ? undefined : endpointLocation(event.object));
      default:
        // Other kinds do not appear in network tables.
        return [];
    }
  }

  /** Marks a task that its agent is about to stop. The mark lasts until the task is no longer an endpoint. */
  withdraw(taskId: string): readonly TableInvalidation[] {
    const placed = this.#placed.get(taskId);
    if (placed === undefined || this.#withdrawn.has(taskId)) return [];
    this.#withdrawn.add(taskId);
    return this.#touch([`endpoint/${taskId}`], placed.networkIds);
  }

  /** Treats a task as running before that status is stored, until the task ends. */
  announce(taskId: string): readonly TableInvalidation[] {
    const placed = this.#placed.get(taskId);
    if (placed === undefined || this.#announced.has(taskId)) return [];
    this.#announced.add(taskId);
    return this.#touch([`endpoint/${taskId}`], placed.networkIds);
  }

  /** Records whether the node's host appears to be gone. This matters only while the node's state is unknown. */
  noteHost(nodeId: string, isGone: boolean): readonly TableInvalidation[] {
    if (this.#goneHosts.has(nodeId) === isGone) return [];
    if (isGone) this.#goneHosts.add(nodeId);
    else this.#goneHosts.delete(nodeId);
    return [...this.#observeTunnels(), ...this.#touchEndpointsOn(nodeId)];
  }

  tunnelOf(nodeId: string): TunnelEntry | undefined {
    return this.#tunnels.get(nodeId);
  }

  /** Returns the keys of all entries that the node needs, some more than once. */
  keysFor(nodeId: string): readonly EntryKey[] {
    const keys = [...this.#nodeKeys];
    for (const serviceId of this.#published) keys.push(`service/${serviceId}`);
    for (const id of this.#ingress) for (const key of this.#keysOf(id)) keys.push(key);
    for (const [id, { nodes }] of this.#members)
      if (nodes.has(nodeId) && !this.#ingress.has(id)) for (const key of this.#keysOf(id)) keys.push(key);
    return keys;
  }

  /** Returns the entry, or undefined if the node does not need it. Returns the same object until the entry changes. */
  entryFor(nodeId: string, key: EntryKey): Entry | undefined {
    const cached = this.#entries.get(key);
    if (!this.#concerns(nodeId, cached === undefined ? parseEntryKey(key) : nameOf(cached))) return undefined;
    if (cached !== undefined) return cached;
    const entry = this.#make(key);
    if (entry !== undefined) this.#entries.set(key, entry);
    return entry;
  }

  /** Returns the nodes that need any of these services and endpoints. */
  nodesFor(keys: readonly EntryKey[]): TableInvalidation["nodeIds"] {
    const networkIds = keys
      .map(parseEntryKey)
      .flatMap(({ id, kind }) => (kind === "service" ? this.#reach(id) : (this.#placed.get(id)?.networkIds ?? [])));
    return this.#nodesOn(networkIds);
  }

  #concerns(nodeId: string, { kind, id }: EntryName): boolean {
    const knows = (networkId: string): boolean =>
      this.#ingress.has(networkId) || this.#members.get(networkId)?.nodes.has(nodeId) === true;
    switch (kind) {
      case "node":
        return true;
      case "network":
        return knows(id);
      case "service":
        return this.#published.has(id) || (this.#attached.get(id) ?? []).some(knows);
      case "endpoint":
        return (this.#placed.get(id)?.networkIds ?? []).some(knows);
      case "router":
      case "route":
      case "certificate":
        return false;
      default:
        return never(kind);
    }
  }

  #make(key: EntryKey): Entry | undefined {
    const { kind, id } = parseEntryKey(key);
    const { attachments, clusters, networks, nodes, services, tasks } = this.#view();
    const cluster = clusters.all()[0]?.spec;
    switch (kind) {
      case "network": {
        const network = networks.get(id);
        if (network === undefined) return undefined;
        const entry = networkEntry(network, { cluster, path: this.#path });
        const { sharedNames, spec } = network;
        return {
          $case: kind,
          value: { ...entry, ...this.#deployers(spec, [id]), ...(sharedNames && { sharedNames }) },
        };
      }
      case "node": {
        const node = nodes.get(id);
        return node && { $case: kind, value: nodeEntry(node, { cluster, tunnel: this.#tunnels.get(id) }) };
      }
      case "service": {
        const service = services.get(id);
        if (service === undefined) return undefined;
        const entry = serviceEntry(service, tasks.byService(id));
        const networkIds = [...service.spec.task.networks.map(({ target }) => target), ...entry.leavingNetworkIds];
        return { $case: kind, value: { ...entry, ...this.#deployers(service.spec, networkIds) } };
      }
      case "endpoint": {
        const attachment = attachments.get(id);
        if (attachment !== undefined)
          return { $case: kind, value: attachmentEntry(attachment, nodes.get(attachment.nodeId)) };
        const task = tasks.get(id);
        if (task === undefined) return undefined;
        const [withdrawn, announced] = [this.#withdrawn.has(id), this.#announced.has(id)];
        const info = {
          node: nodes.get(task.nodeId),
          isHostGone: this.#goneHosts.has(task.nodeId),
          withdrawn,
          announced,
        };
        const all = httpEndpoint(task, services.get(task.serviceId));
        const http = all && !announced ? withoutClosedPorts(all, task) : all;
        return { $case: kind, value: { ...endpointEntry(task, info), ...(http && { http }) } };
      }
      case "router":
      case "route":
      case "certificate":
        return undefined;
      default:
        return never(kind);
    }
  }

  /** Until the migration has recorded which of their names others rely on, all names resolve for everyone. */
  #deployers(
    spec: Parameters<typeof deployersOf>[1],
    networkIds: readonly string[],
  ): { readonly deployers?: Deployers } {
    const view = this.#view();
    const networks = networkIds.flatMap((id) => view.networks.get(id) ?? []);
    const ids = isMigrated(view, 5) ? deployersOf(view.users.all(), spec, networks) : [];
    return ids.length === 0 ? {} : { deployers: { ids: [...ids] } };
  }

  #observeDeployers(): readonly TableInvalidation[] {
    return [this.#every("network"), this.#every("service")];
  }

  /** A node's end of the tunnel also depends on the other nodes, the networks and the cluster. */
  #observeTunnels(): readonly TableInvalidation[] {
    const before = this.#tunnels;
    const after = tunnelEntries(this.#view(), this.#path.tunnel, {
      current: before.entries().find(([, { relay }]) => relay)?.[0],
      isGone: (nodeId) => this.#goneHosts.has(nodeId),
    });
    this.#tunnels = after;
    const ids = [...new Set([...before.keys(), ...after.keys()])];
    const changed = ids.filter((id) => !equalValues(before.get(id), after.get(id)));
    return changed.length === 0 ? [] : [this.#all(changed.map((id): EntryKey => `node/${id}`))];
  }

  #observeService(serviceId: string, service: NormalizedService | undefined): readonly TableInvalidation[] {
    const before = this.#reach(serviceId);
    this.#placeService(serviceId, service);
    return this.#touch([`service/${serviceId}`], [...before, ...this.#reach(serviceId)]);
  }

  /** A service keeps the networks and aliases of an earlier version while a task of that version is an endpoint. */
  #observeEarlierTask({ serviceId, specVersion }: NormalizedTask): readonly TableInvalidation[] {
    const service = this.#view().services.get(serviceId);
    return service === undefined || service.specVersion === specVersion ? [] : this.#observeService(serviceId, service);
  }

  #observePath(): readonly TableInvalidation[] {
    const before = this.#path;
    this.#path = pathMtu(this.#view().nodes.all());
    return equalValues(before, this.#path) ? [] : [this.#every("network")];
  }

  #observeNode(nodeId: string): readonly TableInvalidation[] {
    const key: EntryKey = `node/${nodeId}`;
    return [...(this.#isUnchanged(key) ? [] : [this.#all([key])]), ...this.#touchEndpointsOn(nodeId)];
  }

  /** Most commits leave an entry as it is. Comparing it here spares doing so for each node that has it. */
  #isUnchanged(key: EntryKey): boolean {
    const cached = this.#entries.get(key);
    return cached !== undefined && equalValues(cached, this.#make(key));
  }

  /** A node's state decides whether its tasks are serving. */
  #touchEndpointsOn(nodeId: string): readonly TableInvalidation[] {
    const { attachments, tasks } = this.#view();
    return this.#touchEndpoints([...tasks.byNode(nodeId), ...attachments.byNode(nodeId)]);
  }

  #touchEndpoints(objects: readonly { readonly id: string }[]): readonly TableInvalidation[] {
    const concerns: TableInvalidation[] = [];
    for (const { id } of objects) {
      const placed = this.#placed.get(id);
      if (placed !== undefined && !this.#isUnchanged(`endpoint/${id}`))
        concerns.push(...this.#touch([`endpoint/${id}`], placed.networkIds));
    }
    return concerns;
  }

  #observeTask(taskId: string, location: EndpointLocation | undefined): readonly TableInvalidation[] {
    const before = this.#placed.get(taskId);
    if (before === undefined && location === undefined) return [];
    const changed = this.#placeTask(taskId, location);
    const after = this.#placed.get(taskId);
    if (before === after && this.#isUnchanged(`endpoint/${taskId}`)) return [];
    const networkIds = [...(before?.networkIds ?? []), ...(after?.networkIds ?? [])];
    const concerns = this.#touch([`endpoint/${taskId}`], networkIds);
    // A node that joins or leaves a network needs an update for all of its entries. The other nodes already have them.
    const turned = changed
      .filter(({ networkId }) => !this.#ingress.has(networkId))
      .map(({ nodeId, networkId }) => ({
        // A task that has left is no longer among the network's keys.
        keys: [...this.#keysOf(networkId), `endpoint/${taskId}` as const],
        nodeIds: new Set([nodeId]),
      }));
    return [...concerns, ...turned];
  }

  /** Returns the nodes that joined or left a network. */
  #placeTask(
    taskId: string,
    location: EndpointLocation | undefined,
  ): { readonly nodeId: string; readonly networkId: string }[] {
    const turned: { readonly nodeId: string; readonly networkId: string }[] = [];
    const before = this.#placed.get(taskId);
    const networkIds = location?.networkIds ?? [];
    const stays =
      before !== undefined && before.nodeId === location?.nodeId && networkIds.join() === before.networkIds.join();
    if (stays) return turned;
    for (const networkId of before?.networkIds ?? []) {
      const { endpoints, nodes } = this.#membersOf(networkId);
      const nodeId = before?.nodeId ?? "";
      endpoints.delete(`endpoint/${taskId}`);
      const count = (nodes.get(nodeId) ?? 0) - 1;
      if (count > 0) nodes.set(nodeId, count);
      else {
        nodes.delete(nodeId);
        turned.push({ nodeId, networkId });
      }
    }
    if (location === undefined) {
      this.#placed.delete(taskId);
      this.#withdrawn.delete(taskId);
      this.#announced.delete(taskId);
      return turned;
    }
    const { nodeId } = location;
    this.#placed.set(taskId, { nodeId, networkIds });
    for (const networkId of networkIds) {
      const { endpoints, nodes } = this.#membersOf(networkId);
      endpoints.add(`endpoint/${taskId}`);
      const count = nodes.get(nodeId) ?? 0;
      nodes.set(nodeId, count + 1);
      if (count === 0) turned.push({ nodeId, networkId });
    }
    return turned;
  }

  #placeService(serviceId: string, service: NormalizedService | undefined): void {
    for (const networkId of this.#attached.get(serviceId) ?? [])
      this.#membersOf(networkId).services.delete(`service/${serviceId}`);
    this.#attached.delete(serviceId);
    this.#published.delete(serviceId);
    if (service === undefined) return;
    if (isPublished(service)) this.#published.add(serviceId);
    const networkIds = networksOf(service, this.#view().tasks.byService(serviceId));
    this.#attached.set(serviceId, networkIds);
    for (const networkId of networkIds) this.#membersOf(networkId).services.add(`service/${serviceId}`);
  }

  /** Returns the networks whose nodes need the service's entry. */
  #reach(serviceId: string): readonly string[] {
    return [...(this.#attached.get(serviceId) ?? []), ...(this.#published.has(serviceId) ? this.#ingress : [])];
  }

  #membersOf(networkId: string): Members {
    const known = this.#members.get(networkId);
    if (known !== undefined) return known;
    const fresh: Members = { endpoints: new Set(), services: new Set(), nodes: new Map() };
    this.#members.set(networkId, fresh);
    return fresh;
  }

  #keysOf(networkId: string): EntryKey[] {
    const { endpoints, services } = this.#membersOf(networkId);
    return [`network/${networkId}`, ...services, ...endpoints];
  }

  #touch(keys: readonly EntryKey[], networkIds: readonly string[]): TableInvalidation[] {
    for (const key of keys) this.#entries.delete(key);
    const nodeIds = this.#nodesOn(networkIds);
    return nodeIds !== "all" && nodeIds.size === 0 ? [] : [{ keys, nodeIds }];
  }

  #nodesOn(networkIds: readonly string[]): TableInvalidation["nodeIds"] {
    if (networkIds.some((id) => this.#ingress.has(id))) return "all";
    const nodeIds = new Set<string>();
    for (const id of new Set(networkIds))
      for (const nodeId of this.#members.get(id)?.nodes.keys() ?? []) nodeIds.add(nodeId);
    return nodeIds;
  }

  #every(kind: "network" | "node" | "service"): TableInvalidation {
    const objects = this.#view()[`${kind}s`].all();
    return this.#all(objects.map(({ id }): EntryKey => `${kind}/${id}`));
  }

  #all(keys: readonly EntryKey[]): TableInvalidation {
    for (const key of keys) this.#entries.delete(key);
    return { keys, nodeIds: "all" };
  }
}

function affectsTunnels({ kind, object }: StoreEvent): boolean {
  if (kind === "task") return object.kept?.networks.some(({ encrypted }) => encrypted) === true;
  return kind === "node" || kind === "network" || kind === "cluster";
}

function nameOf(entry: Entry): EntryName {
  return { kind: entry.$case, id: entryId(entry) };
}

export function parseEntryKey(key: EntryKey): EntryName {
  const slash = key.indexOf("/");
  return { kind: key.slice(0, slash) as EntryKind, id: key.slice(slash + 1) };
}
