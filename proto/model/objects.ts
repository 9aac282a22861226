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

type Whole<T, K extends keyof T> = Omit<T, K> & { readonly [P in K]: NonNullable<T[P]> };

export type WholeTaskSpec = Whole<TaskSpec, "container" | "limits" | "reservations" | "restart" | "placement">;
export type WholeServiceSpec = Omit<
  Whole<ServiceSpec, "endpoint" | "mode" | "update" | "rollback" | "onDisconnect">,
  "task"
> & { readonly task: WholeTaskSpec };
export type WholeService = Omit<Whole<Service, "meta">, "spec" | "previousSpec" | "workingSpec"> & {
  readonly spec: WholeServiceSpec;
  readonly previousSpec: WholeServiceSpec | undefined;
  readonly workingSpec: WholeServiceSpec | undefined;
};
export type WholeTask = Omit<Whole<Task, "meta" | "status">, "spec"> & { readonly spec: WholeTaskSpec };
export type WholeRevision = Omit<Whole<Revision, "meta">, "spec"> & { readonly spec: WholeServiceSpec };
export type WholeNode = Whole<Node, "meta" | "spec" | "description" | "status">;
export type WholeNetwork = Whole<Network, "meta" | "spec">;
export type WholeRedisSetting = Whole<RedisSetting, "meta">;
export type WholeRegistryCredential = Whole<RegistryCredential, "meta" | "spec">;
export type WholeFile = Whole<StoredFile, "meta" | "spec">;
export type WholeFileVersion = Whole<FileVersion, "meta">;
export type WholeAttachment = Whole<Attachment, "meta">;
export type WholeVolumeCopy = Whole<VolumeCopy, "meta">;
export type WholeCluster = Whole<Cluster, "meta" | "spec" | "rootCa">;

export function wholeTaskSpec(spec: TaskSpec | undefined): WholeTaskSpec {
  return {
    ...(spec ?? TaskSpec.create()),
    container: spec?.container ?? ContainerSpec.create(),
    limits: spec?.limits ?? Resources.create(),
    reservations: spec?.reservations ?? Resources.create(),
    restart: spec?.restart ?? RestartPolicy.create(),
    placement: spec?.placement ?? Placement.create(),
  };
}

export function wholeServiceSpec(spec: ServiceSpec | undefined): WholeServiceSpec {
  return {
    ...(spec ?? ServiceSpec.create()),
    task: wholeTaskSpec(spec?.task),
    mode: spec?.mode ?? { $case: "replicated", value: { replicas: 1 } },
    endpoint: spec?.endpoint ?? EndpointSpec.create(),
    update: spec?.update ?? UpdateConfig.create(),
    rollback: spec?.rollback ?? UpdateConfig.create(),
    onDisconnect: spec?.onDisconnect ?? DisconnectPolicy.create(),
  };
}

export function wholeService(service: Service): WholeService {
  return {
    ...service,
    meta: service.meta ?? Meta.create(),
    spec: wholeServiceSpec(service.spec),
    previousSpec: service.previousSpec === undefined ? undefined : wholeServiceSpec(service.previousSpec),
    workingSpec: service.workingSpec === undefined ? undefined : wholeServiceSpec(service.workingSpec),
  };
}

export function wholeRevision(revision: Revision): WholeRevision {
  return { ...revision, meta: revision.meta ?? Meta.create(), spec: wholeServiceSpec(revision.spec) };
}

export function wholeTask(task: Task): WholeTask {
  return {
    ...task,
    meta: task.meta ?? Meta.create(),
    spec: wholeTaskSpec(task.spec),
    status: task.status ?? TaskStatus.create(),
  };
}

export function wholeNode(node: Node): WholeNode {
  return {
    ...node,
    meta: node.meta ?? Meta.create(),
    spec: node.spec ?? NodeSpec.create(),
    description: node.description ?? NodeDescription.create(),
    status: node.status ?? NodeStatus.create(),
  };
}

export function wholeAttachment(attachment: Attachment): WholeAttachment {
  return { ...attachment, meta: attachment.meta ?? Meta.create() };
}

export function wholeNetwork(network: Network): WholeNetwork {
  return { ...network, meta: network.meta ?? Meta.create(), spec: network.spec ?? NetworkSpec.create() };
}

export function wholeRedisSetting(setting: RedisSetting): WholeRedisSetting {
  return { ...setting, meta: setting.meta ?? Meta.create() };
}

export function wholeRegistryCredential(credential: RegistryCredential): WholeRegistryCredential {
  return { ...credential, meta: credential.meta ?? Meta.create(), spec: credential.spec ?? RegistryLogin.create() };
}

export function wholeFile(file: StoredFile = StoredFile.create()): WholeFile {
  return { ...file, meta: file.meta ?? Meta.create(), spec: file.spec ?? FileSpec.create() };
}

/** Copies the bytes, because decoded ones are a view of the message and would keep a whole snapshot in memory. */
export function wholeFileVersion(version: FileVersion): WholeFileVersion {
  return { ...version, meta: version.meta ?? Meta.create(), data: new Uint8Array(version.data) };
}

export function wholeCluster(cluster: Cluster): WholeCluster {
  return {
    ...cluster,
    meta: cluster.meta ?? Meta.create(),
    spec: cluster.spec ?? ClusterSpec.create(),
    rootCa: cluster.rootCa ?? RootCa.create(),
  };
}
