// Records how much of a task's log has been sent to Redis, in a file next to the log. It is not synced, because a
// starting daemon also asks Redis.

import { readFile } from "node:fs/promises";
import { join } from "node:path";
import type { UnixMs } from "../../../proto/base/clock.ts";
import { writeAtomic } from "../../../proto/base/durable.ts";
import type { LoggedTask } from "../../../proto/model/redis/logs.ts";

const FILE = "shipped.json";
const VERSION = 1;

export interface Cursor {
  readonly task: LoggedTask;
  /** The number of the last line in Redis, and the time of its record. */
  readonly line: number;
  readonly atMs: UnixMs;
  /** The task has ended, and `line` is its last line. */
  readonly isDone: boolean;
}

export async function readCursor(dir: string): Promise<Cursor | undefined> {
  try {
    const { version, ...cursor } = JSON.parse(await readFile(join(dir, FILE), "utf8")) as Cursor & { version: number };
    return version === VERSION ? cursor : undefined;
  } catch {
    // Not written yet, or truncated by a power failure.
    return undefined;
  }
}

export async function writeCursor(dir: string, cursor: Cursor): Promise<void> {
  await writeAtomic(join(dir, FILE), JSON.stringify({ version: VERSION, ...cursor }), { sync: false });
}
