// Selects the cgroup driver for this host. Everything except the v2 device filter is plain file access (see
// admin-guide/cgroup-v1 and admin-guide/cgroup-v2 in the kernel documentation).

import { type Clock, systemClock } from "../../proto/base/clock.ts";
import { invalid } from "../../proto/base/errors.ts";
import { attachDeviceFilter } from "./bpf-devices.ts";
import { detectCgroups } from "./layout.ts";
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
    limitsMemory: driver.limitsMemory,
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
