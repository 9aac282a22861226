// Removes backups, unused data, wrong index entries and locks. restic can exit with 0 although it deleted nothing.

import { shortList } from "../../../proto/base/text.ts";
import { inBatches } from "../../../proto/base/arrays.ts";
import { shortBackupId } from "../../../proto/model/volume/backup-health.ts";
import { hasCause, repositoryError } from "./failure.ts";
import { listFiles } from "./pack-index.ts";
import { keepReserve, releaseReserve } from "./reserve.ts";
import { LONG, type Outcome, SHORT, type Remote } from "./restic.ts";
import { HOST, INCOMPLETE, isSnapshotId } from "./tags.ts";

const IDS_PER_RUN = 1_000;
/** Limits how long a prune keeps backups waiting. The next one continues. */
const REPACK_MAX = "5G";

export async function forget(remote: Remote, ids: readonly string[], signal: AbortSignal): Promise<void> {
  for (const part of inBatches(ids, IDS_PER_RUN)) {
    const batch = part.filter(isSnapshotId);
    await evenIfFull(remote, { args: ["forget", ...batch] }, signal);
    const stored = await listFiles(remote, "snapshots", signal);
    const left = batch.filter((id) => stored.has(id)).map(shortBackupId);
    if (left.length > 0) throw notDeleted(remote, `backup ${shortList(left, 3)}`);
  }
}

export async function prune(remote: Remote, extent: "routine" | "thorough", signal: AbortSignal): Promise<void> {
  if (extent === "thorough") await forget(remote, await discardedSnapshots(remote, signal), signal);
  const args = ["prune", "--quiet", extent === "thorough" ? "--max-unused=0" : `--max-repack-size=${REPACK_MAX}`];
  // Files that are partly in use can be freed only by writing new ones.
  const { stderr } = await evenIfFull(remote, { args, ifFull: ["prune", "--quiet", "--max-repack-size=0"] }, signal);
  if (stderr.includes("unable to remove")) throw notDeleted(remote, "unused data");
  await keepReserve(remote, signal);
}

export async function repairIndex(remote: Remote, signal: AbortSignal): Promise<void> {
  // From 0.16 the command is `repair index`, and this is its alias.
  await evenIfFull(remote, { args: ["--no-cache", "rebuild-index", "--quiet"] }, signal);
}

export async function unlock(remote: Remote, which: "all" | "expired", signal: AbortSignal): Promise<number> {
  const before = await listFiles(remote, "locks", signal);
  if (before.size === 0) return 0;
  const args = ["unlock", ...(which === "all" ? ["--remove-all"] : [])];
  await remote.restic.run(remote.repository, { args, access: "write", limits: SHORT }, signal);
  const after = await listFiles(remote, "locks", signal);
  // A backup that was waiting may already have a new lock.
  if (![...before].some((id) => after.has(id))) return before.size;
  if (which === "all") throw notDeleted(remote, "a lock");
  const text = "a lock is less than 30 minutes old; wait, or add --force if you are sure that its process has exited";
  throw repositoryError(remote.repository, { code: "FailedPrecondition", text });
}

async function discardedSnapshots({ repository, restic }: Remote, signal: AbortSignal): Promise<readonly string[]> {
  const found = await restic.query(repository, ["snapshots", `--host=${HOST}`, `--tag=${INCOMPLETE}`], signal);
  return ((found ?? []) as readonly { readonly id: string }[]).map(({ id }) => id);
}

async function evenIfFull(
  remote: Remote,
  { args, ifFull = args }: { readonly args: readonly string[]; readonly ifFull?: readonly string[] },
  signal: AbortSignal,
): Promise<Outcome> {
  const { repository, restic } = remote;
  try {
    return await restic.run(repository, { args, access: "write", limits: LONG }, signal);
  } catch (error) {
    if (!hasCause(error, "full")) throw error;
  }
  await releaseReserve(remote, signal);
  return restic.run(repository, { args: ifFull, access: "write", limits: LONG }, signal).catch((error: unknown) => {
    if (!hasCause(error, "full")) throw error;
    const text =
      "it has no room for the lock and index that freeing space needs; add a little space or raise the quota";
    throw repositoryError(repository, { code: "ResourceExhausted", cause: "full", text });
  });
}

function notDeleted({ repository }: Remote, what: string): Error {
  const text = `the storage did not delete ${what}; check that the credentials may delete files, and any object lock`;
  return repositoryError(repository, { code: "FailedPrecondition", text });
}
