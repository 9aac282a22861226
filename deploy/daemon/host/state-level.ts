// Records the format level of the state directory, covering all files that have no version of their own. A daemon that
// is too old for the directory fails before it changes anything.

import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { preconditionError } from "../../../proto/base/errors.ts";
import { writeAtomic } from "../../../proto/base/durable.ts";
import { readTextIfExists } from "../../../proto/base/optional-files.ts";
import { LEVEL, VERSION } from "../../../proto/model/levels.ts";

/** The previous release reads what this one writes. Older ones would misread it. */
const STATE_LEVEL = LEVEL - 1;
const HOLD_FILE = "held-level";

interface StateLevel {
  readonly needsLevel: number;
  /** The version that first required this level. */
  readonly writtenBy: string;
}

/** Returns 0 if the directory has no level. Throws FailedPrecondition if it needs a newer daemon. */
export async function readStateLevel(stateDir: string): Promise<number> {
  const found = await read(join(stateDir, "level.json"));
  if (found !== undefined && found.needsLevel > LEVEL)
    throw preconditionError(
      `state directory ${stateDir} was written by tsswarm ${found.writtenBy}, and this is ${VERSION}: install ${found.writtenBy} or later, ` +
        "or choose another --state-dir",
    );
  return found?.needsLevel ?? 0;
}

/** Locks out the releases that cannot use the directory any more. One without a level has none to return to. */
export async function claimStateLevel(stateDir: string): Promise<void> {
  const wanted = (await readStateLevel(stateDir)) === 0 ? LEVEL : STATE_LEVEL;
  await raiseStateLevel(stateDir, Math.min(wanted, await heldLevel(stateDir)));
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

export function isStateLevelHeld(stateDir: string): boolean {
  return existsSync(join(stateDir, HOLD_FILE));
}

/** A finished upgrade locks out the previous release, so the migrations need not run again. */
export async function releaseStateLevel(
  stateDir: string,
  { isFinished }: { readonly isFinished: boolean },
): Promise<void> {
  await rm(join(stateDir, HOLD_FILE), { force: true });
  await raiseStateLevel(stateDir, isFinished ? LEVEL : STATE_LEVEL);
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
