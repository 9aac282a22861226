// The fields of HostConfig that tsswarm does not support. Those that a process or its isolation could depend on are
// rejected. Tuning options are dropped with a warning, as Docker does when the kernel lacks a feature.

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

export const IGNORED_NUMBERS: readonly string[] = [
  "BlkioWeight",
  "CpuRealtimePeriod",
  "CpuRealtimeRuntime",
  "CpuCount",
  "CpuPercent",
  "IOMaximumIOps",
  "IOMaximumBandwidth",
];
export const IGNORED_LISTS: readonly string[] = [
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
  return [
    ...[...IGNORED_NUMBERS, "KernelMemory", "KernelMemoryTCP"].filter((key) => host.integer(key) !== 0),
    ...IGNORED_LISTS.filter((key) => host.objects(key).length > 0),
  ].map(discarded);
}

export function discarded(what: string): WarningText {
  return asWarning("container-setting-discarded", `tsswarm does not support ${what}; it was discarded.`);
}
