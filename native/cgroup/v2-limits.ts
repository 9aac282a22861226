// Converts OCI resource limits to values for cgroup v2 files.

import type { SpecResources } from "../container/runtime-spec.ts";

export interface ControlValue {
  readonly file: string;
  readonly value: string;
  /** Skip the write if the file is missing, as it is without swap accounting. */
  readonly optional: boolean;
}

/** Returns the controllers that these limits require. Device rules use BPF and need none. */
export function requiredV2Controllers({ cpu, memory, pids }: SpecResources): readonly string[] {
  const requested: readonly (readonly [string, boolean])[] = [
    ["cpu", cpu?.shares !== undefined || cpu?.quota !== undefined || cpu?.period !== undefined],
    ["cpuset", cpu?.cpus !== undefined || cpu?.mems !== undefined],
    ["memory", memory !== undefined],
    ["pids", pids !== undefined],
  ];
  return requested.filter(([, wanted]) => wanted).map(([controller]) => controller);
}

/** Returns the writes in order. Like Docker, it ignores swappiness and disableOOMKiller, which v2 does not support. */
export function valuesV2({ cpu, memory, pids }: SpecResources): readonly ControlValue[] {
  const values: ControlValue[] = [];
  const set = (file: string, value: string, optional = false): void => {
    values.push({ file, value, optional });
  };
  if (cpu?.shares !== undefined) set("cpu.weight", String(weightOfShares(cpu.shares)));
  if (cpu?.quota !== undefined || cpu?.period !== undefined) {
    const quota = cpu.quota !== undefined && cpu.quota > 0 ? String(cpu.quota) : "max";
    set("cpu.max", cpu.period === undefined ? quota : `${quota} ${cpu.period}`);
  }
  if (cpu?.cpus !== undefined) set("cpuset.cpus", cpu.cpus);
  if (cpu?.mems !== undefined) set("cpuset.mems", cpu.mems);
  if (memory?.reservation !== undefined) set("memory.low", String(Math.max(0, memory.reservation)));
  if (memory?.limit !== undefined) set("memory.max", orMax(memory.limit));
  if (memory?.swap !== undefined) set("memory.swap.max", swapOnly(memory.swap, memory.limit ?? 0), true);
  if (pids !== undefined) set("pids.max", orMax(pids.limit));
  return values;
}

function orMax(value: number): string {
  return value > 0 ? String(value) : "max";
}

/** OCI's swap limit is memory plus swap, as in v1. The v2 limit counts only swap. */
function swapOnly(total: number, memoryLimit: number): string {
  return total > 0 ? String(Math.max(0, total - memoryLimit)) : "max";
}

/**
 * Converts v1 cpu.shares (2 to 262144, default 1024) to v2 cpu.weight (1 to 10000, default 100). It uses the same curve
 * as runc and crun, which preserves the default, minimum and maximum.
 */
export function weightOfShares(shares: number): number {
  if (shares <= 2) return 1;
  if (shares >= 262_144) return 10_000;
  const l = Math.log2(shares);
  return Math.ceil(10 ** ((l * l + 125 * l) / 612 - 7 / 34));
}
