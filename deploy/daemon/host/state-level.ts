// Records the format level of the state directory, covering all files that have no version of their own. A daemon that
// is too old for the directory fails before it changes anything.

import { rm } from "node:fs/promises";
import { join } from "node:path";
import { preconditionError } from "../../../proto/base/errors.ts";
import { writeAtomic } from "../../../proto/base/durable.ts";
import { readTextIfExists } from "../../../proto/base/optional-files.ts";
import { LEVEL, VERSION } from "../../../proto/model/levels.ts";

/**
 * Raise this to the level of the first release that writes state which earlier releases would misread. Adding a field
 * does not require it. Such state must not be written while an upgrade holds the level.
 */
const STATE_LEVEL = 1;
const HOLD_FILE = "held-level";

interface StateLevel {
  readonly needsLevel: number;
  /** The version that first required this level. */
  readonly writtenBy: string;
}

/**
 * Throws FailedPrecondition if the directory needs a newer daemon. Otherwise records this daemon's level if it is
 * higher. Returns whether the directory had a level, which 0.1.0 did not record.
 */
export async function claimStateLevel(stateDir: string): Promise<boolean> {
  const path = join(stateDir, "level.json");
  const found = await read(path);
  if (found !== undefined && found.needsLevel > LEVEL)
    throw preconditionError(
      `state directory ${stateDir} was written by tsswarm ${found.writtenBy}, and this is ${VERSION}: install ${found.writtenBy} or later, ` +
        "or choose another --state-dir",
    );
  await raiseStateLevel(stateDir, Math.min(STATE_LEVEL, await heldLevel(stateDir)));
  return found !== undefined;
}

/** Keeps daemons below this level away from the directory. Call it before writing what they would misread. */
export async function raiseStateLevel(stateDir: string, needsLevel: number): Promise<void> {
  const path = join(stateDir, "level.json");
  if (((await read(path))?.needsLevel ?? 0) >= needsLevel) return;
  if (needsLevel > (await heldLevel(stateDir)))
    throw preconditionError(
      'the previous release could not read this change to the node: run "tsswarm system upgrade --finish" first',
    );
  const level: StateLevel = { needsLevel, writtenBy: VERSION };
  await writeAtomic(path, `${JSON.stringify(level)}\n`, { sync: true });
}

/** Keeps the directory readable for this release while a later one is on trial. */
export function holdStateLevel(stateDir: string): Promise<void> {
  return writeAtomic(join(stateDir, HOLD_FILE), `${LEVEL}\n`, { sync: true });
}

export async function releaseStateLevel(stateDir: string): Promise<void> {
  await rm(join(stateDir, HOLD_FILE), { force: true });
  await raiseStateLevel(stateDir, STATE_LEVEL);
}

async function heldLevel(stateDir: string): Promise<number> {
  return Number((await readTextIfExists(join(stateDir, HOLD_FILE))) ?? Infinity);
}

/** Returns undefined if the file is missing or a crash left it empty. */
async function read(path: string): Promise<StateLevel | undefined> {
  const text = (await readTextIfExists(path)) ?? "";
  const found = /^\{"needsLevel":(\d{1,4}),"writtenBy":"([\w.+-]{1,64})"/.exec(text);
  return found === null ? undefined : { needsLevel: Number(found[1]), writtenBy: found[2] ?? "" };
}
