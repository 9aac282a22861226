// Containers that nobody knows any more: their folder, and with it the record of their task, has gone (a wiped state folder, a lost
// disk) while they ran on, holding ports and memory. They are ended by their control groups, which is all that is left of them.

import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { openCgroups } from "../../native/index.ts";
import { withDeadline } from "../../proto/base/abort.ts";
import type { Clock } from "../../proto/base/clock.ts";
import { errorText } from "../../proto/base/errors.ts";
import type { Logger } from "../../proto/base/log.ts";

const CONTAINER_ID = /^[0-9a-f]{64}$/;
/** Longest that the processes of one may take to be gone. */
const END_MS = 10_000;

export interface StraysOptions {
  /** Where containers have their folders. */
  readonly dirs: readonly string[];
  readonly cgroupParent: string;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Ends each container of this node's control group that has no folder; one that cannot be ended is named in the log. */
export async function endStrays(options: StraysOptions, signal: AbortSignal): Promise<void> {
  const { cgroupParent, clock, dirs, logger } = options;
  const cgroups = openCgroups();
  for (const id of cgroups.children(cgroupParent)) {
    if (!CONTAINER_ID.test(id) || dirs.some((dir) => existsSync(join(dir, id)))) continue;
    const path = `${cgroupParent}/${id}`;
    const pids = cgroups.find(path)?.procs() ?? [];
    const folder = pids.map(folderOf).find((found) => found !== undefined);
    if (folder !== undefined && existsSync(folder)) {
      logger.warn("a container of another daemon runs in this daemon's control group", { container: id, folder });
      continue;
    }
    try {
      const bound = { clock, ms: END_MS, what: "the end of a container that nobody knows", parent: signal };
      await withDeadline(bound, (until) => cgroups.removeTree(path, until));
      logger.warn("ended a container that had lost its folder, and its task with it", {
        container: id,
        pids: pids.length,
      });
    } catch (error) {
      signal.throwIfAborted();
      logger.error("a container that nobody knows runs on", {
        container: id,
        pids: pids.join(" "),
        error: errorText(error),
      });
    }
  }
}

/** The container's folder, whether or not it is still there: the shim that started the process was given its plan from there. */
function folderOf(pid: number): string | undefined {
  try {
    const parent = /^PPid:\s+(\d+)$/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1] ?? "";
    return /\0(\/.+)\/plan\0$/.exec(readFileSync(`/proc/${parent}/cmdline`, "utf8"))?.[1];
  } catch (error) {
    // It has just ended.
    if (["ENOENT", "ESRCH"].includes((error as NodeJS.ErrnoException).code ?? "")) return undefined;
    throw error;
  }
}
