// Detects writes to a copy that bypassed this daemon: from the host or through a bind mount.

import { lstat, utimes } from "node:fs/promises";
import { join } from "node:path";
import { withDeadline } from "../../proto/base/abort.ts";
import type { Clock } from "../../proto/base/clock.ts";
import { preconditionError } from "../../proto/base/errors.ts";
import { countContents } from "./backup/contents.ts";
import { DATA, copyOf } from "./record.ts";
import type { StoredVolume } from "./types.ts";

const SCAN_MS_MAX = 30_000;

/** The ctime that a write in `dir` would get now, which lags behind the system clock. */
export async function fileSystemNow(dir: string): Promise<number> {
  const { atime, mtime } = await lstat(dir);
  await utimes(dir, atime, mtime);
  return Number((await lstat(dir, { bigint: true })).ctimeMs);
}

/** Whether the copy is known to be as it was installed. */
export async function isUntouched({ path, record }: StoredVolume, clock: Clock, signal: AbortSignal): Promise<boolean> {
  const { state, unusedSinceMs } = copyOf(record);
  if (state !== "active" || unusedSinceMs === undefined) return false;
  const data = join(path, DATA);
  const check = (_path: unknown, { ctimeMs }: { readonly ctimeMs: bigint }): void => {
    if (ctimeMs >= unusedSinceMs) throw preconditionError(`volume ${record.name} has changed`);
  };
  try {
    const deadline = { clock, parent: signal, ms: SCAN_MS_MAX, what: `scanning volume ${record.name}` };
    await withDeadline(deadline, (limited) => countContents(data, limited, check));
    check(data, await lstat(data, { bigint: true }));
    return true;
  } catch {
    // A copy that cannot be scanned in time counts as changed, which preserves it.
    signal.throwIfAborted();
    return false;
  }
}
