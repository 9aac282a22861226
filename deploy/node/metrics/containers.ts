// What containers use, under the names and in the units of cAdvisor. Pure.

import type { DetailedSample } from "../../../agent/index.ts";
import type { UnixMs } from "../../../proto/base/clock.ts";
import type { MetricFamily } from "../../../proto/model/metrics.ts";
import type { Labelled } from "./container-labels.ts";

/** The name after "container_", which ends in "_total" for a counter; the help; the value, where there is one. */
type Row<Of> = readonly [name: string, help: string, value: (of: Of) => number | undefined];

/** Of containers within a container: their names are random. */
const INNER_DEVICE = /^(veth|br-|docker)/;
const INTERFACES_MAX = 64;

const OF_CONTAINER: readonly Row<DetailedSample>[] = [
  ["start_time_seconds", "When it started.", ({ view }) => Math.floor(view.state.startedAtMs / 1000)],
  ["cpu_usage_seconds_total", "CPU time used.", ({ cpuUs }) => cpuUs / 1e6],
  ["cpu_user_seconds_total", "CPU time in user mode.", ({ usage }) => usage.cpu.userNs / 1e9],
  ["cpu_system_seconds_total", "CPU time in the kernel.", ({ usage }) => usage.cpu.kernelNs / 1e9],
  ["memory_usage_bytes", "Memory with the page cache.", ({ usage }) => usage.memory.usedBytes],
  ["memory_working_set_bytes", "Memory without the inactive page cache.", (each) => each.workingSetBytes],
  ["memory_rss", "Bytes of anonymous memory.", (each) => memoryStat(each, { v1: "total_rss", v2: "anon" })],
  ["memory_cache", "Bytes of page cache.", (each) => memoryStat(each, { v1: "total_cache", v2: "file" })],
  ["spec_memory_limit_bytes", "Memory limit; 0 for none.", (each) => each.memoryLimitBytes],
  ["fs_reads_bytes_total", "Bytes read from disks.", (each) => each.readBytes],
  ["fs_writes_bytes_total", "Bytes written to disks.", (each) => each.writtenBytes],
  ["threads", "Threads of all its processes.", (each) => each.processes],
];

const OF_CPU_LIMIT: readonly Row<DetailedSample>[] = [
  ["spec_cpu_quota", "Microseconds of CPU time allowed in a period.", (each) => each.cpuLimit?.quotaUs],
  ["spec_cpu_period", "Microseconds of a period.", (each) => each.cpuLimit?.periodUs],
  ["cpu_cfs_periods_total", "Periods in which it ran.", ({ usage }) => usage.cpu.periods],
  ["cpu_cfs_throttled_periods_total", "Periods in which it was throttled.", ({ usage }) => usage.cpu.throttledPeriods],
  ["cpu_cfs_throttled_seconds_total", "Time that it was throttled.", ({ usage }) => usage.cpu.throttledNs / 1e9],
];

const OF_INTERFACE: readonly Row<DetailedSample["interfaces"][number]>[] = [
  ["network_receive_bytes_total", "Bytes received.", ({ received }) => received.bytes],
  ["network_receive_packets_total", "Packets received.", ({ received }) => received.packets],
  ["network_receive_packets_dropped_total", "Packets dropped on receiving.", ({ received }) => received.dropped],
  ["network_receive_errors_total", "Errors on receiving.", ({ received }) => received.errors],
  ["network_transmit_bytes_total", "Bytes sent.", ({ sent }) => sent.bytes],
  ["network_transmit_packets_total", "Packets sent.", ({ sent }) => sent.packets],
  ["network_transmit_packets_dropped_total", "Packets dropped on sending.", ({ sent }) => sent.dropped],
  ["network_transmit_errors_total", "Errors on sending.", ({ sent }) => sent.errors],
];

export function containerFamilies(containers: readonly Labelled[], atMs: UnixMs): MetricFamily[] {
  const limited = containers.filter(({ sample }) => sample.cpuLimit !== undefined);
  const interfaces = containers.flatMap(({ labels, sample }) =>
    sample.interfaces
      .filter(({ name }) => !INNER_DEVICE.test(name))
      .slice(0, INTERFACES_MAX)
      .map((each) => ({ sample: each, labels: { ...labels, interface: each.name } })),
  );
  return [
    familyOf(["last_seen", "The time of this scrape.", () => Math.floor(atMs / 1000)], containers),
    ...OF_CONTAINER.map((row) => familyOf(row, containers)),
    ...OF_CPU_LIMIT.map((row) => familyOf(row, limited)),
    ...OF_INTERFACE.map((row) => familyOf(row, interfaces)),
  ];
}

function familyOf<Of>([name, help, value]: Row<Of>, all: readonly Labelled<Of>[]): MetricFamily {
  const points = all.map(({ labels, sample }) => ({ labels, value: value(sample) ?? 0 }));
  return { name: `container_${name}`, type: name.endsWith("_total") ? "counter" : "gauge", help, points };
}

function memoryStat({ usage }: DetailedSample, key: Readonly<Record<"v1" | "v2", string>>): number | undefined {
  return usage.memory.details[key.v1] ?? usage.memory.details[key.v2];
}
