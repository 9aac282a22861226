// Creates, lists and removes the snapshots that hold backups.

import { sanitizeLine } from "../../../proto/base/sanitize.ts";
import type { BackupRepository } from "../../../proto/gen/backup-specs.ts";
import type { BackupListing, StoredBackup } from "../../../proto/model/volume/repository.ts";
import { repositoryError } from "./failure.ts";
import { type Command, LONG, type Restic, SHORT } from "./restic.ts";
import { type Description, HOST, INCOMPLETE, backupOf, isSnapshotId, subjectTag, tagsOf } from "./tags.ts";

const LISTED_MAX = 5_000;
/** In one call. The next one continues. */
const FORGOTTEN_MAX = 1_000;
/** Longer than a killed process's lock lasts. */
const LOCK_WAIT_MS = 35 * 60_000;
const LINE_CHARS_MAX = 1_048_576;
const SOME_FILES_UNREADABLE = 3;

/** A repository, and the program that reaches it. */
export interface Remote {
  readonly restic: Restic;
  readonly repository: BackupRepository;
}

export interface NewSnapshot extends Pick<Command, "files" | "mounts"> {
  readonly description: Description;
  readonly onProgress?: (doneBytes: number) => void;
}

/** Stores the files and mounts under the names that restic sees, and returns the snapshot's full ID. */
export async function createSnapshot(remote: Remote, snapshot: NewSnapshot, signal: AbortSignal): Promise<string> {
  const { repository, restic } = remote;
  const { description, files = {}, mounts = [], onProgress } = snapshot;
  const paths = [...mounts.map(({ target }) => target), ...Object.keys(files).map((name) => `/${name}`)];
  // Without --force, restic skips files whose metadata is unchanged, which proves nothing about a copy.
  const args = ["backup", "--json", "--force", `--host=${HOST}`, `--tag=${tagsOf(description).join(",")}`, ...paths];
  let id = "";
  const onOutput = jsonLines((message) => {
    if (typeof message["bytes_done"] === "number") onProgress?.(message["bytes_done"]);
    if (typeof message["snapshot_id"] === "string") id = message["snapshot_id"];
  });
  const command = { args, files, mounts, onOutput, limits: LONG, lockWaitMs: LOCK_WAIT_MS };
  const exit = await restic.run(repository, { ...command, access: "write", accepts: [SOME_FILES_UNREADABLE] }, signal);
  if (exit.code === 0) return (await findBackup(remote, id, signal)).id;
  // Unlike forget, this works without an exclusive lock. It must run even if the job is being cancelled.
  const retag = ["--no-lock", "tag", `--set=${INCOMPLETE}`, id];
  if (isSnapshotId(id))
    await restic.run(repository, { args: retag, access: "write", limits: SHORT }, new AbortController().signal);
  const why = sanitizeLine(exit.stderr).slice(-400);
  throw repositoryError(repository, {
    code: "Unavailable",
    text: `restic could not read some files, so the backup was discarded; check this node's disk (${why})`,
  });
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

export async function forget(remote: Remote, all: readonly string[], signal: AbortSignal): Promise<number> {
  const { repository, restic } = remote;
  const ids = all.slice(-FORGOTTEN_MAX);
  if (ids.length > 0) await restic.run(repository, { args: ["forget", ...ids], access: "write", limits: LONG }, signal);
  return ids.length;
}

async function backups(remote: Remote, filter: readonly string[], signal: AbortSignal): Promise<StoredBackup[]> {
  const snapshots = await remote.restic.query(remote.repository, ["snapshots", ...filter], signal);
  return (Array.isArray(snapshots) ? snapshots : [])
    .flatMap((snapshot) => backupOf(snapshot) ?? [])
    .sort((a, b) => b.createdAtMs - a.createdAtMs);
}

function jsonLines(take: (message: Readonly<Record<string, unknown>>) => void): (chunk: Buffer) => void {
  let rest = "";
  return (chunk) => {
    const lines = (rest + chunk.toString()).split("\n");
    rest = (lines.pop() ?? "").slice(0, LINE_CHARS_MAX);
    for (const line of lines) take(objectIn(line));
  };
}

function objectIn(line: string): Readonly<Record<string, unknown>> {
  try {
    return { ...(JSON.parse(line.slice(line.indexOf("{"))) as object) };
  } catch {
    // restic also prints plain notes.
    return {};
  }
}
