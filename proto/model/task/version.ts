// Compares a task with its service's current version, ignoring placement. The orchestrator replaces a task that
// differs, and the allocator gives a matching one the service's current published ports.

import { equalValues } from "../../base/equal.ts";
import type { PortConfig } from "../../gen/specs.ts";
import type { NormalizedService, NormalizedTask, NormalizedTaskSpec } from "../objects.ts";
import { isIngressPort } from "../network/port.ts";
import { hasRouteTargets } from "../routes/targets.ts";
import { clusterAttachments } from "./networks.ts";
import { STACK_LABEL } from "../service/stack.ts";
import { isRollback } from "../service/update-plan.ts";
import { COLLECTOR_DRIVERS } from "./log-driver.ts";
import { TaskState } from "./state.ts";
import { declaredMounts } from "../volume/anonymous.ts";

/** Whether the task can match the service's spec without being replaced. */
export function isCurrentVersion(task: NormalizedTask, service: NormalizedService): boolean {
  if (!canHavePorts(task, service) || !hasRouteTargets(task, service.spec)) return false;
  if (task.specVersion === service.specVersion) return true;
  const spec = service.spec.task;
  if (!keepsOlderLog(task, service)) return sameButPlacement(task.spec, spec);
  return sameButPlacement(withoutLogConfig(task.spec), withoutLogConfig(spec));
}

function withoutLogConfig(spec: NormalizedTaskSpec): NormalizedTaskSpec {
  return { ...spec, container: { ...spec.container, logConfig: undefined } };
}

/**
 * Older releases dropped the settings that are now in `logConfig`, so gaining them is no reason to replace their tasks:
 * an unchanged redeploy would. A later change of the settings is deliberate, and so, outside a stack, is a driver that
 * sends logs elsewhere. Tasks count as older until the cluster needs level 3, because nothing on them tells otherwise.
 */
export function keepsOlderLog(task: NormalizedTask, service: NormalizedService): boolean {
  const { container } = service.spec.task;
  if (task.defaultLog !== undefined || container.logConfig === undefined) return false;
  const before = isRollback(service.updateStatus) ? undefined : service.previousSpec?.task.container.logConfig;
  if (before !== undefined && !equalValues(before, container.logConfig)) return false;
  return STACK_LABEL in container.labels || !COLLECTOR_DRIVERS.includes(container.logConfig.driver);
}

/**
 * Host ports are fixed at allocation. Ingress ports only require an attachment to the ingress network. A new task has
 * no ports yet, unless it was created from an earlier version.
 */
function canHavePorts(task: NormalizedTask, service: NormalizedService): boolean {
  if (task.status.state === TaskState.NEW && task.ports.length === 0) return true;
  const { ports } = service.spec.endpoint;
  if (ports.some(isIngressPort) && !isOnIngress(task)) return false;
  return equalValues(task.ports.filter(isHostPort), ports.filter(isHostPort));
}

/** The ingress network is the only one that a task can be on without its spec naming it. */
function isOnIngress({ networks, ports, spec }: NormalizedTask): boolean {
  return ports.some(isIngressPort) || networks.length > clusterAttachments(spec).length;
}

function isHostPort(port: PortConfig): boolean {
  return !isIngressPort(port);
}

export function sameButPlacement(a: NormalizedTaskSpec, b: NormalizedTaskSpec): boolean {
  return a === b || equalValues(comparable(a), comparable(b));
}

/** Leaves out the settings that do not affect a running task, which are no reason to replace it. */
function comparable(spec: NormalizedTaskSpec): object {
  const networks = spec.networks.map((attachment) => ({ ...attachment, driverOptions: undefined }));
  const mounts = declaredMounts(spec.container.mounts).map((mount) => ({
    ...mount,
    volumeShared: undefined,
    volumeSingleCopy: undefined,
    volumePerNode: undefined,
    volumeStaysPlain: undefined,
    volumeSeed: undefined,
    volumeCreateSubpath: undefined,
  }));
  return { ...spec, container: { ...spec.container, mounts }, networks, placement: spec.placement.follows };
}
