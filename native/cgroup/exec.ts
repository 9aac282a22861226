// Chooses the cgroup for an exec when the container manages cgroups itself, as systemd and container engines do. A v2
// cgroup that has enabled controllers for its children cannot contain processes.

import { join } from "node:path";
import { readControl } from "./files.ts";
import type { Cgroup } from "./types.ts";

/** Returns the directory of the child cgroup that `pid` has moved to, or undefined if `cgroup` itself can be used. */
export function execCgroupDir(cgroup: Cgroup | undefined, pid: number): string | undefined {
  if (cgroup?.v2Dir === undefined || (readControl(cgroup.v2Dir, "cgroup.subtree_control") ?? "") === "")
    return undefined;
  const start = `0::${cgroup.path}/`;
  const line = readControl(`/proc/${pid}`, "cgroup")
    ?.split("\n")
    .find((text) => text.startsWith(start));
  return line === undefined ? undefined : join(cgroup.v2Dir, line.slice(start.length));
}
