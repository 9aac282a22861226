// Redis state that survives a daemon restart: whether the cluster has a Redis, and the losses not yet reported. The
// address and password are not stored, and come only from a manager.

import { rmSync } from "node:fs";
import { writeAtomicBlocking } from "../../proto/base/durable.ts";
import { errorText } from "../../proto/base/errors.ts";
import { readJsonFileBlocking } from "../../proto/base/json-file.ts";
import type { Logger } from "../../proto/base/log.ts";
import type { LossPeriod } from "./losses.ts";

const VERSION = 1;

export interface StateFile {
  readonly path: string;
  readonly logger: Logger;
}

/** Returns undefined if the cluster has no Redis. */
export function loadState({ logger, path }: StateFile): readonly LossPeriod[] | undefined {
  const message = "failed to read the Redis state file; earlier record losses are unknown";
  return readJsonFileBlocking(path, {
    bestEffort: true,
    decode: ({ losses, version }: { version: number; losses: LossPeriod[] }) => {
      if (version > VERSION) throw new Error("written by a newer version of tsswarm");
      return losses.filter(({ day }) => Number.isInteger(day));
    },
    onDamaged: (error) => logger.warn(message, { path, error: errorText(error) }),
    ifDamaged: [],
  });
}

export function saveState({ logger, path }: StateFile, losses: readonly LossPeriod[] | undefined): void {
  try {
    if (losses === undefined) rmSync(path, { force: true });
    else writeAtomicBlocking(path, JSON.stringify({ version: VERSION, losses }), `${path}.new`);
  } catch (error) {
    logger.warn("failed to save the Redis state file", { path, error: errorText(error) });
  }
}
