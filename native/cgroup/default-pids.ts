// The limit on processes and threads of a container that sets none.

import { detectCgroups } from "./cgroup.ts";
import { readControl } from "./files.ts";
import { missingLimits } from "./missing-limits.ts";
import type { CgroupLayout } from "./types.ts";

/** Below a half, which is the kernel's default limit for each user, so that a host user with the same ID can log in. */
const SHARE = 0.4;

let hostLayout: CgroupLayout | undefined;

/** A share of what the host can run. 0 if it cannot enforce a limit. */
export function defaultPidsLimit(
  layout: CgroupLayout = (hostLayout ??= detectCgroups()),
  kernelDir = "/proc/sys/kernel",
): number {
  if (missingLimits(layout, false).includes("pids")) return 0;
  // The root cgroup has a limit if the host is itself a container.
  const root = layout.v1.get("pids") ?? layout.v2;
  const texts = [readControl(kernelDir, "pid_max"), readControl(kernelDir, "threads-max")];
  const limits = [...texts, root && readControl(root, "pids.max")].map(Number).filter((limit) => limit > 0);
  return limits.length === 0 ? 0 : Math.floor(Math.min(...limits) * SHARE);
}
