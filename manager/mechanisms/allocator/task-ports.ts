// Decides the published ports of each task. A task of the current version follows the service's ports without a
// restart. A task of an earlier version keeps its ports, because its process listens on that version's target ports.

import type { PortConfig } from "../../../proto/gen/specs.ts";
import type { NormalizedService, NormalizedTask } from "../../../proto/model/objects.ts";
import { isMigrated } from "../../../proto/model/migrated.ts";
import { obeysFirewall } from "../../../proto/model/network/firewall.ts";
import { isIngressPort, printPort } from "../../../proto/model/network/port.ts";
import { TaskState } from "../../../proto/model/task/state.ts";
import { isCurrentVersion } from "../../../proto/model/task/version.ts";
import { liveServices } from "../../persistence/store/lookups.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { holdsAddresses } from "./address-book.ts";

/** Returns the tasks that use the service's ports and networks, or are about to. */
export function liveTasks(tx: ReadTx, serviceId: string): readonly NormalizedTask[] {
  return tx.tasks.byService(serviceId).filter((task) => task.kept === undefined && holdsAddresses(task));
}

/** Tells nodes which ports their firewalls apply to. Until the state is migrated, they apply to none. */
export function withFirewall(
  tx: ReadTx,
  { spec }: NormalizedService,
  ports: readonly PortConfig[],
): readonly PortConfig[] {
  if (ports.every(({ behindFirewall }) => behindFirewall !== undefined) || !isMigrated(tx, 5)) return ports;
  return ports.map((port) => ({ ...port, behindFirewall: port.behindFirewall ?? obeysFirewall(port, spec.endpoint) }));
}

export function portsOfNewTask(tx: ReadTx, task: NormalizedTask, service: NormalizedService): readonly PortConfig[] {
  const current = service.endpoint?.ports ?? [];
  const own = task.ports.length > 0 ? task.ports : portsOfVersion(tx, task, service);
  if (own === undefined) return current;
  const allocated = { ...task, ports: own, status: { ...task.status, state: TaskState.PENDING } };
  return isCurrentVersion(allocated, service) ? current : own;
}

/**
 * Returns the ports of other tasks of the same earlier version. Undefined for the current version or if none is known.
 */
function portsOfVersion(
  tx: ReadTx,
  task: NormalizedTask,
  service: NormalizedService,
): readonly PortConfig[] | undefined {
  if (task.specVersion === service.specVersion) return undefined;
  // The task was created from a spec that no other task has, and already has that spec's ports.
  if (task.specVersion === 0) return task.ports;
  const same = tx.tasks
    .byService(service.id)
    .filter(({ specVersion, status }) => specVersion === task.specVersion && status.state > TaskState.NEW)
    // A task that exited earlier may have missed a port change.
    .sort((a, b) => b.status.atMs - a.status.atMs);
  return (same.find(holdsAddresses) ?? same.find(({ nodeId }) => nodeId !== ""))?.ports;
}

/** Returns updated copies of the tasks whose ingress ports must change. */
export function withChangedPorts(
  tx: ReadTx,
  service: NormalizedService,
  tasks: readonly NormalizedTask[],
): readonly NormalizedTask[] {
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
export function earlierPorts({ endpoint }: NormalizedService, tasks: readonly NormalizedTask[]): readonly PortConfig[] {
  const current = new Set(endpoint?.ports.filter(isIngressPort).map(printPort));
  const earlier = new Map<string, PortConfig>();
  for (const task of tasks)
    for (const port of task.ports)
      if (isIngressPort(port) && !current.has(printPort(port))) earlier.set(printPort(port), port);
  return [...earlier.values()];
}

/**
 * The ports that the service's earlier tasks must release: those of other services, whose clients must not reach these
 * tasks, and its own host ports, which no task can bind while the routing mesh holds them.
 */
function claimedPorts(tx: ReadTx, serviceId: string): ReadonlySet<string> {
  const ports = liveServices(tx).flatMap(({ id, spec }) =>
    spec.endpoint.ports.filter((port) => id !== serviceId || !isIngressPort(port)),
  );
  return new Set(ports.map(printPort));
}

function isSame(a: readonly PortConfig[], b: readonly PortConfig[]): boolean {
  return (
    a.length === b.length &&
    a.every(({ behindFirewall, protocol, publishedPort, targetPort }, index) => {
      const other = b[index];
      if (other?.behindFirewall !== behindFirewall) return false;
      return other?.protocol === protocol && other.publishedPort === publishedPort && other.targetPort === targetPort;
    })
  );
}
