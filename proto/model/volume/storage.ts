// Classifies a service's mounts by the kind of data they hold. Managers use this to place tasks, order updates and
// warn. It reads only specs: the nodes' actual volumes are in the managers' store.

import { isSwarmError } from "../../base/errors.ts";
import { type Mount, Mount_Type, VolumePolicy } from "../../gen/specs.ts";
import { cleanPath } from "../../base/path.ts";
import type { NormalizedCluster, NormalizedServiceSpec, NormalizedTask } from "../objects.ts";
import { isGlobal } from "../service/mode.ts";
import { peakReplicas } from "../service/autoscale.ts";
import { type TemplateContext, renderTemplate, isTemplate, isWithin, templateFieldsOf } from "../task/template.ts";
import { isPlugin } from "./drivers.ts";
import { hasLocalDevice, isFileServerType, isHostPath, localDeviceOf } from "./host-path.ts";
import { failoverGroupOf, failsOver } from "./sized.ts";

/**
 * - local: a named volume in a directory of the node.
 * - host: a bind mount, or a volume on a local `device`. It is local, unless the node finds it on a file server.
 * - shared: a volume on a file server or a plugin, or a mount with the option shared-storage.
 * - none: nothing that outlives the task, or a part of the node's system.
 */
export type StorageKind = "local" | "host" | "shared" | "none";

/** A name such as web-socket may be a directory with data, so nodes report the sockets that lack this extension. */
const NOT_DATA = /\.sock(et)?$|^\/(dev\/log|etc\/localtime|etc\/timezone)$/;
const SYSTEM_TREES =
  /^\/(dev|proc|sys|(var\/)?run(?!\/media)|(usr\/)?lib\/modules|usr\/share\/zoneinfo|var\/lib\/docker\/containers)(\/|$)/;
const SYSTEM_FILES =
  /^\/(etc\/(group|hostname|hosts|machine-id|os-release|passwd|resolv\.conf)|tmp|var\/log|var\/lib\/docker(\/volumes)?)?$/;
const CERTIFICATES =
  /^\/(etc\/(ssl\/(certs|cert\.pem)|pki\/(ca-trust|tls\/certs))|(etc|usr(\/local)?\/share)\/ca-certificates)(\/|$)/;

export function storageKindOf(mount: Mount): StorageKind {
  const { sharedStorage, source, type, volumeDriver, volumeOptions } = mount;
  const unlessDeclared = (kind: StorageKind): StorageKind => (sharedStorage === true ? "shared" : kind);
  if (type === Mount_Type.TMPFS || type === Mount_Type.IMAGE) return "none";
  if (type === Mount_Type.BIND) return isSystemPath(source) || isPerTask(source) ? "none" : unlessDeclared("host");
  if (isPlugin(volumeDriver)) return source === "" || isPerTask(source) ? "none" : "shared";
  if (volumeOptions["device"] === undefined)
    return source === "" || isPerTask(source) ? "none" : unlessDeclared("local");
  const { device = "" } = volumeOptions;
  if (!hasLocalDevice(volumeOptions)) return volumeOptions["type"] === "tmpfs" ? "none" : "shared";
  const isBind = /(^|,)r?bind(,|$)/.test(volumeOptions["o"] ?? "");
  return (isBind && isSystemPath(device)) || isPerTask(device) ? "none" : unlessDeclared("host");
}

/** Whether each node has its own data there, as far as the spec tells. */
export function isOnNode(mount: Mount): boolean {
  const kind = storageKindOf(mount);
  return kind === "local" || kind === "host";
}

/** Whether the mount has data at a host path or on a local device, even if that is declared shared. */
export function isOnHostPath(mount: Mount): boolean {
  return storageKindOf({ ...mount, sharedStorage: undefined }) === "host";
}

/** Whether a host path belongs to the node's system, so that each node rightly has its own. */
export function isSystemPath(path: string): boolean {
  const clean = isHostPath(path) ? cleanPath(path) : path;
  return [NOT_DATA, SYSTEM_TREES, SYSTEM_FILES, CERTIFICATES].some((pattern) => pattern.test(clean));
}

/** What the records of the mount's data are named after: a host path, or else the volume. It may be a template. */
export function dataSourceOf(mount: Mount): string {
  if (storageKindOf(mount) !== "host") return mount.source;
  const path = localDeviceOf(mount.volumeOptions) ?? mount.source;
  if (!isHostPath(path)) return path;
  // Slots that each have a volume on the same device are on different nodes, and one path has only one home.
  return isPerSlot(mount) && !isPerSlot({ ...mount, source: path }) ? mount.source : cleanPath(path);
}

/** The name of the records of the mount's data. It stays a template as in `mountSourceForSlot`. */
export function dataNameOf(mount: Mount, slot: SlotOfService): string {
  const name = mountSourceForSlot({ ...mount, source: dataSourceOf(mount) }, slot);
  return isHostPath(name) ? cleanPath(name) : name;
}

/** The writable mounts that hold data. */
export function dataMountsOf(mounts: readonly Mount[]): readonly Mount[] {
  return mounts.filter((mount) => !mount.readOnly && storageKindOf(mount) !== "none");
}

/** A file server, a plugin or the option shared-storage: every node is expected to see the same files. */
export function isOnFileServer({ sharedStorage, type, volumeDriver, volumeOptions }: Mount): boolean {
  if (sharedStorage === true) return true;
  return type === Mount_Type.VOLUME && (isPlugin(volumeDriver) || isFileServerType(volumeOptions["type"] ?? ""));
}

export function isPerSlot({ source }: Mount): boolean {
  return templateFieldsOf(source).some((field) => isWithin("Task.Slot", field));
}

/** Whether the source name differs per node. */
export function isPerNode({ source }: Mount): boolean {
  return templateFieldsOf(source).some((field) => isWithin(field, "Node"));
}

/** Only these exact fields count, because such a mount is assumed to hold no data. */
function isPerTask(source: string): boolean {
  return templateFieldsOf(source).some((field) => field === "Task.ID" || field === "Task.Name");
}

/** Includes a service scaled to 0, which is usually scaled back to 1, but not one that can autoscale above 1. */
export function isSingleReplica(spec: NormalizedServiceSpec): boolean {
  return (peakReplicas(spec) ?? Infinity) <= 1;
}

/**
 * The service's own mount of the same data, or else `mount`. Declaring how data is shared replaces no task, so a task's
 * mount may lack what its service declares.
 */
export function declaredMount({ task }: Pick<NormalizedServiceSpec, "task">, mount: Mount): Mount {
  const isSame = ({ source, target, type }: Mount): boolean =>
    type === mount.type && source === mount.source && target === mount.target;
  return task.container.mounts.find(isSame) ?? mount;
}

/** Whether all of the service's tasks use the volume's one home. A service's own policy `empty` overrides that. */
export function isSingleCopy(spec: NormalizedServiceSpec, mount: Mount): boolean {
  const declared = declaredMount(spec, mount);
  if (declared.volumeSingleCopy !== true && !impliesSingleCopy(spec, declared)) return false;
  if (spec.onVolumeUnavailable === VolumePolicy.EMPTY) return false;
  return !isGlobal(spec) && isOnNode(declaredMount(spec, mount));
}

/** Only a volume's home can fail over, so replicas that share a volume with automatic failover all use that copy. */
export function impliesSingleCopy(spec: NormalizedServiceSpec, mount: Mount): boolean {
  if (!failsOver(mount) || (mount.readOnly && failoverGroupOf(mount) === undefined)) return false;
  const isReplicated = spec.mode.$case === "replicated" && !isSingleReplica(spec);
  return isReplicated && mount.volumePerNode !== true && !isPerSlot(mount) && !isPerNode(mount);
}

export function hasSingleCopy(spec: NormalizedServiceSpec): boolean {
  return spec.task.container.mounts.some((mount) => isSingleCopy(spec, mount));
}

/**
 * The writable mounts that only one task at a time may use: all of them for a single-replica or global service, the
 * per-slot ones for other replicated services, and none for jobs. `mounts` may be a task's, which can be older than the
 * service's.
 */
export function exclusiveMounts(
  spec: NormalizedServiceSpec,
  mounts: readonly Mount[] = spec.task.container.mounts,
): readonly Mount[] {
  if (mounts.length === 0 || (spec.mode.$case !== "replicated" && spec.mode.$case !== "global")) return [];
  const isAlone = isSingleReplica(spec) || isGlobal(spec);
  return dataMountsOf(mounts).filter((mount) => isAlone || isPerSlot(mount));
}

export function hasExclusiveData(spec: NormalizedServiceSpec): boolean {
  return exclusiveMounts(spec).length > 0;
}

/**
 * Whether rebalancing skips the service, because a move would interrupt its only writer or separate a reader from a
 * local volume.
 */
export function staysWithData(spec: NormalizedServiceSpec): boolean {
  const isBound = (mount: Mount): boolean =>
    storageKindOf(mount) === "local" && (isSingleReplica(spec) || isPerSlot(mount));
  return hasExclusiveData(spec) || hasSingleCopy(spec) || spec.task.container.mounts.some(isBound);
}

export interface SlotOfService {
  readonly serviceId: string;
  readonly serviceName: string;
  readonly serviceLabels: Readonly<Record<string, string>>;
  readonly slot: number;
}

/**
 * Renders the mount's source for a service and slot. It stays a template if it depends on the node or task, or fails to
 * render.
 */
export function mountSourceForSlot(
  mount: Mount,
  { serviceId, serviceLabels, serviceName, slot }: SlotOfService,
): string {
  const { source } = mount;
  if (!isTemplate(source) || isPerNode(mount) || isPerTask(source)) return source;
  const info: TemplateContext = {
    Service: { ID: serviceId, Name: serviceName, Labels: serviceLabels },
    Node: { ID: "", Hostname: "", Platform: { OS: "", Architecture: "" } },
    Task: { ID: "", Name: "", Slot: String(slot) },
  };
  try {
    return renderTemplate(source, info);
  } catch (error) {
    // The node rejects such a task and reports the reason.
    if (isSwarmError(error, "InvalidArgument")) return source;
    throw error;
  }
}

/** The names of all volumes that the task mounts, including those that do not affect its placement. */
export function mountedBy(task: SlotOfService & Pick<NormalizedTask, "spec">): readonly string[] {
  return task.spec.container.mounts
    .filter(({ source, type }) => type === Mount_Type.VOLUME && source !== "")
    .map((mount) => mountSourceForSlot(mount, task));
}

export function mountsAny(task: SlotOfService & Pick<NormalizedTask, "spec">, volumes: readonly string[]): boolean {
  return mountedBy(task).some((name) => volumes.includes(name));
}

/** The values of `--on-volume-unavailable`. */
export type VolumePolicyName = "wait" | "empty";

/** The service's setting if it has one, otherwise the cluster's. */
export function volumePolicyOf(
  cluster: Pick<NormalizedCluster, "spec"> | undefined,
  spec?: Pick<NormalizedServiceSpec, "onVolumeUnavailable">,
): VolumePolicyName {
  const own = spec?.onVolumeUnavailable ?? VolumePolicy.DEFAULT;
  const policy = own === VolumePolicy.DEFAULT ? cluster?.spec.onVolumeUnavailable : own;
  return policy === VolumePolicy.WAIT ? "wait" : "empty";
}

/** Whether the copy is known to lack the stack label that a deployer's mount requires. */
export function rejectsMount({ stack }: { readonly stack?: string | undefined }, { volumeStack }: Mount): boolean {
  return volumeStack !== undefined && stack !== undefined && stack !== volumeStack;
}
