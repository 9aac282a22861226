// The gate and the routes of a daemon in front of a marked cluster. The node's own state has markers too.

import assert from "node:assert/strict";
import { EventBus } from "../../../../../agent/index.ts";
import type { GateDeps } from "../../../../../deploy/daemon/access/deps.ts";
import { Gate } from "../../../../../deploy/daemon/access/gate.ts";
import { gateRoutes } from "../../../../../deploy/daemon/access/routes.ts";
import { createDashboardLink } from "../../../../../deploy/daemon/grpc/handlers.ts";
import type { Backend } from "../../../../../deploy/daemon/http/route.ts";
import { ROUTES } from "../../../../../deploy/daemon/http/routes.ts";
import type { ApiRequest } from "../../../../../deploy/daemon/http/server/request.ts";
import { createRouter } from "../../../../../deploy/daemon/http/server/router.ts";
import { parseDaemonOptions } from "../../../../../deploy/daemon/settings/options.ts";
import { EventReader } from "../../../../../manager/features/events/reader.ts";
import { createHistoryQueries } from "../../../../../manager/control/history/handlers.ts";
import { UserDirectory } from "../../../../../manager/lifecycle/users/directory.ts";
import { InfoResponse, VersionResponse } from "../../../../../proto/gen/local.ts";
import { NetworkSpec } from "../../../../../proto/gen/specs.ts";
import type { CallContext } from "../../../../../proto/rpc/caller.ts";
import type { MarkedCluster, Role } from "./marked-cluster.ts";

export interface MarkedDaemon {
  readonly gate: Gate;
  /** Returns the body of the response. `target` looks like "GET /services?status=1". */
  readonly call: (role: Role, target: string) => Promise<string>;
}

const TASK_LABELS = { "com.docker.swarm.task.id": "t1", "com.docker.stack.namespace": "shop" };

function markedComponents({ cluster: { clock } }: MarkedCluster): object {
  const events = new EventBus({ ...clock, now: () => clock.now() - 1_000 });
  const ofTask = { ...TASK_LABELS, name: "shop_web.1.t1", "org.example.build": "LEAK_image_label" };
  events.publish({ type: "container", action: "exec_create: LEAK_exec", id: "c1", attributes: ofTask });
  events.publish({ type: "container", action: "start", id: "c2", attributes: { name: "LEAK_standalone" } });
  for (const type of ["image", "network", "volume"])
    events.publish({ type, action: "create", id: `LEAK_local_${type}`, attributes: {} });
  const containers = [
    { id: "c1", name: "shop_web.1.t1", owner: "task" },
    { id: "c2", name: "LEAK_standalone", owner: "person" },
  ].map((view) => ({
    id: view.id,
    view: () => ({ ...view, config: { container: { labels: {} } }, state: { status: "running" } }),
  }));
  const networks = ["bridge", "LEAK_local_network"].map((name, at) => ({
    id: `local${at}`,
    createdAtMs: 0,
    ipam: [],
    auxiliary: {},
    spec: NetworkSpec.create({ name, driver: "bridge" }),
  }));
  return {
    engine: { events, list: () => containers },
    localNetworks: {
      catalog: () => Promise.resolve({ list: () => networks }),
      connectionsOf: () => ({ endpoints: [{ networkId: "local0" }] }),
    },
    apparmor: { areConfined: () => Promise.resolve(false), describe: () => Promise.resolve("") },
    cdiDevices: () => Promise.resolve([]),
    storage: { name: "overlay2" },
    volumes: {},
    registries: {
      options: {
        settings: { mirrors: ["https://LEAK_mirror"], insecure: [] },
        environment: { HTTPS_PROXY: "http://LEAK_proxy" },
      },
    },
  };
}

export function markedDaemon(marked: MarkedCluster): MarkedDaemon {
  const { as, cluster, control, redis } = marked;
  const { clock, random, store } = cluster;
  const { history } = cluster.historyStore;
  const catchUp = (): Promise<void> => Promise.resolve();
  const manager = {
    users: new UserDirectory({ store, clock, random, catchUp }),
    events: () => new EventReader({ history, redis, index: store.version, changedAtMs: store.changedAtMs }),
  };
  const info = InfoResponse.create({ isManager: true, nodeCount: 1, redis: { address: "LEAK_redis" } });
  const dashboard = { link: () => Promise.resolve({ url: "https://m1:7443/#sign-in=token", usesUserCa: true }) };
  const local = {
    ...createHistoryQueries({ nodeId: "n1", clock, history, log: { readBarrier: catchUp } }),
    createDashboardLink: (_request: object, context: CallContext) => createDashboardLink(dashboard, context),
    info: () => Promise.resolve(info),
    version: () => Promise.resolve(VersionResponse.create()),
  };
  const shared = { components: markedComponents(marked), manager: () => manager };
  const gate = new Gate({
    ...shared,
    control,
    local,
    audit: { access: catchUp, denial: catchUp, alertListing: catchUp, listing: catchUp, signIn: catchUp },
  } as unknown as GateDeps);
  const backend = {
    ...shared,
    gate,
    clock,
    control: gate.control,
    local: gate.local,
    role: () => "manager",
    options: parseDaemonOptions([]),
  } as unknown as Backend;
  const router = createRouter(gateRoutes(ROUTES));
  return {
    gate,
    async call(role, target) {
      const [method, url] = target.split(" ");
      const { route, ...routed } = router({ method, url });
      const response = await route({ ...routed, ...as[role], header: () => "" } as unknown as ApiRequest, backend);
      if (response.kind === "whole") return response.body;
      assert.equal(response.kind, "stream");
      return (await Array.fromAsync(response.body, (chunk) => Buffer.from(chunk).toString())).join("");
    },
  };
}
