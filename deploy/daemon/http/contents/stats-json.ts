// Container stats in Docker's JSON.

import type { ContainerView, StatsSample } from "../../../../agent/index.ts";
import type { ContainerStats } from "../../../docker/json/responses.ts";

/** Docker's stats have more fields than the CLI reads. */
type WithMore<T> = T & Readonly<Record<string, unknown>>;

type Sample = StatsSample | undefined;

/** Only I/O schedulers that Linux has since removed reported these. */
const UNCOUNTED = ["io_queue", "io_service_time", "io_wait_time", "io_merged", "io_time", "sectors"];

/** Without a sample, all values are zero, as for a stopped container. */
export function statsJson(
  { id, name }: ContainerView,
  { before, now }: { readonly now: Sample; readonly before: Sample },
): WithMore<ContainerStats> {
  return {
    name: `/${name}`,
    id,
    os_type: "linux",
    read: timeJson(now),
    preread: timeJson(before),
    pids_stats: now === undefined ? {} : { current: now.pids.current, limit: now.pids.limit || undefined },
    blkio_stats: disksJson(now?.disks ?? []),
    num_procs: 0,
    storage_stats: {},
    cpu_stats: cpuJson(now),
    precpu_stats: cpuJson(before),
    memory_stats: now === undefined ? {} : memoryJson(now),
    networks: now === undefined || now.interfaces.length === 0 ? undefined : networksJson(now),
  };
}

function timeJson(sample: Sample): string {
  return sample === undefined ? "0001-01-01T00:00:00Z" : new Date(sample.atMs).toISOString();
}

function cpuJson(sample: Sample): WithMore<{ readonly cpu_usage: WithMore<ContainerStats["cpu_stats"]["cpu_usage"]> }> {
  const {
    totalNs = 0,
    perCpuNs = [],
    kernelNs = 0,
    userNs = 0,
    periods = 0,
    throttledPeriods = 0,
    throttledNs = 0,
  } = sample?.cpu ?? {};
  return {
    cpu_usage: {
      total_usage: totalNs,
      percpu_usage: perCpuNs.length === 0 ? undefined : perCpuNs,
      usage_in_kernelmode: kernelNs,
      usage_in_usermode: userNs,
    },
    system_cpu_usage: sample?.machine.cpuNs,
    online_cpus: sample?.machine.cpus,
    throttling_data: { periods, throttled_periods: throttledPeriods, throttled_time: throttledNs },
  };
}

function memoryJson({ machine, memory }: StatsSample): WithMore<ContainerStats["memory_stats"]> {
  return {
    usage: memory.usedBytes,
    max_usage: memory.peakBytes || undefined,
    stats: memory.details,
    failcnt: memory.failures || undefined,
    limit: Math.min(memory.limitBytes || Infinity, machine.memoryBytes),
  };
}

function disksJson(disks: StatsSample["disks"]): WithMore<ContainerStats["blkio_stats"]> {
  const entries = (
    keys: Readonly<Record<"read" | "write", keyof (typeof disks)[number]>>,
  ): ContainerStats["blkio_stats"]["io_service_bytes_recursive"] =>
    disks.flatMap((disk) =>
      Object.entries(keys).map(([op, key]) => ({ major: disk.major, minor: disk.minor, op, value: disk[key] })),
    );
  return {
    io_service_bytes_recursive: entries({ read: "readBytes", write: "writtenBytes" }),
    io_serviced_recursive: entries({ read: "reads", write: "writes" }),
    ...Object.fromEntries(UNCOUNTED.map((name) => [`${name}_recursive`, []])),
  };
}

function networksJson({ interfaces }: StatsSample): ContainerStats["networks"] {
  return Object.fromEntries(
    interfaces.map(({ name, received, sent }) => [
      name,
      {
        rx_bytes: received.bytes,
        rx_packets: received.packets,
        rx_errors: received.errors,
        rx_dropped: received.dropped,
        tx_bytes: sent.bytes,
        tx_packets: sent.packets,
        tx_errors: sent.errors,
        tx_dropped: sent.dropped,
      },
    ]),
  );
}
