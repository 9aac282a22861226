// Reads a cgroup's resource usage from its v1 or v2 files. Values that the host does not track are 0 or empty.

import { processesIn, readControl } from "./files.ts";

export interface CgroupUsage {
  readonly cpu: {
    readonly totalNs: number;
    readonly userNs: number;
    readonly kernelNs: number;
    /** Only on v1. */
    readonly perCpuNs: readonly number[];
    readonly periods: number;
    readonly throttledPeriods: number;
    readonly throttledNs: number;
  };
  readonly memory: {
    /** Includes the page cache. */
    readonly usedBytes: number;
    readonly peakBytes: number;
    /** 0 means unlimited. */
    readonly limitBytes: number;
    /** How often the limit was hit. */
    readonly failures: number;
    /** memory.stat, whose keys differ between v1 and v2. */
    readonly details: Readonly<Record<string, number>>;
  };
  readonly disks: readonly BlockUsage[];
  /** A limit of 0 means unlimited. `wasHit` is set once a new process or thread has been denied. */
  readonly pids: { readonly current: number; readonly limit: number; readonly wasHit?: true };
}

export interface BlockUsage {
  readonly major: number;
  readonly minor: number;
  readonly readBytes: number;
  readonly writtenBytes: number;
  readonly reads: number;
  readonly writes: number;
}

export type ControlReader = typeof readControl;

/** v1 reports "no limit" as the largest multiple of the page size, which is far above any real limit. */
const UNLIMITED_FROM = 2 ** 60;
/** USER_HZ is 100 on all supported architectures. */
const TICK_NS = 10_000_000;

/** `dirs` maps each controller to the cgroup's directory. */
export function usageV1(dirs: ReadonlyMap<string, string>, read: ControlReader = readControl): CgroupUsage {
  const text = (file: string): string => {
    const dir = dirs.get(file.slice(0, file.indexOf(".")));
    return dir === undefined ? "" : (read(dir, file) ?? "");
  };
  const ticks = keyed(text("cpuacct.stat"));
  const throttling = keyed(text("cpu.stat"));
  const limit = Number(text("memory.limit_in_bytes"));
  const bytes = keyed(text("blkio.throttle.io_service_bytes_recursive"));
  const calls = keyed(text("blkio.throttle.io_serviced_recursive"));
  const disks = Object.keys(bytes).flatMap((key) => /^\S+(?= Read$)/.exec(key) ?? []);
  return {
    cpu: {
      totalNs: Number(text("cpuacct.usage")),
      userNs: (ticks["user"] ?? 0) * TICK_NS,
      kernelNs: (ticks["system"] ?? 0) * TICK_NS,
      perCpuNs: (text("cpuacct.usage_percpu").match(/\d+/g) ?? []).map(Number),
      periods: throttling["nr_periods"] ?? 0,
      throttledPeriods: throttling["nr_throttled"] ?? 0,
      throttledNs: throttling["throttled_time"] ?? 0,
    },
    memory: {
      usedBytes: Number(text("memory.usage_in_bytes")),
      peakBytes: Number(text("memory.max_usage_in_bytes")),
      limitBytes: limit >= UNLIMITED_FROM ? 0 : limit,
      failures: Number(text("memory.failcnt")),
      details: keyed(text("memory.stat")),
    },
    disks: disks.map((disk) => ({
      ...deviceOf(disk),
      readBytes: bytes[`${disk} Read`] ?? 0,
      writtenBytes: bytes[`${disk} Write`] ?? 0,
      reads: calls[`${disk} Read`] ?? 0,
      writes: calls[`${disk} Write`] ?? 0,
    })),
    pids: pidsOf(dirs.get("pids") ?? [...dirs.values()][0], read),
  };
}

export function usageV2(dir: string, read: ControlReader = readControl): CgroupUsage {
  const text = (file: string): string => read(dir, file) ?? "";
  const cpu = keyed(text("cpu.stat"));
  const ns = (key: string): number => (cpu[`${key}_usec`] ?? 0) * 1000;
  return {
    cpu: {
      totalNs: ns("usage"),
      userNs: ns("user"),
      kernelNs: ns("system"),
      perCpuNs: [],
      periods: cpu["nr_periods"] ?? 0,
      throttledPeriods: cpu["nr_throttled"] ?? 0,
      throttledNs: ns("throttled"),
    },
    memory: {
      usedBytes: Number(text("memory.current")),
      peakBytes: Number(text("memory.peak")),
      limitBytes: Number(text("memory.max")) || 0,
      failures: keyed(text("memory.events"))["max"] ?? 0,
      details: keyed(text("memory.stat")),
    },
    disks: (text("io.stat").match(/\d+:\d+ rbytes=.*/g) ?? []).map(diskV2),
    pids: pidsOf(dir, read),
  };
}

/** Parses a line such as "8:0 rbytes=1 wbytes=2 rios=3 wios=4". */
function diskV2(line: string): BlockUsage {
  const value = (key: string): number => Number(new RegExp(` ${key}=(\\d+)`).exec(line)?.[1] ?? 0);
  const bytes = { readBytes: value("rbytes"), writtenBytes: value("wbytes") };
  return { ...deviceOf(line), ...bytes, reads: value("rios"), writes: value("wios") };
}

function deviceOf(text: string): Pick<BlockUsage, "major" | "minor"> {
  const [major = 0, minor = 0] = text.split(/[: ]/, 2).map(Number);
  return { major, minor };
}

function pidsOf(dir: string | undefined, read: ControlReader): CgroupUsage["pids"] {
  if (dir === undefined) return { current: 0, limit: 0 };
  const current = Number(read(dir, "pids.current") ?? processesIn(dir).length);
  const wasHit = /^max [1-9]/.test(read(dir, "pids.events") ?? "");
  return { current, limit: Number(read(dir, "pids.max")) || 0, ...(wasHit && { wasHit }) };
}

/** Parses lines that end in a number, keyed by the text before it. */
function keyed(text: string): Record<string, number> {
  const values: Record<string, number> = {};
  for (const line of text.split("\n")) {
    const at = line.lastIndexOf(" ");
    if (at > 0) values[line.slice(0, at)] = Number(line.slice(at + 1));
  }
  return values;
}
