// Compares a task with the current version of its service, apart from placement. The orchestrator replaces a task that differs; the
// allocator gives one that does not the service's current published ports.

import type { PortConfig } from "../../proto/gen/specs.ts";
import type { WholeService, WholeTask, WholeTaskSpec } from "../../proto/model/objects.ts";
import { isIngressPort } from "../../proto/model/port.ts";
import { TaskState } from "../../proto/model/task-state.ts";

/** True when the task can become what the service specifies without being replaced. */
export function isCurrentVersion(task: WholeTask, service: WholeService): boolean {
  if (!canHavePorts(task, service)) return false;
  return task.specVersion === service.specVersion || sameButPlacement(task.spec, service.spec.task);
}

/**
 * Host ports are fixed when a task is allocated. For ingress ports it only has to be on the ingress network. A new task has no ports
 * yet, unless it was made from an earlier version.
 */
function canHavePorts(task: WholeTask, service: WholeService): boolean {
  if (task.status.state === TaskState.NEW && task.ports.length === 0) return true;
  const { ports } = service.spec.endpoint;
  if (ports.some(isIngressPort) && !isOnIngress(task)) return false;
  return equal(task.ports.filter(isHostPort), ports.filter(isHostPort));
}

/** The ingress network is the only one that a task can be on without its spec naming it. */
function isOnIngress({ networks, ports, spec }: WholeTask): boolean {
  return ports.some(isIngressPort) || networks.length > spec.networks.length;
}

function isHostPort(port: PortConfig): boolean {
  return !isIngressPort(port);
}

export function sameButPlacement(a: WholeTaskSpec, b: WholeTaskSpec): boolean {
  return a === b || equal({ ...a, placement: undefined }, { ...b, placement: undefined });
}

/** Of plain values: what they hold counts, the order of keys does not, and an absent field is one that is undefined. */
function equal(a: unknown, b: unknown): boolean {
  if (a === b) return true;
  if (typeof a !== "object" || typeof b !== "object" || a === null || b === null) return false;
  const left = said(a);
  const right = new Map(said(b));
  return left.length === right.size && left.every(([key, value]) => right.has(key) && equal(value, right.get(key)));
}

function said(value: object): [string, unknown][] {
  return Object.entries(value).filter(([, inner]) => inner !== undefined);
}
