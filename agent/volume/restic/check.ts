// Verifies a repository, and finds the backups that its damage affects. It writes nothing, not even a lock, so backups
// continue meanwhile.

import { createHash } from "node:crypto";
import { errorText, isSwarmError } from "../../../proto/base/errors.ts";
import { shortList } from "../../../proto/base/text.ts";
import type { RepositoryDamage } from "../../../proto/gen/backup-specs.ts";
import { CORRUPT_PACKS_MAX, damageMark, packPath } from "../../../proto/model/volume/damage.ts";
import type { DataShare } from "../../../proto/model/volume/repository.ts";
import { affectedSnapshots } from "./affected.ts";
import { resticFailure } from "./failure.ts";
import { eachLine } from "./lines.ts";
import { listFiles } from "./pack-index.ts";
import { LONG, type Remote } from "./restic.ts";
import { listBackups } from "./snapshots.ts";

const MARKS_MAX = 10_000;
const BLOBS_MAX = 200_000;
const NAMED_MAX = 3;
const SUSPECT_PACK = /^(?:Pack ID does not match, want|pack) ([0-9a-f]{64})(?!: not referenced| contained in)/;
const LOST_BLOB = /(?:blob|id) ([0-9a-f]{64}) not found in (?:index|repository)$/;
const CORRUPT_BLOB = /blob (?:<tree\/)?([0-9a-f]{8,64}).*ciphertext verification failed/;
const CORRUPT_SNAPSHOT = /^error: .*<snapshot\/([0-9a-f]+)>.*invalid data/;

/** What restic reported. Its other errors, such as those of the network, prove no damage. */
interface Findings {
  readonly packs: Set<string>;
  /** One for each damaged directory. */
  readonly blobs: Set<string>;
  readonly snapshots: Set<string>;
  hasCorruptTree: boolean;
  failure: Error | undefined;
}

export async function findDamage(
  remote: Remote,
  share: DataShare | undefined,
  signal: AbortSignal,
): Promise<RepositoryDamage | undefined> {
  const { damage: known } = remote.repository;
  const { blobs, failure, hasCorruptTree, packs, snapshots } = await runCheck(remote, share, signal);
  const packIds = await corruptPacks(remote, new Set([...(known?.packIds ?? []), ...packs]), signal);
  // Only reading a file tells that the corrupt directory is in it.
  if (hasCorruptTree && packIds.length === 0 && share?.parts !== 1)
    return findDamage(remote, { part: 1, parts: 1 }, signal);
  const files = [...packIds.map(packPath), ...[...snapshots].map((id) => `snapshots/${id}*`)];
  if (files.length === 0 && blobs.size === 0) {
    if (failure !== undefined) throw failure;
    return undefined;
  }
  const summary = files.length === 0 ? "data is missing" : `it has corrupt files (${shortList(files, NAMED_MAX)})`;
  try {
    const lacking = await affectedSnapshots(remote, { kind: "blob", ids: [...blobs] }, signal);
    const corrupted = await affectedSnapshots(remote, { kind: "pack", ids: packIds }, signal);
    const { backups } = await listBackups(remote, undefined, signal);
    const backupIds = backups.filter(({ id }) => lacking.has(id) || corrupted.has(id)).map(({ id }) => damageMark(id));
    return { summary, packIds, backupIds: backupIds.slice(0, MARKS_MAX), isPartial: backupIds.length > MARKS_MAX };
  } catch (error) {
    signal.throwIfAborted();
    if (!isSwarmError(error)) throw error;
    const unknown = `${summary}, and any backup may be affected (${errorText(error)})`;
    return { summary: unknown, packIds, backupIds: known?.backupIds ?? [], isPartial: true };
  }
}

async function runCheck(remote: Remote, share: DataShare | undefined, signal: AbortSignal): Promise<Findings> {
  const { repository, restic } = remote;
  const [packs, blobs, snapshots] = [new Set<string>(), new Set<string>(), new Set<string>()];
  const found: Findings = { packs, blobs, snapshots, hasCorruptTree: false, failure: undefined };
  let isNewTree = false;
  const onErrors = eachLine((line) => {
    const take = (ids: Set<string>, pattern: RegExp): boolean => {
      const id = pattern.exec(line)?.[1];
      if (id !== undefined && ids.size < BLOBS_MAX) ids.add(id);
      return id !== undefined;
    };
    take(packs, SUSPECT_PACK);
    take(snapshots, CORRUPT_SNAPSHOT);
    if (line.startsWith("error for tree")) isNewTree = true;
    else if (isNewTree && take(blobs, LOST_BLOB)) isNewTree = false;
    else if (isNewTree && take(blobs, CORRUPT_BLOB)) found.hasCorruptTree = true;
  });
  const args = ["check", "--quiet", ...(share ? [`--read-data-subset=${share.part}/${share.parts}`] : [])];
  const exit = await restic.run(repository, { args, onErrors, access: "extract", limits: LONG, accepts: [1] }, signal);
  return exit.code === 0 ? found : { ...found, failure: resticFailure(repository, exit) };
}

/** A file's name is its hash. Reading it again rules out a failed download, and notices a file that was put back. */
async function corruptPacks(remote: Remote, suspects: ReadonlySet<string>, signal: AbortSignal): Promise<string[]> {
  const corrupt: string[] = [];
  if (suspects.size === 0) return corrupt;
  const stored = await listFiles(remote, "packs", signal);
  for (const id of [...suspects].filter((each) => stored.has(each))) {
    const hash = createHash("sha256");
    const command = { args: ["--no-cache", "cat", "pack", id], onOutput: (chunk: Buffer) => void hash.update(chunk) };
    await remote.restic.run(remote.repository, { ...command, access: "read", limits: LONG }, signal);
    if (hash.digest("hex") !== id && corrupt.push(id) === CORRUPT_PACKS_MAX) break;
  }
  return corrupt;
}
