// Samples a container's resource usage for `docker stats`, from its cgroup and network namespace.

import { readFile } from "node:fs/promises";
import { totalmem } from "node:os";
import type { CgroupUsage } from "../../../native/index.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { NS_PER_MS } from "../../../proto/base/units.ts";
import type { EngineContainer } from "../../engine/types.ts";
import { TICK_MS, netDevices } from "./proc.ts";

export interface Traffic {
  readonly bytes: number;
  readonly packets: number;
  readonly errors: number;
  readonly dropped: number;
}

export interface StatsSample extends CgroupUsage {
  readonly atMs: number;
  /** `cpuNs` is the total time of all CPUs, including idle time. */
  readonly machine: { readonly cpuNs: number; readonly cpus: number; readonly memoryBytes: number };
  /** Excludes the loopback. Empty on the host network. */
  readonly interfaces: readonly { readonly name: string; readonly received: Traffic; readonly sent: Traffic }[];
}

/** Returns undefined if the container is not running. */
export async function sampleStats(container: EngineContainer, clock: Clock): Promise<StatsSample | undefined> {
  const running = container.running();
  if (running === undefined) return undefined;
  const isOnHost = container.view().config.networkMode === "host";
  const interfaces = isOnHost ? [] : interfacesOf(netDevices(running.pid));
  const machine = machineOf(await readFile("/proc/stat", "utf8"));
  return { ...running.usage(), atMs: clock.now(), machine, interfaces };
}

/** Like Docker, sums the first seven fields of the first line, from "user" to "softirq". */
function machineOf(stat: string): StatsSample["machine"] {
  const ticks = stat
    .split(/\s+/, 8)
    .slice(1)
    .reduce((sum, text) => sum + Number(text), 0);
  return { cpuNs: ticks * TICK_MS * NS_PER_MS, cpus: stat.match(/^cpu\d/gm)?.length ?? 1, memoryBytes: totalmem() };
}

/** Parses the contents of /proc/PID/net/dev. */
export function interfacesOf(devices: string): StatsSample["interfaces"] {
  return [...devices.matchAll(/^ *(?!lo:)(\S+): *(.*)$/gm)].map(([, name = "", rest = ""]) => {
    const numbers = rest.split(/ +/).map(Number);
    return { name, received: trafficOf(numbers), sent: trafficOf(numbers.slice(8)) };
  });
}

function trafficOf([bytes = 0, packets = 0, errors = 0, dropped = 0]: readonly number[]): Traffic {
  return { bytes, packets, errors, dropped };
}
