// Adds the entries that only routers get to the network table: their settings, the routes and the certificates. It
// follows the store's commits.

import { equalValues } from "../../../../proto/base/equal.ts";
import type { RouterConfig } from "../../../../proto/gen/route-specs.ts";
import type { RouteEntry } from "../../../../proto/gen/routes.ts";
import type { NormalizedNode, NormalizedTask } from "../../../../proto/model/objects.ts";
import type { Entry } from "../../../../proto/model/network/entry-id.ts";
import { DashboardTargetSource } from "../../routing/dashboard-targets.ts";
import {
  ROUTER_ID,
  certificateEntry,
  clusterEntries,
  routeEntries,
  routerConfigOf,
  routerEntry,
} from "../../routing/entries.ts";
import { movingEntries } from "../../routing/moving-routes.ts";
import { type LoginPages, loginPagesIn, withHttpsOnly } from "../../routing/protection/plain-logins.ts";
import { awaitedRouters } from "../../routing/protection/restored.ts";
import { resourcesOf } from "../../routing/resources.ts";
import { isDraining, isRouter, liveRoutes } from "../../routing/stored-routes.ts";
import type { StoreEvent } from "../../../persistence/store/events.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { type EntryKey, type TableInvalidation, parseEntryKey } from "./catalog.ts";
import { endpointLocation } from "./entries.ts";
import type { EntrySource } from "./subscription.ts";

export const ROUTER_KEY: EntryKey = `router/${ROUTER_ID}`;
/** In place of a service's ID, for the routes that are between two services. */
const MOVING = "moving";

export class RoutingCatalog implements EntrySource {
  readonly #others: EntrySource;
  readonly #view: () => ReadTx;
  /** The routes and certificates. An entry is the same object until it changes. */
  readonly #entries = new Map<EntryKey, Entry>();
  /** By service id, which is empty for the cluster's routes. Invariant: no list is empty. */
  readonly #routeKeys = new Map<string, readonly EntryKey[]>();
  /** The routes of each service that has one with resources, which other objects can change. */
  readonly #dependents = new Map<string, readonly RouteEntry[]>();
  /** Routed tasks that have not ended. Routers outlast the last route until these have finished their requests. */
  readonly #taskIds = new Set<string>();
  /** The router entry of each router, by node id. Empty while there is nothing to route. */
  readonly #routers = new Map<string, Entry>();
  readonly #dashboard: DashboardTargetSource;
  #config: RouterConfig;
  #loginPages: LoginPages;
  #awaitsRouters: boolean;

  /** `onChange` asks for a call of `observe` without a commit. */
  constructor(others: EntrySource, view: () => ReadTx, onChange: () => void) {
    this.#dashboard = new DashboardTargetSource(onChange);
    this.#others = others;
    this.#view = view;
    const { certificates, nodes, services, tasks } = view();
    this.#config = routerConfigOf(view());
    this.#loginPages = loginPagesIn(view());
    this.#awaitsRouters = awaitedRouters(view()).length > 0;
    this.#setClusterRoutes();
    for (const service of services.all()) this.#setRoutes(service.id, routeEntries(service));
    this.#setMovingRoutes();
    for (const { id } of certificates.all()) this.#setCertificate(id);
    for (const task of tasks.all()) this.#setTask(task.id, task);
    for (const node of nodes.all()) this.#setNode(node.id, node);
  }

  /** Includes routers whose nodes are down. */
  routerIds(): readonly string[] {
    return [...this.#routers.keys()];
  }

  isRouter(nodeId: string): boolean {
    return this.#routers.has(nodeId);
  }

  observe(events: readonly StoreEvent[]): readonly TableInvalidation[] {
    const { nodes, services, tasks } = this.#view();
    const wasActive = this.#isActive();
    const keys: EntryKey[] = [];
    let nodeIds: string[] = [];
    for (const { kind, object } of events) {
      if (kind === "node") nodeIds.push(object.id);
      else if (kind === "task") this.#setTask(object.id, tasks.get(object.id));
      else if (kind === "certificate") keys.push(...this.#setCertificate(object.id));
      else if (kind === "service") {
        const service = services.get(object.id);
        keys.push(...this.#setRoutes(object.id, service === undefined ? [] : routeEntries(service)));
      } else if (kind === "cluster") this.#config = routerConfigOf(this.#view());
    }
    if (keys.length > 0 || events.some(({ kind }) => kind === "deployment")) keys.push(...this.#setMovingRoutes());
    if (events.some(changesResources)) {
      keys.push(...this.#setLoginPages());
      for (const [id, routes] of this.#dependents) keys.push(...this.#setRoutes(id, routes));
    }
    if (events.length === 0 || events.some(({ kind }) => kind === "cluster" || kind === "node")) {
      keys.push(...this.#setClusterRoutes());
      this.#awaitsRouters = awaitedRouters(this.#view()).length > 0;
    }
    if (wasActive !== this.#isActive() || events.some(({ kind }) => kind === "cluster"))
      nodeIds = [...nodeIds, ...nodes.all().map(({ id }) => id)];
    // Nodes that stop being routers in this commit must lose the removed entries too.
    const changed = keys.length === 0 ? [] : [{ keys, nodeIds: new Set(this.#routers.keys()) }];
    return [...changed, ...nodeIds.flatMap((id) => this.#setNode(id, nodes.get(id)))];
  }

  keysFor(nodeId: string): readonly EntryKey[] {
    const others = this.#others.keysFor(nodeId);
    return this.#routers.has(nodeId) ? [...others, ROUTER_KEY, ...this.#entries.keys()] : others;
  }

  entryFor(nodeId: string, key: EntryKey): Entry | undefined {
    const { kind } = parseEntryKey(key);
    if (kind === "router") return this.#routers.get(nodeId);
    if (kind !== "route" && kind !== "certificate") return this.#others.entryFor(nodeId, key);
    return this.#routers.has(nodeId) ? this.#entries.get(key) : undefined;
  }

  #isActive(): boolean {
    return !this.#awaitsRouters && (this.#routeKeys.size > 0 || this.#taskIds.size > 0);
  }

  #setNode(nodeId: string, node: NormalizedNode | undefined): readonly TableInvalidation[] {
    const before = this.#routers.get(nodeId);
    const entry: Entry | undefined =
      node !== undefined && this.#isActive() && isRouter(node, this.#config.constraints)
        ? { $case: "router", value: routerEntry(this.#view(), this.#config, isDraining(node)) }
        : undefined;
    if (equalValues(before, entry)) return [];
    if (entry === undefined) this.#routers.delete(nodeId);
    else this.#routers.set(nodeId, entry);
    const stays = before !== undefined && entry !== undefined;
    return [{ keys: stays ? [ROUTER_KEY] : [ROUTER_KEY, ...this.#entries.keys()], nodeIds: new Set([nodeId]) }];
  }

  #setTask(taskId: string, task: NormalizedTask | undefined): void {
    if (task?.routeTargets !== undefined && endpointLocation(task) !== undefined) this.#taskIds.add(taskId);
    else this.#taskIds.delete(taskId);
  }

  /** Returns the keys of the entries that changed, as do the next five methods. */
  #setClusterRoutes(): readonly EntryKey[] {
    const routes = clusterEntries(this.#config);
    return this.#setRoutes(
      "",
      routes.map((route) =>
        route.config === this.#config.dashboard
          ? { ...route, dashboard: this.#dashboard.targets(this.#view()) }
          : route,
      ),
    );
  }

  #setLoginPages(): readonly EntryKey[] {
    const [view, before] = [this.#view(), this.#loginPages];
    if (before.size === 0 && this.#dependents.size === 0) return [];
    this.#loginPages = loginPagesIn(view);
    return [...new Set([...before.keys(), ...this.#loginPages.keys()])]
      .flatMap((name) => view.services.byName(name))
      .flatMap((service) => this.#setRoutes(service.id, routeEntries(service)));
  }

  #setMovingRoutes(): readonly EntryKey[] {
    const view = this.#view();
    const routes = view.deployments.all().flatMap((deployment) => movingEntries(view, deployment));
    return this.#setRoutes(MOVING, routes);
  }

  #setRoutes(serviceId: string, stored: readonly RouteEntry[]): readonly EntryKey[] {
    const routes = stored.map((entry) => {
      const route = withHttpsOnly(this.#view(), entry, this.#loginPages);
      const resources = route.config && resourcesOf(this.#view(), route.config);
      return resources === undefined ? route : { ...route, resources };
    });
    if (routes.some(({ resources }) => resources !== undefined)) this.#dependents.set(serviceId, stored);
    else this.#dependents.delete(serviceId);
    const entries = new Map(routes.map((value): [EntryKey, Entry] => [`route/${value.id}`, { $case: "route", value }]));
    const before = this.#routeKeys.get(serviceId) ?? [];
    if (entries.size === 0) this.#routeKeys.delete(serviceId);
    else this.#routeKeys.set(serviceId, [...entries.keys()]);
    return [...new Set([...before, ...entries.keys()])].flatMap((key) => this.#set(key, entries.get(key)));
  }

  #setCertificate(id: string): readonly EntryKey[] {
    const certificate = this.#view().certificates.get(id);
    const value = certificate && certificateEntry(certificate);
    return this.#set(`certificate/${id}`, value && { $case: "certificate", value });
  }

  #set(key: EntryKey, entry: Entry | undefined): readonly EntryKey[] {
    if (equalValues(this.#entries.get(key), entry)) return [];
    if (entry === undefined) this.#entries.delete(key);
    else this.#entries.set(key, entry);
    return [key];
  }
}

function changesResources(event: StoreEvent): boolean {
  if (event.kind === "cluster") return event.object.migratedLevel !== event.old?.migratedLevel;
  if (event.kind !== "service") return ["secret", "config", "fileVersion"].includes(event.kind);
  const { action, object, old } = event;
  if (action !== "update") return object.spec.routes !== undefined;
  return object.spec.name !== old?.spec.name || !equalValues(liveRoutes(object), liveRoutes(old));
}
