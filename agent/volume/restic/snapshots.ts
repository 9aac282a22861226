// Creates and lists the snapshots that hold backups.

import { objectOrEmpty, tryParseJson } from "../../../proto/base/json.ts";
import { sanitizeLine } from "../../../proto/base/sanitize.ts";
import { CORRUPT_PACKS_MAX, withMarks } from "../../../proto/model/volume/damage.ts";
import { type BackupListing, type StoredBackup, missingDataError } from "../../../proto/model/volume/repository.ts";
import { affectedSnapshots } from "./affected.ts";
import { repositoryError } from "./failure.ts";
import { eachLine } from "./lines.ts";
import { isIndexSound } from "./pack-index.ts";
import { keepReserve } from "./reserve.ts";
import { type Command, LONG, type Remote, SHORT } from "./restic.ts";
import { type Description, HOST, INCOMPLETE, backupOf, isSnapshotId, subjectTag, tagsOf } from "./tags.ts";

const LISTED_MAX = 100_000;
/** Longer than a killed process's lock lasts. */
const LOCK_WAIT_MS = 35 * 60_000;
const SOME_FILES_UNREADABLE = 3;

export interface NewSnapshot extends Pick<Command, "files" | "mounts" | "onWaiting"> {
  readonly description: Description;
  readonly onProgress?: (doneBytes: number) => void;
  /** Called once the files are read. If it rejects, the snapshot is discarded. */
  readonly verify?: (() => Promise<void>) | undefined;
}

/** Stores the files and mounts under the names that restic sees, and returns the snapshot's full ID. */
export async function createSnapshot(remote: Remote, snapshot: NewSnapshot, signal: AbortSignal): Promise<string> {
  const { repository, restic } = remote;
  const { description, files = {}, mounts = [], onProgress, onWaiting } = snapshot;
  const paths = [...mounts.map(({ target }) => target), ...Object.keys(files).map((name) => `/${name}`)];
  // Without --force, restic skips files whose metadata is unchanged, which proves nothing about a copy.
  const args = ["backup", "--json", "--force", `--host=${HOST}`, `--tag=${tagsOf(description).join(",")}`, ...paths];
  let id = "";
  const onOutput = eachLine((line) => {
    const message = objectIn(line);
    if ("message_type" in message) onWaiting?.("");
    if (typeof message["bytes_done"] === "number") onProgress?.(message["bytes_done"]);
    if (typeof message["snapshot_id"] === "string") id = message["snapshot_id"];
  });
  if (!(await isIndexSound(remote, signal))) throw missingDataError(repository);
  const command = { args, files, mounts, onOutput, onWaiting, limits: LONG, lockWaitMs: LOCK_WAIT_MS };
  const exit = await restic.run(repository, { ...command, access: "write", accepts: [SOME_FILES_UNREADABLE] }, signal);
  try {
    if (exit.code !== 0) {
      const why = sanitizeLine(exit.stderr).slice(-400);
      const text = `restic could not read some files, so the backup was discarded; check this node's disk (${why})`;
      throw repositoryError(repository, { code: "Unavailable", text });
    }
    await snapshot.verify?.();
    await checkAvoidsCorruption(remote, id, signal);
  } catch (error) {
    // Unlike forget, this works without an exclusive lock. It must run even if the job is being cancelled.
    const retag = ["--no-lock", "tag", `--set=${INCOMPLETE}`, id];
    if (isSnapshotId(id))
      await restic.run(repository, { args: retag, access: "write", limits: SHORT }, new AbortController().signal);
    throw error;
  }
  await keepReserve(remote, signal);
  return (await findBackup(remote, id, signal)).id;
}

async function checkAvoidsCorruption(remote: Remote, snapshotId: string, signal: AbortSignal): Promise<void> {
  const ids = remote.repository.damage?.packIds ?? [];
  const affected = await affectedSnapshots(remote, { kind: "pack", ids, snapshotId }, signal);
  if (affected.size === 0 && ids.length < CORRUPT_PACKS_MAX) return;
  const text =
    "the backup was discarded because it needs a corrupt file; 'tsswarm volume destination check' says what to do";
  throw repositoryError(remote.repository, { code: "FailedPrecondition", text });
}

export async function listBackups(
  remote: Remote,
  volume: string | undefined,
  signal: AbortSignal,
): Promise<BackupListing> {
  const all = await backups(remote, volume === undefined ? [] : [`--tag=${subjectTag(volume)}`], signal);
  return { backups: all.slice(0, LISTED_MAX), isTruncated: all.length > LISTED_MAX };
}

/** Throws NotFound. */
export async function findBackup(remote: Remote, id: string, signal: AbortSignal): Promise<StoredBackup> {
  const found = isSnapshotId(id) ? await backups(remote, [id], signal) : [];
  if (found[0]?.id.startsWith(id) === true) return found[0];
  const text = `there is no backup ${JSON.stringify(sanitizeLine(id.slice(0, 64)))}; choose one that is listed`;
  throw repositoryError(remote.repository, { code: "NotFound", text });
}

async function backups(remote: Remote, filter: readonly string[], signal: AbortSignal): Promise<StoredBackup[]> {
  const snapshots = await remote.restic.query(remote.repository, ["snapshots", ...filter], signal);
  const found = (Array.isArray(snapshots) ? snapshots : []).flatMap((snapshot) => backupOf(snapshot) ?? []);
  return withMarks(remote.repository, found).sort((a, b) => b.createdAtMs - a.createdAtMs);
}

function objectIn(line: string): Readonly<Record<string, unknown>> {
  // restic also prints plain notes.
  return objectOrEmpty(tryParseJson(line.slice(line.indexOf("{"))));
}
