// Writes OCI resource limits to cgroup v1 files in the order that the kernel requires.

import { type SwarmError, hasErrno, preconditionError } from "../../proto/base/errors.ts";
import { readControl, readNumber, writeControl } from "./files.ts";
import type { CgroupLayout } from "./types.ts";
import type { SpecDeviceRule, SpecResources } from "../container/runtime-spec.ts";

/** Throws FailedPrecondition if a requested limit needs a controller that is not mounted. */
export function checkV1({ cpu, pids, devices }: SpecResources, layout: CgroupLayout): void {
  const requested: readonly (readonly [string, boolean])[] = [
    ["cpu", cpu?.shares !== undefined || cpu?.quota !== undefined || cpu?.period !== undefined],
    ["cpuset", cpu?.cpus !== undefined || cpu?.mems !== undefined],
    ["pids", pids !== undefined],
    ["devices", devices !== undefined],
  ];
  for (const [controller, wanted] of requested) {
    if (wanted && !layout.v1.has(controller)) throw missingController(controller);
  }
}

export function missingController(controller: string): SwarmError {
  return preconditionError(
    `cgroup controller ${controller} is not available on this host, so the limit cannot be enforced; ` +
      `enable it in the kernel (cgroup_enable=${controller}) or remove the limit`,
  );
}

export function applyV1(dirs: ReadonlyMap<string, string>, resources: SpecResources): void {
  const dir = (controller: string): string => {
    const found = dirs.get(controller);
    if (found === undefined) throw missingController(controller);
    return found;
  };
  if (resources.devices !== undefined) setDevices(dir("devices"), resources.devices);
  const { cpu, memory, pids } = resources;
  if (cpu?.shares !== undefined) writeControl(dir("cpu"), "cpu.shares", String(cpu.shares));
  if (cpu?.quota !== undefined || cpu?.period !== undefined) setQuota(dir("cpu"), cpu);
  if (cpu?.cpus !== undefined) writeControl(dir("cpuset"), "cpuset.cpus", cpu.cpus);
  if (cpu?.mems !== undefined) writeControl(dir("cpuset"), "cpuset.mems", cpu.mems);
  if (memory !== undefined && dirs.has("memory")) setMemory(dir("memory"), memory);
  if (pids !== undefined) writeControl(dir("pids"), "pids.max", pids.limit > 0 ? String(pids.limit) : "max");
}

/**
 * The kernel checks a new period against the current quota and the parent's share. If that fails, reverse the order.
 */
function setQuota(dir: string, cpu: NonNullable<SpecResources["cpu"]>): void {
  const steps = [
    ...(cpu.period === undefined ? [] : [["cpu.cfs_period_us", cpu.period] as const]),
    ...(cpu.quota === undefined ? [] : [["cpu.cfs_quota_us", cpu.quota > 0 ? cpu.quota : -1] as const]),
  ];
  try {
    for (const [file, value] of steps) writeControl(dir, file, String(value));
  } catch (error) {
    if (!hasErrno(error, "EINVAL") || steps.length < 2) throw error;
    for (const [file, value] of [...steps].reverse()) writeControl(dir, file, String(value));
  }
}

/** The memory limit may never exceed the memory+swap limit, so the latter is written first when it grows. */
function setMemory(dir: string, memory: NonNullable<SpecResources["memory"]>): void {
  const limit = memory.limit === undefined ? [] : [["memory.limit_in_bytes", orUnlimited(memory.limit)] as const];
  // Without swap accounting this file is missing and swap is unlimited, as in Docker.
  const accounted = readControl(dir, "memory.memsw.limit_in_bytes");
  const swap =
    memory.swap === undefined || accounted === undefined
      ? []
      : [["memory.memsw.limit_in_bytes", orUnlimited(memory.swap)] as const];
  const grows =
    memory.swap !== undefined && (memory.swap < 0 || memory.swap > readNumber(dir, "memory.memsw.limit_in_bytes"));
  for (const [file, value] of grows ? [...swap, ...limit] : [...limit, ...swap]) writeControl(dir, file, value);
  if (memory.swappiness !== undefined) writeControl(dir, "memory.swappiness", String(memory.swappiness));
  if (memory.disableOOMKiller === true) writeControl(dir, "memory.oom_control", "1");
  if (memory.reservation !== undefined)
    writeControl(dir, "memory.soft_limit_in_bytes", orUnlimited(memory.reservation));
}

function orUnlimited(bytes: number): string {
  return bytes > 0 ? String(bytes) : "-1";
}

/** A new v1 cgroup inherits its parent's device list, and the rules are applied on top of it in order. */
function setDevices(dir: string, rules: readonly SpecDeviceRule[]): void {
  for (const rule of rules) {
    const type = rule.type ?? "a";
    const number = (value: number | undefined): string => (value === undefined || value < 0 ? "*" : String(value));
    // "a" means all devices, and the kernel ignores any numbers after it.
    const text = type === "a" ? "a" : `${type} ${number(rule.major)}:${number(rule.minor)} ${rule.access ?? "rwm"}`;
    writeControl(dir, rule.allow ? "devices.allow" : "devices.deny", text);
  }
}
