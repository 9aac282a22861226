// A routed task is starting until its ports accept connections. This recognizes such a task, and explains what is wrong.

import { joinHostPort } from "../../base/ip.ts";
import { ContainerStatus_Health, type Task } from "../../gen/objects.ts";
import type { ClosedPorts, ClosedPorts_Listener } from "../../gen/route-specs.ts";
import { TaskState } from "../task/state.ts";

/** The most ports, and the most listeners, in a task's status. */
export const LISTED_PORTS_MAX = 10;

const FIXES = {
  address: "make the program listen on 0.0.0.0",
  port: "unless it is still starting, correct the route's port",
  none: "unless it is still starting, check its logs",
} as const;

/** Whether only its routed ports keep the task from counting as running. */
export function awaitsPorts(task: Pick<Task, "routeTargets" | "status">): boolean {
  return task.status?.state === TaskState.STARTING && isRoutedAndHealthy(task);
}

/**
 * Whether a starting task gets traffic on all but its closed ports. Otherwise one route with a wrong port would take a
 * service's other routes, its virtual IP and its published ports down.
 */
export function servesOpenPorts(task: Pick<Task, "ports" | "routeTargets" | "status">): boolean {
  const closed = task.status?.closedPorts;
  if (closed === undefined || closed.ports.length >= LISTED_PORTS_MAX || !awaitsPorts(task)) return false;
  if (task.ports.some(({ targetPort }) => closed.ports.includes(targetPort))) return false;
  return closed.listeners.some(({ address }) => !address.startsWith("127.") && address !== "::1");
}

/** A task without a health check counts as healthy. */
export function isRoutedAndHealthy({ routeTargets, status }: Pick<Task, "routeTargets" | "status">): boolean {
  const health = status?.container?.health;
  const { HEALTHY, NONE } = ContainerStatus_Health;
  return routeTargets !== undefined && (health === NONE || health === HEALTHY);
}

/** Limits the lists, and puts the listeners on closed ports first. */
export function summarized({ listeners, ports }: ClosedPorts): ClosedPorts {
  const rank = ({ port }: ClosedPorts_Listener): number => (ports.includes(port) ? 0 : 1);
  const distinct = [...new Map(listeners.map((each) => [listenerText(each), each])).values()];
  distinct.sort((a, b) => rank(a) - rank(b) || a.port - b.port || (a.address < b.address ? -1 : 1));
  return { ports: ports.slice(0, LISTED_PORTS_MAX), listeners: distinct.slice(0, LISTED_PORTS_MAX) };
}

/** Viewers see this text. */
export function closedPortsText({ listeners, ports }: ClosedPorts): string {
  const subject = ports.length === 1 ? `port ${ports.join()} refuses` : `ports ${ports.join(", ")} refuse`;
  const lead = `${subject} connections: the task listens on`;
  if (listeners.length === 0) return `${lead} no port; ${FIXES.none}`;
  const fix = listeners.some(({ port }) => ports.includes(port)) ? FIXES.address : FIXES.port;
  return `${lead} ${listeners.map(listenerText).join(", ")}; ${fix}`;
}

function listenerText({ address, port }: ClosedPorts_Listener): string {
  return joinHostPort({ host: address, port });
}
