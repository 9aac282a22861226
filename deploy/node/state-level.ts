// Which programs can read this machine's state folder: one file for all the others in it that have no version of their own. A program that
// is too old for the folder says so before it touches anything.

import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { SwarmError } from "../../proto/base/errors.ts";
import { diskErrorCode } from "../../proto/base/disk.ts";
import { writeAtomic } from "../../proto/base/durable.ts";
import { LEVEL, VERSION } from "../../proto/model/levels.ts";

/** Raised to the level of the release that first writes something here which the ones before would misread. New fields are no such thing. */
const STATE_LEVEL = 1;

interface StateLevel {
  readonly needsLevel: number;
  /** Version of the program that first needed it. */
  readonly writtenBy: string;
}

/** Throws FailedPrecondition for a folder that a newer program has changed, and notes it where this one does so. */
export async function claimStateLevel(stateDir: string): Promise<void> {
  const path = join(stateDir, "level.json");
  const found = await read(path);
  if (found !== undefined && found.needsLevel > LEVEL)
    throw new SwarmError(
      "FailedPrecondition",
      `state folder ${stateDir} was written by tsswarm ${found.writtenBy}, and this is ${VERSION}: install ${found.writtenBy} or later, ` +
        "or choose another --state-dir",
    );
  if (found !== undefined && found.needsLevel >= STATE_LEVEL) return;
  const level: StateLevel = { needsLevel: STATE_LEVEL, writtenBy: VERSION };
  await writeAtomic(path, `${JSON.stringify(level)}\n`, { sync: true });
}

/** Undefined where there is none, or one that a crash left empty. */
async function read(path: string): Promise<StateLevel | undefined> {
  const text = await readFile(path, "utf8").catch((error: unknown) => {
    if (diskErrorCode(error) === "ENOENT") return "";
    throw error;
  });
  const found = /^\{"needsLevel":(\d{1,4}),"writtenBy":"([\w.+-]{1,64})"/.exec(text);
  return found === null ? undefined : { needsLevel: Number(found[1]), writtenBy: found[2] ?? "" };
}
