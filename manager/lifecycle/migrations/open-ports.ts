// Keeps the published ports open that bypassed ufw and firewalld in 0.4.0.

import { shortList } from "../../../proto/base/text.ts";
import { RouterConfig } from "../../../proto/gen/route-specs.ts";
import type { PortConfig } from "../../../proto/gen/specs.ts";
import { keptOpen } from "../../../proto/model/network/firewall.ts";
import { isIngressPort, printPort } from "../../../proto/model/network/port.ts";
import { clusterRoutesOf, routesOf } from "../../../proto/model/routes/routes.ts";
import { isTerminal } from "../../../proto/model/task/state.ts";
import { liveServices } from "../../persistence/store/lookups.ts";
import { type Migration, everyServiceSpec } from "./migration.ts";

export const OPEN_PORTS: Migration = {
  name: "ports that bypass the firewall",
  level: 5,
  when: "after the upgrade",
  changes: everyServiceSpec((spec) => {
    const { endpoint } = spec;
    if (endpoint.bypassFirewall !== undefined) return spec;
    return { ...spec, endpoint: { ...endpoint, ports: keptOpen(endpoint.ports) } };
  }),
  *oldBehavior(view) {
    for (const { endpoint, spec } of liveServices(view)) {
      const ports = (endpoint?.ports ?? []).filter((port) => port.keptOpen === true).map(printPort);
      if (ports.length > 0)
        yield {
          id: `port-bypasses-firewall/${spec.name}`,
          detail: `port ${shortList(ports, 10)} of service ${spec.name} is open whatever ufw or firewalld allows`,
          remedy: `allow it in the firewall, then run "tsswarm service update --bypass-firewall=false ${spec.name}"`,
        };
    }
  },
};

/**
 * Records in each live task that its host ports are open, so that closing one later replaces the task. It must run
 * after `OPEN_PORTS`, which records the same in the specs.
 */
export const OPEN_HOST_PORTS: Migration = {
  name: "tasks that bypass the firewall",
  level: 5,
  when: "after the upgrade",
  changes: {
    task: (task) => (isTerminal(task.status.state) ? task : { ...task, ports: task.ports.map(asOpen) }),
  },
};

/**
 * In 0.4.0, routers did not open their ports in the firewall, and that may be all that keeps a route private. A cluster
 * that has routes therefore keeps this behavior.
 */
export const CLOSED_ROUTERS: Migration = {
  name: "routers behind the firewall",
  level: 5,
  when: "after the upgrade",
  changes: {
    cluster: (cluster, view) => {
      const { router = RouterConfig.create() } = cluster.spec;
      const hasRoutes =
        clusterRoutesOf(router).length > 0 || liveServices(view).some(({ spec }) => routesOf(spec).length > 0);
      if (!hasRoutes || router.behindFirewall !== undefined) return cluster;
      return { ...cluster, spec: { ...cluster.spec, router: { ...router, behindFirewall: true } } };
    },
  },
};

function asOpen(port: PortConfig): PortConfig {
  return isIngressPort(port) ? port : { ...port, behindFirewall: port.behindFirewall ?? false };
}
