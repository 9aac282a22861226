// Compares a task with its service's current version, ignoring placement. The orchestrator replaces a task that
// differs, and the allocator gives a matching one the service's current published ports.

import { equalValues } from "../../base/equal.ts";
import type { Mount, PortConfig } from "../../gen/specs.ts";
import type { NormalizedService, NormalizedTask, NormalizedTaskSpec } from "../objects.ts";
import { pulledAnother } from "../image/first-pull.ts";
import { obeysFirewall } from "../network/firewall.ts";
import { isIngressPort } from "../network/port.ts";
import { hasRouteTargets } from "../routes/targets.ts";
import { clusterAttachments } from "./networks.ts";
import { TaskState } from "./state.ts";
import { declaredMounts, isKeptVolume } from "../volume/anonymous.ts";
import { boundFileVersion, isBoundFile } from "../volume/bound-file.ts";
import { MAX_SIZE_OPTION, failsOver, growsAutomatically } from "../volume/sized.ts";

/** Whether the task can match the service's spec without being replaced. */
export function isCurrentVersion(task: NormalizedTask, service: NormalizedService): boolean {
  if (!canHavePorts(task, service) || !hasRouteTargets(task, service.spec) || pulledAnother(task, service))
    return false;
  if (task.specVersion === service.specVersion) return true;
  return sameButPlacement(task.spec, service.spec.task);
}

/**
 * Host ports are fixed at allocation. Ingress ports only require an attachment to the ingress network. A new task has
 * no ports yet, unless it was created from an earlier version.
 */
function canHavePorts(task: NormalizedTask, service: NormalizedService): boolean {
  if (task.status.state === TaskState.NEW && task.ports.length === 0) return true;
  const { ports } = service.spec.endpoint;
  if (ports.some(isIngressPort) && !isOnIngress(task)) return false;
  const [own, wanted] = [task.ports.filter(isHostPort), ports.filter(isHostPort)];
  if (!equalValues(own.map(withoutFirewall), wanted.map(withoutFirewall))) return false;
  // A task does not say whether it is behind the firewall until the state is migrated.
  return wanted.every((port, at) => own[at]?.behindFirewall !== !obeysFirewall(port, service.spec.endpoint));
}

export function withoutFirewall(port: PortConfig): PortConfig {
  return { ...port, keptOpen: undefined, behindFirewall: undefined };
}

/** The ingress network is the only one that a task can be on without its spec naming it. */
function isOnIngress({ networks, ports, spec }: NormalizedTask): boolean {
  return ports.some(isIngressPort) || networks.length > clusterAttachments(spec).length;
}

function isHostPort(port: PortConfig): boolean {
  return !isIngressPort(port);
}

export function sameButPlacement(a: NormalizedTaskSpec, b: NormalizedTaskSpec): boolean {
  return a === b || (equalValues(comparable(a, b), comparable(b, a)) && !needsRenaming(a, b));
}

/** A task without a stored container name is replaced for it only if services on its node may look for that name. */
function needsRenaming(...specs: readonly NormalizedTaskSpec[]): boolean {
  const names = new Set(specs.map(({ discovery }) => discovery?.containerName));
  return names.size > 1 && (!names.has(undefined) || specs.some(({ placement }) => placement.beside !== undefined));
}

/** Leaves out the settings that do not affect a running task, which are no reason to replace it. */
function comparable(spec: NormalizedTaskSpec, other: NormalizedTaskSpec): object {
  const networks = spec.networks.map((attachment) => ({ ...attachment, driverOptions: undefined }));
  const mounts = declaredMounts(spec.container.mounts).map((mount) => ({
    ...mount,
    volumeOptions: comparableOptions(mount, other),
    volumeShared: undefined,
    volumeSingleCopy: undefined,
    volumePerNode: undefined,
    sharedStorage: undefined,
    volumeStaysPlain: undefined,
    volumeSeed: boundFileVersion(mount),
    volumeCreateSubpath: undefined,
    keptPaths: undefined,
    filesChange: isBoundFile(mount) ? undefined : mount.filesChange,
  }));
  // The owner of a secret's source file differs between the checkouts that deploy a stack.
  const secrets = spec.container.secrets.map((each) => ({
    ...each,
    access: each.access && { ...each.access, sourceUid: 0, sourceGid: 0 },
  }));
  // Such a task has the digest that its service pulled first, or was the one to pull it.
  const imageDigest = spec.container.pinsLater === true ? undefined : spec.container.imageDigest;
  return {
    ...spec,
    container: { ...spec.container, mounts, secrets, imageDigest, pinsLater: undefined },
    // A container enters a volume's fence only when it is created.
    keptOptions: spec.container.mounts.filter(isKeptVolume).find(failsOver)?.volumeOptions,
    networks,
    discovery: spec.discovery?.links,
    limits: spec.limits.inheritsPids === true ? { ...spec.limits, pids: 0, inheritsPids: undefined } : spec.limits,
    placement: spec.placement.follows,
  };
}

/** A volume changes between an automatic and a stated size while it is mounted. */
function comparableOptions(mount: Mount, other: NormalizedTaskSpec): object {
  const { size, [MAX_SIZE_OPTION]: _, ...rest } = mount.volumeOptions;
  if (size === undefined) return mount.volumeOptions;
  const both = [mount, ...other.container.mounts.filter(({ target }) => target === mount.target)];
  return both.some(growsAutomatically) ? { ...rest, size: "" } : mount.volumeOptions;
}
