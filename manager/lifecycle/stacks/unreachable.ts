// Finds the ports and routes through which no client can reach a service, from what the nodes report to the leader.

import type { UnixMs } from "../../../proto/base/clock.ts";
import type { PortConfig } from "../../../proto/gen/specs.ts";
import { effectivePorts, isIngressPort, printPort } from "../../../proto/model/network/port.ts";
import { isDown } from "../../../proto/model/node.ts";
import type { NormalizedService } from "../../../proto/model/objects.ts";
import { hasRegistered } from "../../../proto/model/registered.ts";
import { type RouteObstacle, routeObstacles } from "../../../proto/model/routes/obstacles.ts";
import { type RouterStates, routeStatusesOf } from "../../mechanisms/routing/list.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

export interface NodeReports {
  /** By node ID, the published ports that other programs have. */
  readonly programPorts?: () => ReadonlyMap<string, readonly string[]>;
  readonly routers?: () => RouterStates | undefined;
}

export interface Obstacle extends Pick<RouteObstacle, "kind" | "text"> {
  readonly source: RouteObstacle["source"] | "port";
  /** The port, or else the source and the route's ID. It stays the same when the text changes. */
  readonly key: string;
}

/** A certificate from ACME does not count, because it may have to wait for DNS records. */
export function obstacleFinder(
  view: ReadTx,
  reports: NodeReports,
  now: UnixMs,
): (service: NormalizedService) => readonly Obstacle[] {
  const routers = reports.routers?.();
  const statuses = routers?.statuses() ?? [];
  const reported = reports.programPorts?.();
  const nodes = view.nodes.all().filter((node) => !isDown(node) && hasRegistered(node));
  const isTaken = (port: string): boolean =>
    nodes.length > 0 && nodes.every(({ id }) => reported?.get(id)?.includes(port));
  return (service) => [
    ...ingressPortsOf(effectivePorts(service)).filter(isTaken).map(portObstacle),
    ...(routers === undefined ? [] : routeStatusesOf({ now, routers, view }, service))
      .flatMap((route) => routeObstacles(statuses, route))
      .filter(({ source }) => source !== "acme")
      .map((each) => ({ ...each, key: `${each.source} ${each.routeId}` })),
  ];
}

export function ingressPortsOf(ports: readonly PortConfig[]): readonly string[] {
  return ports.filter((port) => port.publishedPort !== 0 && isIngressPort(port)).map(printPort);
}

function portObstacle(port: string): Obstacle {
  const text = `port ${port} is already in use on every node: stop the program that has it, or publish another one`;
  return { kind: "failure", source: "port", key: port, text };
}
