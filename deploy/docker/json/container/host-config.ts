// A container's HostConfig, as `inspect` shows it.

import { logConfigOf } from "../../../../proto/model/task/log-driver.ts";
import { type Json, type JsonObject, compact } from "../value.ts";
import type { RequestedConfig } from "./requested.ts";
import { deviceRequestsJson } from "./device-requests.ts";
import { bindingsJson } from "./port-bindings.ts";
import type { CreateRequest } from "./read-create.ts";
import { type UpdatableConfig, RESTART_POLICIES } from "./read-limits.ts";
import { RUNTIME, UNSUPPORTED_LISTS, UNSUPPORTED_NUMBERS } from "./unsupported.ts";

const SHM_BYTES = 64 * 1024 * 1024;

/** Go encodes a nil slice as null. */
export function listOrNull<T extends Json>(list: readonly T[]): readonly T[] | null {
  return list.length === 0 ? null : list;
}

export function hostConfigJson(
  config: CreateRequest["config"],
  requested: RequestedConfig,
): JsonObject & { readonly AutoRemove: boolean } {
  const { container, options } = config;
  return {
    Binds: listOrNull(requested.binds),
    ContainerIDFile: requested.idFile,
    LogConfig: { Type: logConfigOf(container).driver || "json-file", Config: requested.logOptions },
    PortBindings: bindingsJson(config.ports.slice(0, requested.bindings)),
    AutoRemove: config.autoRemove,
    VolumeDriver: requested.volumeDriver,
    VolumesFrom: listOrNull(requested.volumesFrom),
    ConsoleSize: [requested.size?.rows ?? 0, requested.size?.columns ?? 0],
    Dns: container.dnsServers,
    DnsOptions: container.dnsOptions,
    DnsSearch: container.dnsSearch,
    ExtraHosts: requested.extraHosts,
    Links: listOrNull(requested.links),
    PublishAllPorts: requested.publishAll,
    SecurityOpt: listOrNull(requested.securityOptions),
    ...isolationJson(config),
    ...limitsJson(config),
    ...compact({
      Annotations: options.annotations,
      StorageOpt: options.storageOptions,
      Tmpfs: requested.tmpfs,
      Sysctls: container.sysctls,
      Mounts: requested.mounts,
      Init: container.init,
    }),
  };
}

function isolationJson({ container, options }: CreateRequest["config"]): JsonObject {
  return {
    CapAdd: listOrNull(container.capabilityAdd),
    CapDrop: listOrNull(container.capabilityDrop),
    GroupAdd: listOrNull(container.groups),
    Privileged: options.privileged,
    ReadonlyRootfs: container.readOnly,
    CgroupnsMode: options.cgroupNamespace || "private",
    IpcMode: options.ipc || "private",
    PidMode: options.pid,
    UTSMode: options.uts,
    UsernsMode: container.usernsMode,
    Cgroup: "",
    CgroupParent: options.cgroupParent,
    OomScoreAdj: container.oomScoreAdj ?? 0,
    ShmSize: options.shmBytes || SHM_BYTES,
    Runtime: RUNTIME,
    Isolation: "",
    Devices: options.devices.map(({ source, target, access }) => ({
      PathOnHost: source,
      PathInContainer: target,
      CgroupPermissions: access,
    })),
    DeviceCgroupRules: listOrNull(options.deviceRules),
    DeviceRequests: deviceRequestsJson(options.deviceRequests),
    Ulimits: container.ulimits.map(({ name, hard, soft }) => ({ Name: name, Hard: hard, Soft: soft })),
  };
}

function limitsJson({ limits, options, restart }: UpdatableConfig): JsonObject {
  const policy = Object.keys(RESTART_POLICIES).find((name) => RESTART_POLICIES[name] === restart.condition);
  return {
    RestartPolicy: { Name: policy ?? "no", MaximumRetryCount: restart.maxRetries },
    NanoCpus: limits.nanoCpus,
    CpuShares: options.cpuShares,
    CpuPeriod: options.cpuPeriodUs,
    CpuQuota: options.cpuQuotaUs,
    CpusetCpus: options.cpus,
    CpusetMems: options.memoryNodes,
    Memory: limits.memoryBytes,
    MemoryReservation: options.memoryReservationBytes,
    MemorySwap: limits.memorySwapBytes ?? 2 * limits.memoryBytes,
    MemorySwappiness: limits.memorySwappiness ?? null,
    OomKillDisable: options.oomKillDisable,
    // Docker shows -1 as null, which a client that recreates the container would turn into the node's default.
    PidsLimit: limits.pids || null,
    ...Object.fromEntries(UNSUPPORTED_NUMBERS.map((key) => [key, 0])),
    ...Object.fromEntries(UNSUPPORTED_LISTS.map((key) => [key, []])),
  };
}
