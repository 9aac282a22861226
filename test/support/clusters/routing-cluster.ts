// A leader's network feed over an in-memory store, with nodes that a test drives by hand, for tests of routing.

import { NetworkTableCopy } from "../../../agent/network/table/table.ts";
import { NetworkFeed } from "../../../manager/mechanisms/dispatcher/network/feed.ts";
import { Routers } from "../../../manager/mechanisms/dispatcher/network/routers.ts";
import { listRoutes } from "../../../manager/mechanisms/routing/list.ts";
import type { Store } from "../../../manager/persistence/store/store.ts";
import { defined } from "../../../proto/base/assert.ts";
import { silentLogger } from "../../../proto/base/log.ts";
import { NetworkTableMessage } from "../../../proto/gen/networks.ts";
import { Network, NodeDescription, type Task } from "../../../proto/gen/objects.ts";
import { RouteConfig } from "../../../proto/gen/route-specs.ts";
import { type ListRoutesResponse, RouterReport } from "../../../proto/gen/routes.ts";
import { VERSION } from "../../../proto/model/levels.ts";
import { type NormalizedNode, type NormalizedService, normalizeNetwork } from "../../../proto/model/objects.ts";
import { routeTargetsOf } from "../../../proto/model/routes/targets.ts";
import type { TaskState } from "../../../proto/model/task/state.ts";
import { addCluster, addNode, addService, addTask, memoryStore, webSpec } from "../manager/cluster-state.ts";
import { ManualClock, settled } from "../time/manual-clock.ts";

export function route(host: string, change: Partial<RouteConfig> = {}): RouteConfig {
  return { ...RouteConfig.create({ hosts: [host], port: 80 }), ...change };
}

/** A node whose kernel applies each message at once. Its router reports only when the test says so. */
export interface Follower {
  readonly table: NetworkTableCopy;
  readonly messages: NetworkTableMessage[];
  report(change?: Partial<RouterReport>): Promise<void>;
  disconnect(): Promise<void>;
}

export class RoutingCluster {
  readonly clock: ManualClock = new ManualClock();
  readonly store: Store = memoryStore(this.clock);
  readonly signal: AbortSignal = new AbortController().signal;
  readonly routers: Routers = new Routers(() => this.feed.routers);
  feed: NetworkFeed = this.#newFeed();

  /** Has the nodes n1 and n2, and the service s1 with these routes. */
  static async open(routes: readonly RouteConfig[] = [route("shop.test")]): Promise<RoutingCluster> {
    const cluster = new RoutingCluster();
    const { store } = cluster;
    store.subscribe((commit) => cluster.feed.observe(commit));
    await addCluster(store);
    for (const [id, engineVersion] of Object.entries({ n1: VERSION, n2: VERSION }))
      await addNode(store, id, { description: NodeDescription.create({ hostname: id, engineVersion }) });
    const ingress = Network.create({ id: "ingress", spec: { name: "ingress", driver: "overlay", ingress: true } });
    await store.update((tx) => tx.networks.create(normalizeNetwork(ingress)));
    await addService(store, "s1", { spec: { ...webSpec(), routes: routes.length === 0 ? undefined : { routes } } });
    return cluster;
  }

  newLeader(): void {
    this.feed = this.#newFeed();
  }

  async addTask(id: string, change: Partial<Task> & { readonly state?: TaskState } = {}): Promise<void> {
    const routeTargets = routeTargetsOf(defined(this.store.view().services.get("s1"), "service s1").spec);
    const networks = [{ networkId: "ingress", addresses: [`10.0.0.${id.slice(1)}/24`] }];
    await addTask(this.store, id, { networks, routeTargets, ...change });
    await this.settle();
  }

  changeService(change: (service: NormalizedService) => NormalizedService): Promise<void> {
    return this.write((tx) => tx.services.update(change(defined(tx.services.get("s1"), "service s1"))));
  }

  setRoutes(routes: readonly RouteConfig[]): Promise<void> {
    return this.changeService((service) => ({
      ...service,
      previousSpec: service.spec,
      spec: { ...service.spec, routes: routes.length === 0 ? undefined : { routes } },
    }));
  }

  changeNode(id: string, change: (node: NormalizedNode) => NormalizedNode): Promise<void> {
    return this.write((tx) => tx.nodes.update(change(defined(tx.nodes.get(id), id))));
  }

  async write(change: Parameters<Store["update"]>[0]): Promise<void> {
    await this.store.update(change);
    await this.settle();
  }

  /** Lets the feed send what it has. */
  async settle(): Promise<void> {
    await this.clock.advance(20);
    await settled(2);
  }

  list(): ListRoutesResponse {
    const [page] = listRoutes(this, { serviceIds: [] });
    return defined(page, "the first page");
  }

  async follow(nodeId: string): Promise<Follower> {
    const { feed } = this;
    const table = new NetworkTableCopy();
    const messages: NetworkTableMessage[] = [];
    const stop = new AbortController();
    const reading = (async () => {
      for await (const message of feed.table(nodeId, stop.signal)) {
        messages.push(message);
        table.take(NetworkTableMessage.decode(NetworkTableMessage.encode(message).finish()));
        feed.acknowledge(nodeId, table.sequence);
      }
    })().catch((error: unknown) => {
      if (!stop.signal.aborted) throw error;
    });
    await this.settle();
    return {
      table,
      messages,
      report: (change) => {
        this.routers.take(nodeId, { ...RouterReport.create({ appliedSequence: table.sequence }), ...change });
        return settled(2);
      },
      disconnect: () => {
        stop.abort();
        return reading;
      },
    };
  }

  #newFeed(): NetworkFeed {
    return new NetworkFeed({ store: this.store, clock: this.clock, logger: silentLogger, signal: this.signal });
  }
}
