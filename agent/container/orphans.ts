// Kills orphaned containers. Their directory and task record are gone (a wiped state directory, a lost disk), but they
// still run and hold ports and memory. Only their cgroups remain to identify them.

import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { FENCE_PREFIX, openCgroups } from "../../native/index.ts";
import { withDeadline } from "../../proto/base/abort.ts";
import type { Clock } from "../../proto/base/clock.ts";
import { errorText, hasErrno } from "../../proto/base/errors.ts";
import type { Logger } from "../../proto/base/log.ts";

const CONTAINER_ID = /^[0-9a-f]{64}$/;
/** How long to wait for one container's processes to exit. */
const KILL_TIMEOUT_MS = 10_000;

export interface OrphansOptions {
  /** The parent directories of container directories. */
  readonly dirs: readonly string[];
  readonly cgroupParent: string;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Kills every container in this node's cgroup that has no directory, and logs those that cannot be killed. */
export async function killOrphans(options: OrphansOptions, signal: AbortSignal): Promise<void> {
  const { cgroupParent, clock, dirs, logger } = options;
  const cgroups = openCgroups();
  for (const id of cgroups.children(cgroupParent)) {
    const path = `${cgroupParent}/${id}`;
    if (id.startsWith(FENCE_PREFIX)) await killOrphans({ ...options, cgroupParent: path }, signal);
    if (!CONTAINER_ID.test(id) || dirs.some((dir) => existsSync(join(dir, id)))) continue;
    const pids = cgroups.find(path)?.procs() ?? [];
    const dir = pids.map(dirOf).find((found) => found !== undefined);
    if (dir !== undefined && existsSync(dir)) {
      logger.warn("a container of another daemon is running in this daemon's cgroup", { container: id, folder: dir });
      continue;
    }
    try {
      const bound = { clock, ms: KILL_TIMEOUT_MS, what: "killing an orphaned container", parent: signal };
      await withDeadline(bound, (until) => cgroups.removeTree(path, until));
      logger.warn("killed an orphaned container whose state directory was missing", {
        container: id,
        pids: pids.length,
      });
    } catch (error) {
      signal.throwIfAborted();
      logger.error("failed to kill an orphaned container", {
        container: id,
        pids: pids.join(" "),
        error: errorText(error),
      });
    }
  }
}

/** Finds the container's directory, which may no longer exist, from the plan path on its shim's command line. */
function dirOf(pid: number): string | undefined {
  try {
    const parent = /^PPid:\s+(\d+)$/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1] ?? "";
    return /\0(\/.+)\/plan\0$/.exec(readFileSync(`/proc/${parent}/cmdline`, "utf8"))?.[1];
  } catch (error) {
    // The process has just exited.
    if (hasErrno(error, "ENOENT", "ESRCH")) return undefined;
    throw error;
  }
}
