// The resource limits (CPU, memory, PIDs), cgroup parent and sysctls of a container's runtime spec.

import { posix } from "node:path";
import { type SpecResources, defaultPidsLimit } from "../../../native/index.ts";
import { invalid } from "../../../proto/base/errors.ts";
import { isNetworkSysctl } from "../../../proto/model/task/sysctl.ts";
import type { ContainerRequest } from "../request.ts";

/** Also the kernel's default. */
export const PERIOD_US = 100_000;
/** The kernel's minimum quota. */
const QUOTA_US_MIN = 1_000;

type Limited = Pick<ContainerRequest, "limits" | "options">;

/** A limit of 0 means unlimited. As in Docker, a memory limit allows the same amount of swap by default. */
export function specResources(requested: Limited): SpecResources {
  const cpu = specCpu(requested);
  const memory = specMemory(requested);
  return {
    ...(Object.keys(cpu).length > 0 ? { cpu } : {}),
    ...(Object.keys(memory).length > 0 ? { memory } : {}),
    ...(requested.limits.pids > 0 ? { pids: { limit: requested.limits.pids } } : {}),
  };
}

/** The resources to apply to a running container: the new limits, and -1 (unlimited) for those that were removed. */
export function changedResources({
  after,
  before,
}: {
  readonly before: Limited;
  readonly after: Limited;
}): SpecResources {
  const had = specResources(before);
  const has = specResources(after);
  return {
    ...has,
    ...(had.cpu?.quota === undefined ? {} : { cpu: { quota: -1, ...has.cpu } }),
    ...(had.memory === undefined ? {} : { memory: { limit: -1, swap: -1, reservation: -1, ...has.memory } }),
    ...(had.pids === undefined ? {} : { pids: { limit: -1, ...has.pids } }),
  };
}

/** A container that sets no process limit gets the node's default, and -1 means none. Execs count towards it. */
export function withDefaultPids(resources: SpecResources, { pids }: Limited["limits"]): SpecResources {
  const limit = pids > 0 ? 0 : defaultPidsLimit();
  return limit === 0 ? resources : { ...resources, pids: { limit: pids < 0 ? -1 : limit } };
}

function specCpu({ limits, options }: Limited): NonNullable<SpecResources["cpu"]> {
  const quota = Math.max(QUOTA_US_MIN, Math.floor((limits.nanoCpus * PERIOD_US) / 1_000_000_000));
  return {
    ...(options.cpuShares > 0 ? { shares: options.cpuShares } : {}),
    ...(options.cpuPeriodUs > 0 ? { period: options.cpuPeriodUs } : {}),
    ...(options.cpuQuotaUs > 0 ? { quota: options.cpuQuotaUs } : {}),
    ...(limits.nanoCpus > 0 ? { quota, period: PERIOD_US } : {}),
    ...(options.cpus === "" ? {} : { cpus: options.cpus }),
    ...(options.memoryNodes === "" ? {} : { mems: options.memoryNodes }),
  };
}

function specMemory({ limits, options }: Limited): NonNullable<SpecResources["memory"]> {
  const { memoryBytes, memorySwapBytes, memorySwappiness } = limits;
  return {
    ...(memoryBytes > 0 ? { limit: memoryBytes, swap: memorySwapBytes ?? 2 * memoryBytes } : {}),
    ...(memorySwappiness === undefined ? {} : { swappiness: memorySwappiness }),
    ...(options.memoryReservationBytes > 0 ? { reservation: options.memoryReservationBytes } : {}),
    ...(options.oomKillDisable ? { disableOOMKiller: true } : {}),
  };
}

/** The parent cgroup: `usual` by default, a path, or a slice nested as in systemd ("a-b.slice" is inside "a.slice"). */
export function cgroupParentOf({ cgroupParent }: Limited["options"], usual: string): string {
  if (cgroupParent === "") return usual;
  const words = /^([^/]+)\.slice$/.exec(cgroupParent)?.[1]?.split("-");
  const slices = words?.map((_, index) => `${words.slice(0, index + 1).join("-")}.slice`);
  return posix.resolve("/", ...(slices ?? [cgroupParent]));
}

/** Namespaced sysctls. Any other would affect the whole host. */
const NAMESPACED =
  /^(?:net\..+|fs\.mqueue\..+|kernel\.(?:shmall|shmmax|shmmni|shm_rmid_forced|msgmax|msgmnb|msgmni|sem|domainname))$/;

/** Docker's defaults: in a container's own network namespace, ping and ports below 1024 need no privileges. */
const DEFAULT_SYSCTLS: Readonly<Record<string, string>> = {
  "net.ipv4.ip_unprivileged_port_start": "0",
  "net.ipv4.ping_group_range": "0 2147483647",
};

/**
 * On the host network, all `net.*` sysctls are skipped because they would affect the host. Managers reject them, but
 * services created before that check keep running without them.
 */
export function specSysctls(
  { joins, options, spec: { sysctls: requested } }: ContainerRequest,
  { onHostNetwork }: { readonly onHostNetwork: boolean },
): Readonly<Record<string, string>> {
  for (const name of Object.keys(requested)) {
    if (name.includes("..") || !NAMESPACED.test(name.replaceAll("/", ".")))
      throw invalid(
        `sysctl ${JSON.stringify(name)} is not namespaced and would affect the host; only net.*, fs.mqueue.*, kernel.shm*, kernel.msg* and kernel.sem can be set`,
      );
    const namespace = name.endsWith("domainname") ? "uts" : "ipc";
    if (!isNetworkSysctl(name) && options[namespace] === "host")
      throw invalid(
        `sysctl ${JSON.stringify(name)} would affect the host with --${namespace} host; remove one of the two`,
      );
  }
  if (!onHostNetwork) return joins?.network === undefined ? { ...DEFAULT_SYSCTLS, ...requested } : requested;
  return Object.fromEntries(Object.entries(requested).filter(([name]) => !isNetworkSysctl(name)));
}
