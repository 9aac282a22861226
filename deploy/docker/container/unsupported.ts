// Fields of HostConfig that tsswarm cannot honour. What a program or its confinement would depend on is refused; what only tunes it is
// left out with a warning, as Docker does on a kernel that lacks it.

import { SwarmError } from "../../../proto/base/errors.ts";
import type { Fields } from "../fields.ts";

export const RUNTIME = "tsswarm";

/** What each may say, and why no more. */
const REFUSED: readonly (readonly [key: string, harmless: readonly string[], reason: string])[] = [
  ["Runtime", [RUNTIME, "runc", "io.containerd.runc.v2"], "tsswarm runs containers itself, with no other runtime"],
  ["UsernsMode", ["host"], "containers have no user namespace"],
  ["Isolation", ["default"], "it is for Windows"],
  ["Cgroup", [], "every container has a control group of its own"],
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

/** The warnings. Throws InvalidArgument. */
export function checkUnsupported(host: Fields): string[] {
  const refused = (what: string, reason: string): SwarmError =>
    new SwarmError("InvalidArgument", `${host.name(what)} is not supported: ${reason}`);
  if (host.objects("DeviceRequests").length > 0)
    throw refused(
      "DeviceRequests (--gpus)",
      "it takes a vendor's hook to put the driver into the container, and tsswarm runs none; give the GPU's files with --device and mount its libraries",
    );
  if (Object.keys(host.stringMap("StorageOpt")).length > 0)
    throw refused("StorageOpt", "a container's own files have no quota; give it a tmpfs or a volume of that size");
  for (const [key, harmless, reason] of REFUSED)
    if (!["", ...harmless].includes(host.string(key))) throw refused(`${key} "${host.string(key)}"`, reason);
  return [
    ...[...IGNORED_NUMBERS, "KernelMemory", "KernelMemoryTCP"].filter((key) => host.integer(key) !== 0),
    ...IGNORED_LISTS.filter((key) => host.objects(key).length > 0),
  ].map(discarded);
}

export function discarded(what: string): string {
  return `tsswarm does not support ${what}; it was discarded.`;
}
