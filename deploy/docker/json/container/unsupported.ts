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
  return ignoredKeys(host).map(discarded);
}

/** Throws InvalidArgument. An update does nothing but apply its settings, so it must not succeed without one. */
export function checkUpdatable(update: Fields): void {
  checkUnsupported(update);
  const fixed = ["Devices", "Ulimits"].filter((key) => update.objects(key).length > 0);
  const keys = [...ignoredKeys(update), ...fixed];
  if (keys.length > 0) throw invalid(`an update of ${keys.join(", ")} is not supported: leave it out`);
}

function ignoredKeys(host: Fields): readonly string[] {
  return [
    ...[...IGNORED_NUMBERS, "KernelMemory", "KernelMemoryTCP"].filter((key) => host.integer(key) !== 0),
    ...IGNORED_LISTS.filter((key) => host.objects(key).length > 0),
  ];
}

export function discarded(what: string): WarningText {
  return asWarning("container-setting-discarded", `tsswarm does not support ${what}; it was discarded.`);
}
