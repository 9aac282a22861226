// Detects the host's cgroup hierarchies from /proc/self/mountinfo (see proc_pid_mountinfo(5)).

import { readFileSync } from "node:fs";
import { preconditionError } from "../../proto/base/errors.ts";
import type { CgroupLayout } from "./types.ts";

/** The v1 mount options that are not controller names. */
const MOUNT_FLAGS = /^(?:rw|ro|xattr|noprefix|clone_children|cpuset_v2_mode|favordynmods|release_agent=.*)$/;

const ROOT = "/sys/fs/cgroup";

/** Throws FailedPrecondition if no cgroup hierarchy is mounted. */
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
