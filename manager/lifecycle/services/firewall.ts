// What creating or updating a service has to do with the nodes' firewalls.

import type { WarningText } from "../../../proto/base/warning.ts";
import { PortConfig } from "../../../proto/gen/specs.ts";
import { isMigrated } from "../../../proto/model/migrated.ts";
import { closedPortWarnings } from "../../../proto/model/network/firewall-commands.ts";
import { obeysFirewall, reachKey, wasKeptOpen } from "../../../proto/model/network/firewall.ts";
import { isIngressPort } from "../../../proto/model/network/port.ts";
import { isDown } from "../../../proto/model/node.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { meetsPlacement } from "../../../proto/model/service/placement.ts";
import { routesOf } from "../../../proto/model/routes/routes.ts";
import { opensFirewall, routerConfigOf } from "../../mechanisms/routing/entries.ts";
import { isRouter } from "../../mechanisms/routing/stored-routes.ts";
import { liveServiceNamed } from "../../persistence/store/lookups.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

/**
 * A port that bypassed the firewall in 0.4.0 or Docker is marked `keptOpen`. No stack file or Docker client sends that
 * mark, so it is carried over from `before` until `bypassFirewall` is set either way.
 */
export function withKeptOpenPorts(
  spec: NormalizedServiceSpec,
  before: NormalizedServiceSpec | undefined,
): NormalizedServiceSpec {
  const { endpoint } = spec;
  const change = { before: before?.endpoint.ports, after: endpoint.ports };
  const ports = endpoint.ports.map((port) => {
    const isKept = endpoint.bypassFirewall === undefined && (port.keptOpen === true || wasKeptOpen(port, change));
    return { ...port, keptOpen: isKept || undefined, behindFirewall: undefined };
  });
  return { ...spec, endpoint: { ...endpoint, ports } };
}

export function firewallWarnings(view: ReadTx, spec: NormalizedServiceSpec): WarningText[] {
  const requested = isMigrated(view, 5) ? spec.endpoint.ports.filter((port) => obeysFirewall(port, spec.endpoint)) : [];
  const router = routerConfigOf(view);
  const routed = routesOf(spec).length > 0 && !opensFirewall(view, router) ? [router.httpPort, router.httpsPort] : [];
  if (requested.length + routed.length === 0) return [];
  const allocated = liveServiceNamed(view, spec.name)?.endpoint?.ports ?? [];
  const chosen = new Map(allocated.map((port) => [reachKey({ ...port, publishedPort: 0 }), port]));
  const nodes = view.nodes.all().filter((node) => node.description.firewall !== undefined && !isDown(node));
  const warningsOf = (ports: readonly PortConfig[], ofRouters: readonly number[]): WarningText[] =>
    closedPortWarnings(
      `service ${spec.name}`,
      nodes.map((node) => ({
        name: node.description.hostname,
        firewall: node.description.firewall,
        ports: [
          ...(meetsPlacement(node, spec.task.placement) ? ports : ports.filter(isIngressPort)),
          ...(isRouter(node, router.constraints) ? ofRouters : []).map((publishedPort) =>
            PortConfig.create({ publishedPort }),
          ),
        ],
      })),
    );
  // Dynamic ports have their own message, so that a client which reports them after the deploy does not repeat it.
  const { dynamic = [], fixed = [] } = Object.groupBy(requested, (port) => (port.publishedPort ? "fixed" : "dynamic"));
  const numbered = dynamic.map((port) => chosen.get(reachKey(port)) ?? port);
  return [...new Set([...warningsOf(fixed, routed), ...warningsOf(numbered, [])])];
}
