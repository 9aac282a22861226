// The type of an operation on the database's cluster, and assertions that several operations share.

import assert from "node:assert/strict";
import type { Random } from "../../../proto/base/random.ts";
import { isAlive } from "../../cluster/support/processes.ts";
import type { DatabaseLab, DatabaseTask } from "./database-lab.ts";

export interface Situation {
  readonly database: DatabaseLab;
  /** The task that runs when the operation begins. */
  readonly task: DatabaseTask;
  readonly random: Random;
}

/** Begins on a healthy cluster, and ends with every machine running and active. */
export type Operation = (situation: Situation) => Promise<void>;

/** Longer than the default restart delay: a replacement that must not start would have started. */
export const REPLACEMENT_MS = 8_000;

export async function assertUndisturbed({ database, task }: Situation): Promise<void> {
  assert.deepEqual(await database.task(), task, "the database's task was replaced");
  assert.ok(isAlive(task.pid), "the database's process has ended");
}

export function pick<T>(random: Random, items: readonly T[]): T {
  const item = items[random.int(0, items.length)];
  assert.ok(item !== undefined);
  return item;
}
