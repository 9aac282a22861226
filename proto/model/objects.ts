// Normalized forms of the stored objects. Protobuf allows any sub-message to be absent. Each object is normalized once,
// where it enters (RPC, log, snapshot), by filling in empty sub-messages, so other code never checks for them.

import {
  type Attachment,
  Cluster,
  type FileVersion,
  Meta,
  Network,
  Node,
  NodeDescription,
  NodeStatus,
  RegistryCredential,
  Revision,
  RootCa,
  Service,
  StoredFile,
  Task,
  TaskStatus,
} from "../gen/objects.ts";
import type { RedisSetting } from "../gen/redis.ts";
import {
  ClusterSpec,
  ContainerSpec,
  DisconnectPolicy,
  EndpointSpec,
  FileSpec,
  NetworkSpec,
  NodeSpec,
  Placement,
  RegistryLogin,
  Resources,
  RestartPolicy,
  ServiceSpec,
  TaskSpec,
  UpdateConfig,
} from "../gen/specs.ts";
import type { VolumeCopy } from "../gen/volumes.ts";

type Normalized<T, K extends keyof T> = Omit<T, K> & { readonly [P in K]: NonNullable<T[P]> };

export type NormalizedTaskSpec = Normalized<
  TaskSpec,
  "container" | "limits" | "reservations" | "restart" | "placement"
>;
export type NormalizedServiceSpec = Omit<
  Normalized<ServiceSpec, "endpoint" | "mode" | "update" | "rollback" | "onDisconnect">,
  "task"
> & { readonly task: NormalizedTaskSpec };
export type NormalizedService = Omit<Normalized<Service, "meta">, "spec" | "previousSpec" | "workingSpec"> & {
  readonly spec: NormalizedServiceSpec;
  readonly previousSpec: NormalizedServiceSpec | undefined;
  readonly workingSpec: NormalizedServiceSpec | undefined;
};
export type NormalizedTask = Omit<Normalized<Task, "meta" | "status">, "spec"> & { readonly spec: NormalizedTaskSpec };
export type NormalizedRevision = Omit<Normalized<Revision, "meta">, "spec"> & { readonly spec: NormalizedServiceSpec };
export type NormalizedNode = Normalized<Node, "meta" | "spec" | "description" | "status">;
export type NormalizedNetwork = Normalized<Network, "meta" | "spec">;
export type NormalizedRedisSetting = Normalized<RedisSetting, "meta">;
export type NormalizedRegistryCredential = Normalized<RegistryCredential, "meta" | "spec">;
export type NormalizedFile = Normalized<StoredFile, "meta" | "spec">;
export type NormalizedFileVersion = Normalized<FileVersion, "meta">;
export type NormalizedAttachment = Normalized<Attachment, "meta">;
export type NormalizedVolumeCopy = Normalized<VolumeCopy, "meta">;
export type NormalizedCluster = Normalized<Cluster, "meta" | "spec" | "rootCa">;

export function normalizeTaskSpec(spec: TaskSpec | undefined): NormalizedTaskSpec {
  return {
    ...(spec ?? TaskSpec.create()),
    container: spec?.container ?? ContainerSpec.create(),
    limits: spec?.limits ?? Resources.create(),
    reservations: spec?.reservations ?? Resources.create(),
    restart: spec?.restart ?? RestartPolicy.create(),
    placement: spec?.placement ?? Placement.create(),
  };
}

export function normalizeServiceSpec(spec: ServiceSpec | undefined): NormalizedServiceSpec {
  return {
    ...(spec ?? ServiceSpec.create()),
    task: normalizeTaskSpec(spec?.task),
    mode: spec?.mode ?? { $case: "replicated", value: { replicas: 1 } },
    endpoint: spec?.endpoint ?? EndpointSpec.create(),
    update: spec?.update ?? UpdateConfig.create(),
    rollback: spec?.rollback ?? UpdateConfig.create(),
    onDisconnect: spec?.onDisconnect ?? DisconnectPolicy.create(),
  };
}

export function normalizeService(service: Service): NormalizedService {
  return {
    ...service,
    meta: service.meta ?? Meta.create(),
    spec: normalizeServiceSpec(service.spec),
    previousSpec: service.previousSpec === undefined ? undefined : normalizeServiceSpec(service.previousSpec),
    workingSpec: service.workingSpec === undefined ? undefined : normalizeServiceSpec(service.workingSpec),
  };
}

export function normalizeRevision(revision: Revision): NormalizedRevision {
  return { ...revision, meta: revision.meta ?? Meta.create(), spec: normalizeServiceSpec(revision.spec) };
}

export function normalizeTask(task: Task): NormalizedTask {
  return {
    ...task,
    meta: task.meta ?? Meta.create(),
    spec: normalizeTaskSpec(task.spec),
    status: task.status ?? TaskStatus.create(),
  };
}

export function normalizeNode(node: Node): NormalizedNode {
  return {
    ...node,
    meta: node.meta ?? Meta.create(),
    spec: node.spec ?? NodeSpec.create(),
    description: node.description ?? NodeDescription.create(),
    status: node.status ?? NodeStatus.create(),
  };
}

export function normalizeAttachment(attachment: Attachment): NormalizedAttachment {
  return { ...attachment, meta: attachment.meta ?? Meta.create() };
}

export function normalizeNetwork(network: Network): NormalizedNetwork {
  return { ...network, meta: network.meta ?? Meta.create(), spec: network.spec ?? NetworkSpec.create() };
}

export function normalizeRedisSetting(setting: RedisSetting): NormalizedRedisSetting {
  return { ...setting, meta: setting.meta ?? Meta.create() };
}

export function normalizeRegistryCredential(credential: RegistryCredential): NormalizedRegistryCredential {
  return { ...credential, meta: credential.meta ?? Meta.create(), spec: credential.spec ?? RegistryLogin.create() };
}

export function normalizeFile(file: StoredFile = StoredFile.create()): NormalizedFile {
  return { ...file, meta: file.meta ?? Meta.create(), spec: file.spec ?? FileSpec.create() };
}

/** Copies the bytes, because decoded ones are a view of the message and would keep a whole snapshot in memory. */
export function normalizeFileVersion(version: FileVersion): NormalizedFileVersion {
  return { ...version, meta: version.meta ?? Meta.create(), data: new Uint8Array(version.data) };
}

export function normalizeCluster(cluster: Cluster): NormalizedCluster {
  return {
    ...cluster,
    meta: cluster.meta ?? Meta.create(),
    spec: cluster.spec ?? ClusterSpec.create(),
    rootCa: cluster.rootCa ?? RootCa.create(),
  };
}
