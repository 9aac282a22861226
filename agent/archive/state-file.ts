// What a daemon leaves for the next one: that the cluster has a Redis, and the losses that readers were not told yet. Where that Redis is
// and its password only a manager tells.

import { existsSync, readFileSync, rmSync } from "node:fs";
import { writeAtomicBlocking } from "../../proto/base/durable.ts";
import { errorText } from "../../proto/base/errors.ts";
import type { Logger } from "../../proto/base/log.ts";
import type { Spell } from "./losses.ts";

const VERSION = 1;

export interface StateFile {
  readonly path: string;
  readonly logger: Logger;
}

/** Undefined: the cluster has no Redis. */
export function loadState({ logger, path }: StateFile): readonly Spell[] | undefined {
  if (!existsSync(path)) return undefined;
  try {
    const { losses, version } = JSON.parse(readFileSync(path, "utf8")) as { version: number; losses: Spell[] };
    if (version > VERSION) throw new Error("a newer version of tsswarm wrote it");
    return losses.filter(({ day }) => Number.isInteger(day));
  } catch (error) {
    logger.warn("cannot read which records were lost before this start", { path, error: errorText(error) });
    return [];
  }
}

export function saveState({ logger, path }: StateFile, losses: readonly Spell[] | undefined): void {
  try {
    if (losses === undefined) rmSync(path, { force: true });
    else writeAtomicBlocking(path, JSON.stringify({ version: VERSION, losses }), `${path}.new`);
  } catch (error) {
    logger.warn("cannot note the state of Redis for the next start", { path, error: errorText(error) });
  }
}
