// What a container may use of the machine: processors, memory, processes, and the kernel settings it may make.

import { posix } from "node:path";
import type { SpecResources } from "../../native/index.ts";
import { SwarmError } from "../../proto/base/errors.ts";
import { isNetworkSysctl } from "../../proto/model/sysctl.ts";
import type { ContainerRequest } from "./request.ts";

/** The kernel's own, too. */
export const PERIOD_US = 100_000;
/** The kernel takes no shorter quota. */
const QUOTA_US_MIN = 1_000;

type Limited = Pick<ContainerRequest, "limits" | "options">;

/** Limits of 0 are none. With a memory limit as much swap again may be used, which is Docker's default. */
export function specResources(asked: Limited): SpecResources {
  const cpu = specCpu(asked);
  const memory = specMemory(asked);
  return {
    ...(Object.keys(cpu).length > 0 ? { cpu } : {}),
    ...(Object.keys(memory).length > 0 ? { memory } : {}),
    ...(asked.limits.pids > 0 ? { pids: { limit: asked.limits.pids } } : {}),
  };
}

/** What to set on a container that runs: the new limits, and "none" for those that it had and is to have no more. */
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

/** Below which group a container runs: the `usual` one, a path, or a slice as systemd nests it ("a-b.slice" lies in "a.slice"). */
export function cgroupParentOf({ cgroupParent }: Limited["options"], usual: string): string {
  if (cgroupParent === "") return usual;
  const words = /^([^/]+)\.slice$/.exec(cgroupParent)?.[1]?.split("-");
  const slices = words?.map((_, index) => `${words.slice(0, index + 1).join("-")}.slice`);
  return posix.resolve("/", ...(slices ?? [cgroupParent]));
}

/** What the kernel keeps per network or IPC namespace; anything else would change the whole machine. */
const NAMESPACED =
  /^(?:net\..+|fs\.mqueue\..+|kernel\.(?:shmall|shmmax|shmmni|shm_rmid_forced|msgmax|msgmnb|msgmni|sem|domainname))$/;

/** Docker's: ports below 1024 and ping need no privilege in a network of the container's own. */
const DEFAULT_SYSCTLS: Readonly<Record<string, string>> = {
  "net.ipv4.ip_unprivileged_port_start": "0",
  "net.ipv4.ping_group_range": "0 2147483647",
};

/**
 * On this machine's own network none of `net.*` is set, neither by default nor because it is asked: it would be the machine's.
 * Managers refuse it; services that were there before they did run on without.
 */
export function specSysctls(
  { joins, options, spec: { sysctls: asked } }: ContainerRequest,
  { onHostNetwork }: { readonly onHostNetwork: boolean },
): Readonly<Record<string, string>> {
  for (const name of Object.keys(asked)) {
    if (name.includes("..") || !NAMESPACED.test(name.replaceAll("/", ".")))
      throw new SwarmError(
        "InvalidArgument",
        `sysctl ${JSON.stringify(name)} is not kept per container and would change the machine; net.*, fs.mqueue.*, kernel.shm*, kernel.msg* and kernel.sem may be set`,
      );
    const namespace = name.endsWith("domainname") ? "uts" : "ipc";
    if (!isNetworkSysctl(name) && options[namespace] === "host")
      throw new SwarmError(
        "InvalidArgument",
        `sysctl ${JSON.stringify(name)} would change the machine with --${namespace} host; leave one of the two out`,
      );
  }
  if (!onHostNetwork) return joins?.network === undefined ? { ...DEFAULT_SYSCTLS, ...asked } : asked;
  return Object.fromEntries(Object.entries(asked).filter(([name]) => !isNetworkSysctl(name)));
}
