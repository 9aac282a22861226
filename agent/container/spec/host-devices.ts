// Looks up the host devices for a container: named devices, directories of devices, or all devices if it is privileged.

import type { BigIntStats } from "node:fs";
import { readdir, stat } from "node:fs/promises";
import { posix } from "node:path";
import { deviceNumbers } from "../../../native/index.ts";
import { type SwarmError, errorText, hasErrno, invalid } from "../../../proto/base/errors.ts";
import type { DeviceMapping, MachineOptions } from "../../../proto/gen/containers.ts";
import type { HostDevice } from "./devices.ts";

/** Each container has its own instance of these. */
const OWN: readonly string[] = ["/dev/console", "/dev/mqueue", "/dev/ptmx", "/dev/pts", "/dev/shm"];
const DEPTH_MAX = 6;

export async function hostDevices({ devices, privileged }: MachineOptions): Promise<readonly HostDevice[]> {
  const all = privileged ? await devicesIn({ source: "/dev", target: "/dev", access: "rwm" }) : [];
  return [...all, ...(await Promise.all(devices.map(named))).flat()];
}

async function named({ access, source, target }: DeviceMapping): Promise<readonly HostDevice[]> {
  const because = (why: string): SwarmError =>
    invalid(`error gathering device information while adding custom device "${source}": ${why}`);
  if (!/^[rwm]{0,3}$/.test(access)) throw because(`invalid permissions "${access}": must be a combination of "rwm"`);
  const mapping = { source, target: posix.resolve("/", target || source), access: access || "rwm" };
  const stats = await stat(source, { bigint: true }).catch((error: unknown) => {
    throw because(hasErrno(error, "ENOENT") ? "no such file or directory" : errorText(error));
  });
  const found = stats.isDirectory() ? await devicesIn(mapping) : deviceOf(stats, mapping);
  if (found.length === 0) throw because("not a device node");
  return found;
}

/** Devices that are unplugged during the scan are skipped. */
async function devicesIn(dir: DeviceMapping, depth = 0): Promise<readonly HostDevice[]> {
  const entries = await readdir(dir.source, { withFileTypes: true }).catch(() => []);
  const found = entries.map(async (entry) => {
    const source = posix.join(dir.source, entry.name);
    const mapping = { ...dir, source, target: posix.join(dir.target, entry.name) };
    if (OWN.includes(source) || entry.isSymbolicLink() || entry.isFile()) return [];
    if (entry.isDirectory()) return depth < DEPTH_MAX ? devicesIn(mapping, depth + 1) : [];
    return stat(source, { bigint: true }).then(
      (stats) => deviceOf(stats, mapping),
      () => [],
    );
  });
  return (await Promise.all(found)).flat();
}

function deviceOf(stats: BigIntStats, { access, target }: DeviceMapping): readonly HostDevice[] {
  if (!stats.isBlockDevice() && !stats.isCharacterDevice()) return [];
  const owner = { fileMode: Number(stats.mode) & 0o7777, uid: Number(stats.uid), gid: Number(stats.gid) };
  return [
    { access, node: { path: target, type: stats.isBlockDevice() ? "b" : "c", ...deviceNumbers(stats.rdev), ...owner } },
  ];
}
