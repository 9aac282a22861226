// Where a further process of a container goes when the container manages control groups itself, as systemd and container engines
// do: a v2 group that hands controllers down takes no process.

import { join } from "node:path";
import { readControl } from "./cgroup-files.ts";
import type { Cgroup } from "./cgroup-types.ts";

/** The folder of the group below `cgroup` that process `pid` has moved to; undefined where `cgroup` itself will do. */
export function execGroup(cgroup: Cgroup | undefined, pid: number): string | undefined {
  if (cgroup?.v2Dir === undefined || (readControl(cgroup.v2Dir, "cgroup.subtree_control") ?? "") === "")
    return undefined;
  const start = `0::${cgroup.path}/`;
  const line = readControl(`/proc/${pid}`, "cgroup")
    ?.split("\n")
    .find((text) => text.startsWith(start));
  return line === undefined ? undefined : join(cgroup.v2Dir, line.slice(start.length));
}
