// Selects the cgroup driver for this host. Everything except the v2 device filter is plain file access (see
// admin-guide/cgroup-v1 and admin-guide/cgroup-v2 in the kernel documentation).

import { readFileSync } from "node:fs";
import { type Clock, systemClock } from "../../proto/base/clock.ts";
import { invalid, preconditionError } from "../../proto/base/errors.ts";
import { attachDeviceFilter } from "./bpf-devices.ts";
import type { CgroupDriver, CgroupLayout, DeviceFilter } from "./types.ts";
import { v1Driver } from "./v1.ts";
import { v2Driver } from "./v2.ts";

export type { Cgroup, CgroupDriver, CgroupLayout, CgroupVersion, DeviceFilter, OomSource } from "./types.ts";

export interface CgroupOptions {
  /** Defaults to the host's layout. */
  readonly layout?: CgroupLayout;
  readonly clock?: Clock;
  /** Applies device rules on v2. The default uses bpf(2). */
  readonly deviceFilter?: DeviceFilter;
}

/** The v1 mount options that are not controller names. */
const MOUNT_FLAGS = /^(?:rw|ro|xattr|noprefix|clone_children|cpuset_v2_mode|favordynmods|release_agent=.*)$/;

const ROOT = "/sys/fs/cgroup";

/** Returns the v2 driver on a v2-only host, and otherwise the v1 driver. Throws FailedPrecondition without cgroups. */
export function openCgroups(options: CgroupOptions = {}): CgroupDriver {
  const layout = options.layout ?? detectCgroups();
  const clock = options.clock ?? systemClock;
  const driver =
    layout.version === "v2"
      ? v2Driver(layout, clock, options.deviceFilter ?? attachDeviceFilter)
      : v1Driver(layout, clock);
  return {
    version: driver.version,
    create: (path, resources) => driver.create(checked(path), resources),
    find: (path) => driver.find(checked(path)),
    children: (path) => driver.children(checked(path)),
    removeTree: (path, signal) => driver.removeTree(checked(path), signal),
  };
}

/** Rejects a path that would escape the hierarchy or refer to its root. */
function checked(path: string): string {
  const parts = path.split("/").slice(1);
  const clean = path.startsWith("/") && parts.every((part) => part !== "" && part !== "." && part !== "..");
  if (!clean || path.includes("\0") || path.length > 1024)
    throw invalid(`invalid cgroup path ${JSON.stringify(path.slice(0, 80))}: expected a path such as /tsswarm/web`);
  return path;
}

/**
 * Detects the host's cgroup hierarchies from /proc/self/mountinfo (see proc_pid_mountinfo(5)). Throws
 * FailedPrecondition if no cgroup hierarchy is mounted.
 */
export function detectCgroups(): CgroupLayout {
  return parseCgroupMounts(readFileSync("/proc/self/mountinfo", "utf8"));
}

/**
 * Parses a mountinfo file. A host with cgroup2 on /sys/fs/cgroup uses only v2, whatever v1 hierarchies other programs
 * have mounted. Otherwise, if a controller is mounted more than once, the first mount is used.
 */
export function parseCgroupMounts(mountinfo: string): CgroupLayout {
  const v1 = new Map<string, string>();
  let v2: string | undefined;
  let rootType: string | undefined;
  for (const line of mountinfo.split("\n")) {
    const [before = "", after = ""] = line.split(" - ");
    const dir = (before.split(" ")[4] ?? "").replace(/\\([0-7]{3})/g, (_, octal: string) =>
      String.fromCharCode(parseInt(octal, 8)),
    );
    const [type, , options = ""] = after.split(" ");
    // A later mount hides an earlier one.
    if (dir === ROOT) rootType = type;
    if (type === "cgroup2") v2 ??= dir;
    if (type !== "cgroup") continue;
    for (const option of options.split(",")) {
      if (option !== "" && !MOUNT_FLAGS.test(option) && !v1.has(option)) v1.set(option, dir);
    }
  }
  if (rootType === "cgroup2") return { version: "v2", v1: new Map(), v2: ROOT };
  if (v1.size > 0) return { version: v2 === undefined ? "v1" : "hybrid", v1, v2 };
  if (v2 !== undefined) return { version: "v2", v1, v2 };
  throw preconditionError("no cgroup hierarchy is mounted; mount one with: mount -t cgroup2 none /sys/fs/cgroup");
}
