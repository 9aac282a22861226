// The repository's index, which says what each pack file holds. restic never stores again what the index lists, and a
// reader loads it only once.

import { SwarmError, isSwarmError } from "../../../proto/base/errors.ts";
import { resticFailure } from "./failure.ts";
import { eachLine } from "./lines.ts";
import { LONG, SHORT, type Remote } from "./restic.ts";

const MISMATCH = /^pack [0-9a-f]+: (?:does not exist|unexpected file size)|error loading index.*(?:invalid|ciphertext)/;
const READS_MAX = 3;

/** Returns the IDs of the repository's files of one kind, without reading them. */
export async function listFiles(
  { repository, restic }: Remote,
  kind: "index" | "locks" | "packs" | "snapshots",
  signal: AbortSignal,
): Promise<ReadonlySet<string>> {
  const { stdout } = await restic.run(repository, { args: ["list", kind], access: "read", limits: SHORT }, signal);
  return new Set(stdout.match(/^[0-9a-f]{64}$/gm));
}

/** Whether the index is readable, and every pack file in it exists with its size. It reads no backup. */
export async function isIndexSound(remote: Remote, signal: AbortSignal): Promise<boolean> {
  // There is no lock, so a prune can remove files between the two listings.
  if (await compareIndex(remote, signal).catch((error: unknown) => isRace(error))) return true;
  return compareIndex(remote, signal);
}

function isRace(error: unknown): false {
  if (isSwarmError(error, "Unavailable")) return false;
  throw error;
}

async function compareIndex({ repository, restic }: Remote, signal: AbortSignal): Promise<boolean> {
  const found = { mismatches: 0 };
  const enough = new SwarmError("Cancelled", "the pack files are checked");
  const onErrors = eachLine((line) => (found.mismatches += Number(MISMATCH.test(line))));
  // The next phase reads every directory of every backup, and restic has no option to skip it.
  const onOutput = eachLine((line) => {
    if (line.startsWith("check snapshots")) throw enough;
  });
  const command = { args: ["--no-cache", "check"], onErrors, onOutput, limits: LONG, accepts: [1] };
  try {
    const exit = await restic.run(repository, { ...command, access: "read" }, signal);
    if (exit.code !== 0 && found.mismatches === 0) throw resticFailure(repository, exit);
  } catch (error) {
    if (error !== enough) throw error;
  }
  return found.mismatches === 0;
}

/**
 * Repeats a read that failed while something pruned the repository, such as another cluster. A prune replaces index
 * files before it deletes data that it has moved, so that is the sign.
 */
export async function despitePrune<T>(remote: Remote, read: () => Promise<T>, signal: AbortSignal): Promise<T> {
  for (let attempt = 1; ; attempt += 1) {
    const before = await listFiles(remote, "index", signal);
    try {
      return await read();
    } catch (error) {
      if (attempt === READS_MAX || !isSwarmError(error)) throw error;
      const after = await listFiles(remote, "index", signal).catch(() => before);
      if ([...before].every((id) => after.has(id))) throw error;
    }
  }
}
