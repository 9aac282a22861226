// The fields of HostConfig that tsswarm does not support. They are rejected, except those that mean nothing on Linux.

import { type SwarmError, invalid } from "../../../../proto/base/errors.ts";
import { type WarningText, asWarning } from "../../../../proto/base/warning.ts";
import type { Fields } from "../fields.ts";

export const RUNTIME = "tsswarm";

/** The accepted values of each field, and the reason for rejecting others. */
const REJECTED: readonly (readonly [key: string, harmless: readonly string[], reason: string])[] = [
  ["Runtime", [RUNTIME, "runc", "io.containerd.runc.v2"], "tsswarm uses only its own runtime"],
  ["Isolation", ["default"], "it is only for Windows"],
  ["Cgroup", [], "every container has its own cgroup"],
];

const LIMIT_NUMBERS = ["BlkioWeight", "CpuRealtimePeriod", "CpuRealtimeRuntime", "IOMaximumIOps", "IOMaximumBandwidth"];
export const WINDOWS_NUMBERS: readonly string[] = ["CpuCount", "CpuPercent"];
export const UNSUPPORTED_NUMBERS: readonly string[] = [...LIMIT_NUMBERS, ...WINDOWS_NUMBERS];
export const UNSUPPORTED_LISTS: readonly string[] = [
  "BlkioWeightDevice",
  "BlkioDeviceReadBps",
  "BlkioDeviceWriteBps",
  "BlkioDeviceReadIOps",
  "BlkioDeviceWriteIOps",
];

/** Returns the warnings. Throws InvalidArgument. */
export function checkUnsupported(host: Fields): WarningText[] {
  const refused = (what: string, reason: string): SwarmError =>
    invalid(`${host.name(what)} is not supported: ${reason}`);
  for (const [key, harmless, reason] of REJECTED)
    if (!["", ...harmless].includes(host.string(key))) throw refused(`${key} "${host.string(key)}"`, reason);
  const limits = limitKeys(host);
  if (limits.length > 0) throw refused(limits.join(", "), "leave it out to run without that limit");
  return meaninglessKeys(host).map((key) => asWarning("setting-has-no-meaning", `${key} has no effect on Linux`));
}

/** Throws InvalidArgument. An update does nothing but apply its settings, so it must not succeed without one. */
export function checkUpdatable(update: Fields): void {
  const fixed = ["Devices", "Ulimits"].filter((key) => update.objects(key).length > 0);
  const keys = [...limitKeys(update), ...meaninglessKeys(update), ...fixed];
  if (keys.length > 0) throw invalid(`an update of ${keys.join(", ")} is not supported: leave it out`);
  checkUnsupported(update);
}

function limitKeys(host: Fields): readonly string[] {
  return [
    ...LIMIT_NUMBERS.filter((key) => host.integer(key) !== 0),
    ...UNSUPPORTED_LISTS.filter((key) => host.objects(key).length > 0),
  ];
}

/** Linux no longer limits kernel memory separately: it counts toward the memory limit. */
function meaninglessKeys(host: Fields): readonly string[] {
  return [...WINDOWS_NUMBERS, "KernelMemory", "KernelMemoryTCP"].filter((key) => host.integer(key) !== 0);
}
