// The published ports of each task. A task of the service's current version has the service's ports, and follows their changes without
// a restart. A task of an earlier version keeps the ports that it had, because its program listens where that version said.

import type { PortConfig } from "../../proto/gen/specs.ts";
import type { WholeService, WholeTask } from "../../proto/model/objects.ts";
import { isIngressPort, printPort } from "../../proto/model/port.ts";
import { TaskState } from "../../proto/model/task-state.ts";
import { isCurrentVersion } from "../placement/task-version.ts";
import type { ReadTx } from "../store/tx.ts";
import { holdsAddresses } from "./address-book.ts";

/** The tasks of the service that use its ports and networks, or are about to. */
export function liveTasks(tx: ReadTx, serviceId: string): readonly WholeTask[] {
  return tx.tasks.byService(serviceId).filter((task) => task.kept === undefined && holdsAddresses(task));
}

/** The ports that a task is allocated with. */
export function portsOfNewTask(tx: ReadTx, task: WholeTask, service: WholeService): readonly PortConfig[] {
  const current = service.endpoint?.ports ?? [];
  const own = task.ports.length > 0 ? task.ports : portsOfVersion(tx, task, service);
  if (own === undefined) return current;
  const allocated = { ...task, ports: own, status: { ...task.status, state: TaskState.PENDING } };
  return isCurrentVersion(allocated, service) ? current : own;
}

/** What other tasks of the same earlier version have; undefined: the version is the current one, or no task tells. */
function portsOfVersion(tx: ReadTx, task: WholeTask, service: WholeService): readonly PortConfig[] | undefined {
  if (task.specVersion === service.specVersion) return undefined;
  // It was made from a spec that no task has any more, and was given that spec's ports.
  if (task.specVersion === 0) return task.ports;
  const same = tx.tasks
    .byService(service.id)
    .filter(({ specVersion, status }) => specVersion === task.specVersion && status.state > TaskState.NEW)
    // A task that ended earlier may have missed a change of ports.
    .sort((a, b) => b.status.atMs - a.status.atMs);
  return (same.find(holdsAddresses) ?? same.find(({ nodeId }) => nodeId !== ""))?.ports;
}

/** Those of the tasks whose ingress ports have to change, as they are to be written. */
export function withChangedPorts(tx: ReadTx, service: WholeService, tasks: readonly WholeTask[]): readonly WholeTask[] {
  const current = (service.endpoint?.ports ?? []).filter(isIngressPort);
  let claimed: ReadonlySet<string> | undefined;
  return tasks.flatMap((task) => {
    const own = task.ports.filter(isIngressPort);
    if (task.status.state === TaskState.NEW || isSame(own, current)) return [];
    const wanted = isCurrentVersion(task, service)
      ? current
      : own.filter((port) => !(claimed ??= claimedPorts(tx, service.id)).has(printPort(port)));
    if (isSame(own, wanted)) return [];
    return [{ ...task, ports: [...wanted, ...task.ports.filter((port) => !isIngressPort(port))] }];
  });
}

/** Ingress ports that only tasks of earlier versions have. */
export function earlierPorts({ endpoint }: WholeService, tasks: readonly WholeTask[]): readonly PortConfig[] {
  const current = new Set(endpoint?.ports.filter(isIngressPort).map(printPort));
  const earlier = new Map<string, PortConfig>();
  for (const task of tasks)
    for (const port of task.ports)
      if (isIngressPort(port) && !current.has(printPort(port))) earlier.set(printPort(port), port);
  return [...earlier.values()];
}

/**
 * The ports that earlier tasks of the service must give up: those of other services, whose clients must not reach them, and its own host
 * ports, which no task can bind while the routing mesh holds them.
 */
function claimedPorts(tx: ReadTx, serviceId: string): ReadonlySet<string> {
  const ports = tx.services
    .all()
    .filter(({ pendingDelete }) => !pendingDelete)
    .flatMap(({ id, spec }) => spec.endpoint.ports.filter((port) => id !== serviceId || !isIngressPort(port)));
  return new Set(ports.map(printPort));
}

function isSame(a: readonly PortConfig[], b: readonly PortConfig[]): boolean {
  return (
    a.length === b.length &&
    a.every(({ protocol, publishedPort, targetPort }, index) => {
      const other = b[index];
      return other?.protocol === protocol && other.publishedPort === publishedPort && other.targetPort === targetPort;
    })
  );
}
