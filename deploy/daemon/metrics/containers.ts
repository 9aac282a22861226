// Container metrics, with cAdvisor's names and units. Pure.

import type { DetailedSample } from "../../../agent/index.ts";
import type { UnixMs } from "../../../proto/base/clock.ts";
import type { MetricFamily } from "../../../proto/model/monitoring/metrics.ts";
import type { Labelled } from "./container-labels.ts";

/** `name` follows "container_", and ends in "_total" for a counter. `value` returns undefined if there is none. */
type Row<Of> = readonly [name: string, help: string, value: (of: Of) => number | undefined];

/** Interfaces of nested containers, which have random names. */
const INNER_DEVICE = /^(veth|br-|docker)/;
const INTERFACES_MAX = 64;

const CONTAINER_METRICS: readonly Row<DetailedSample>[] = [
  [
    "start_time_seconds",
    "Start time of the container, in seconds since the Unix epoch.",
    ({ view }) => Math.floor(view.state.startedAtMs / 1000),
  ],
  ["cpu_usage_seconds_total", "CPU time used.", ({ cpuUs }) => cpuUs / 1e6],
  ["cpu_user_seconds_total", "CPU time in user mode.", ({ usage }) => usage.cpu.userNs / 1e9],
  ["cpu_system_seconds_total", "CPU time in kernel mode.", ({ usage }) => usage.cpu.kernelNs / 1e9],
  ["memory_usage_bytes", "Memory usage, including the page cache.", ({ usage }) => usage.memory.usedBytes],
  ["memory_working_set_bytes", "Memory usage, excluding the inactive page cache.", (each) => each.workingSetBytes],
  ["memory_rss", "Bytes of anonymous memory.", (each) => memoryStat(each, { v1: "total_rss", v2: "anon" })],
  ["memory_cache", "Bytes of page cache.", (each) => memoryStat(each, { v1: "total_cache", v2: "file" })],
  ["spec_memory_limit_bytes", "Memory limit, or 0 if unlimited.", (each) => each.memoryLimitBytes],
  ["fs_reads_bytes_total", "Bytes read from disks.", (each) => each.readBytes],
  ["fs_writes_bytes_total", "Bytes written to disks.", (each) => each.writtenBytes],
  ["threads", "Number of threads in the container.", (each) => each.processes],
];

const CPU_LIMIT_METRICS: readonly Row<DetailedSample>[] = [
  ["spec_cpu_quota", "CPU time allowed per period, in microseconds.", (each) => each.cpuLimit?.quotaUs],
  ["spec_cpu_period", "Length of a CPU period, in microseconds.", (each) => each.cpuLimit?.periodUs],
  ["cpu_cfs_periods_total", "CPU periods in which the container ran.", ({ usage }) => usage.cpu.periods],
  [
    "cpu_cfs_throttled_periods_total",
    "CPU periods in which the container was throttled.",
    ({ usage }) => usage.cpu.throttledPeriods,
  ],
  [
    "cpu_cfs_throttled_seconds_total",
    "Time for which the container was throttled.",
    ({ usage }) => usage.cpu.throttledNs / 1e9,
  ],
];

const INTERFACE_METRICS: readonly Row<DetailedSample["interfaces"][number]>[] = [
  ["network_receive_bytes_total", "Bytes received.", ({ received }) => received.bytes],
  ["network_receive_packets_total", "Packets received.", ({ received }) => received.packets],
  ["network_receive_packets_dropped_total", "Packets dropped while receiving.", ({ received }) => received.dropped],
  ["network_receive_errors_total", "Errors while receiving.", ({ received }) => received.errors],
  ["network_transmit_bytes_total", "Bytes sent.", ({ sent }) => sent.bytes],
  ["network_transmit_packets_total", "Packets sent.", ({ sent }) => sent.packets],
  ["network_transmit_packets_dropped_total", "Packets dropped while sending.", ({ sent }) => sent.dropped],
  ["network_transmit_errors_total", "Errors while sending.", ({ sent }) => sent.errors],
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
    familyOf(
      ["last_seen", "Time of this scrape, in seconds since the Unix epoch.", () => Math.floor(atMs / 1000)],
      containers,
    ),
    ...CONTAINER_METRICS.map((row) => familyOf(row, containers)),
    ...CPU_LIMIT_METRICS.map((row) => familyOf(row, limited)),
    ...INTERFACE_METRICS.map((row) => familyOf(row, interfaces)),
  ];
}

function familyOf<Of>([name, help, value]: Row<Of>, all: readonly Labelled<Of>[]): MetricFamily {
  const points = all.map(({ labels, sample }) => ({ labels, value: value(sample) ?? 0 }));
  return { name: `container_${name}`, type: name.endsWith("_total") ? "counter" : "gauge", help, points };
}

function memoryStat({ usage }: DetailedSample, key: Readonly<Record<"v1" | "v2", string>>): number | undefined {
  return usage.memory.details[key.v1] ?? usage.memory.details[key.v2];
}
