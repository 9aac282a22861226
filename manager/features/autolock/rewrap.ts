// Moves a running manager's disk to another unlock key, or to none. It also replaces the keys below that one, so an
// earlier copy of the disk does not help to read a later one. After a failure or a crash, it is simply run again.

import type { Clock } from "../../../proto/base/clock.ts";
import { SwarmError } from "../../../proto/base/errors.ts";
import type { DiskLock } from "../../../proto/model/autolock/disk-lock.ts";
import type { HistoryStore } from "../history/history-store.ts";
import type { RaftStorage } from "../../persistence/replication/storage/raft-storage.ts";

const SNAPSHOT_MS = 60_000;
const POLL_MS = 100;

export interface RewrapDeps extends LogRewriteDeps {
  readonly lock: DiskLock;
  readonly history: Pick<HistoryStore, "rewrap">;
}

export interface LogRewriteDeps {
  readonly storage: Pick<RaftStorage, "retireKeys" | "dropRetired">;
  /** Replaces the node's key and certificate, which the leader records in the log. */
  readonly renewNodeKey: (signal: AbortSignal) => Promise<void>;
  readonly requestSnapshot: () => void;
  readonly clock: Clock;
}

export async function rewrap(deps: RewrapDeps, unlockKey: string, signal: AbortSignal): Promise<void> {
  const { history, lock } = deps;
  // Turning autolock on takes two rounds: the first round's disk key was stored unencrypted and may survive in freed
  // blocks, so the second round replaces it.
  do {
    await lock.begin(unlockKey);
    await history.rewrap();
    await rewriteLog(deps, signal);
    await lock.finish();
  } while (!lock.isAt(unlockKey));
}

/** Replaces the log and snapshots by a snapshot under a new key, so that nothing overwritten stays readable. */
export async function rewriteLog(deps: LogRewriteDeps, signal: AbortSignal): Promise<void> {
  const { clock, storage } = deps;
  await storage.retireKeys();
  // Renewing the node's key writes a log entry. That entry starts a new segment, so the next snapshot can cover all the
  // old ones.
  await deps.renewNodeKey(signal);
  const deadlineMs = clock.monotonicMs() + SNAPSHOT_MS;
  while (!(await storage.dropRetired())) {
    if (clock.monotonicMs() > deadlineMs)
      throw new SwarmError("DeadlineExceeded", "the old log files could not be replaced by a snapshot");
    deps.requestSnapshot();
    await clock.sleep(POLL_MS, signal);
  }
}
