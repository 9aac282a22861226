// Runs the migrations of the cluster's state on the leader: once before it starts its services, and then in the
// background until the upgrade has ended and the rest may run.

import { AssertionError } from "../../../proto/base/assert.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { errorText, isSwarmError } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { retry } from "../../../proto/base/retry.ts";
import { LEVEL } from "../../../proto/model/levels.ts";
import { isMigrated } from "../../../proto/model/migrated.ts";
import type { GroupLog } from "../../persistence/replication/group-log.ts";
import { END_OF_MIGRATIONS, migrateState } from "./run.ts";
import type { Store } from "../../persistence/store/store.ts";

const RETRY_MS = 50;
/** Managers report their versions outside the store, so no commit announces that the level may rise. */
const POLL_MS = 1_000;
const FAILED_RETRY_MS = 60_000;

export interface MigrateDeps {
  readonly store: Store;
  readonly log: Pick<GroupLog, "readBarrier">;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * A faulty migration is logged and does not keep the leader from working, because only a leader can roll the upgrade
 * back. Rejects when the signal aborts.
 */
export async function migrateAsLeader(deps: MigrateDeps, signal: AbortSignal): Promise<"ok" | "failed"> {
  const { clock, log, logger, store } = deps;
  const attempt = async (): Promise<void> => {
    // A new leader may not have applied its predecessor's last writes yet.
    await log.readBarrier(signal);
    if (await migrateState(store)) logger.info("the cluster's state is migrated to this release");
  };
  const retryIf = (error: unknown): boolean => isSwarmError(error, "Unavailable", "Internal", "ResourceExhausted");
  try {
    await retry({ clock, signal, delay: RETRY_MS, retryIf }, attempt);
    return "ok";
  } catch (error) {
    if (signal.aborted || error instanceof AssertionError) throw error;
    logger.error("failed to migrate the cluster's state; retrying later", { error: errorText(error) });
    return "failed";
  }
}

/** Resolves when the state is migrated. `failed` contains "migrations" while the last attempt has failed. */
export async function finishMigrations(deps: MigrateDeps, failed: Set<string>, signal: AbortSignal): Promise<void> {
  const { clock, store } = deps;
  while (!isMigrated(store.view(), LEVEL)) {
    if ((await migrateAsLeader(deps, signal)) === "failed") {
      failed.add("migrations");
      await clock.sleep(FAILED_RETRY_MS, signal);
    } else {
      failed.delete("migrations");
      while (!store.supports(END_OF_MIGRATIONS)) await clock.sleep(POLL_MS, signal);
    }
  }
}
