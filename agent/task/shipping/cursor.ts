// Records how much of a task's log has been sent to Redis, in a file next to the log. It is not synced, because a
// starting daemon also asks Redis.

import { join } from "node:path";
import type { UnixMs } from "../../../proto/base/clock.ts";
import { writeAtomic } from "../../../proto/base/durable.ts";
import { readJsonFile } from "../../../proto/base/json-file.ts";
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

export function readCursor(dir: string): Promise<Cursor | undefined> {
  return readJsonFile(join(dir, FILE), {
    bestEffort: true,
    decode: ({ version, ...cursor }: Cursor & { version: number }) => (version === VERSION ? cursor : undefined),
  });
}

export async function writeCursor(dir: string, cursor: Cursor): Promise<void> {
  await writeAtomic(join(dir, FILE), JSON.stringify({ version: VERSION, ...cursor }), { sync: false });
}
