// What creating or updating a service has to do with the nodes' firewalls.

import type { WarningText } from "../../../proto/base/warning.ts";
import { PortConfig } from "../../../proto/gen/specs.ts";
import { isMigrated } from "../../../proto/model/migrated.ts";
import { closedPortWarnings } from "../../../proto/model/network/firewall-commands.ts";
import { obeysFirewall, reachKey } from "../../../proto/model/network/firewall.ts";
import { isIngressPort } from "../../../proto/model/network/port.ts";
import { isDown } from "../../../proto/model/node.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { meetsPlacement } from "../../../proto/model/service/placement.ts";
import { routesOf } from "../../../proto/model/routes/routes.ts";
import { DYNAMIC } from "../../allocator/ports.ts";
import { opensFirewall, routerConfigOf } from "../../routing/entries.ts";
import { isRouter } from "../../routing/stored-routes.ts";
import { liveServiceNamed } from "../../store/lookups.ts";
import type { ReadTx } from "../../store/tx.ts";

/** No file or Docker client knows that a port was kept open, so it stays open until `bypassFirewall` is set either way. */
export function withKeptOpenPorts(
  spec: NormalizedServiceSpec,
  before: NormalizedServiceSpec | undefined,
): NormalizedServiceSpec {
  const { endpoint } = spec;
  const open = keptOpenKeys(spec, before);
  const ports = endpoint.ports.map((port) => {
    const isKept = endpoint.bypassFirewall === undefined && (port.keptOpen === true || open.has(reachKey(port)));
    return { ...port, keptOpen: isKept || undefined, behindFirewall: undefined };
  });
  return { ...spec, endpoint: { ...endpoint, ports } };
}

/**
 * Returns the `reachKey` of the ports that may stay open. `migrate` stores the number that Docker chose, which the
 * allocator keeps for a file that names none.
 */
export function keptOpenKeys(
  spec: NormalizedServiceSpec,
  before: NormalizedServiceSpec | undefined,
): ReadonlySet<string> {
  const open = before?.endpoint.ports.filter(({ keptOpen }) => keptOpen === true) ?? [];
  const requested = new Set(spec.endpoint.ports.map(reachKey));
  const unnamed = open
    .filter((port) => isIngressPort(port) && !requested.has(reachKey(port)))
    .filter(({ publishedPort }) => publishedPort >= DYNAMIC.first && publishedPort <= DYNAMIC.last)
    .map((port) => ({ ...port, publishedPort: 0 }));
  return new Set([...open, ...unnamed].map(reachKey));
}

export function firewallWarnings(view: ReadTx, spec: NormalizedServiceSpec): WarningText[] {
  const requested = isMigrated(view, 5) ? spec.endpoint.ports.filter((port) => obeysFirewall(port, spec.endpoint)) : [];
  const router = routerConfigOf(view);
  const routed = routesOf(spec).length > 0 && !opensFirewall(view, router) ? [router.httpPort, router.httpsPort] : [];
  if (requested.length + routed.length === 0) return [];
  const allocated = liveServiceNamed(view, spec.name)?.endpoint?.ports ?? [];
  const chosen = new Map(allocated.map((port) => [reachKey({ ...port, publishedPort: 0 }), port]));
  const ports = requested.map((port) => chosen.get(reachKey(port)) ?? port);
  const nodes = view.nodes.all().filter((node) => node.description.firewall !== undefined && !isDown(node));
  return closedPortWarnings(
    `service ${spec.name}`,
    nodes.map((node) => ({
      name: node.description.hostname,
      firewall: node.description.firewall,
      ports: [
        ...(meetsPlacement(node, spec.task.placement) ? ports : ports.filter(isIngressPort)),
        ...(isRouter(node, router.constraints) ? routed : []).map((publishedPort) =>
          PortConfig.create({ publishedPort }),
        ),
      ],
    })),
  );
}
