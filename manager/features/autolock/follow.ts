// Keeps this manager's disk on the cluster's unlock key, and tells the leader when it is.

import { Backoff } from "../../../proto/base/backoff.ts";
import { errorText } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import type { Random } from "../../../proto/base/random.ts";
import { retry } from "../../../proto/base/retry.ts";
import type { Store } from "../../persistence/store/store.ts";
import { autolockOf } from "../../lifecycle/cluster/unlock-key.ts";
import { WorkerLoop } from "../../persistence/store/worker-loop.ts";
import { type RewrapDeps, rewrap } from "./rewrap.ts";

const RETRY_FIRST_MS = 500;
const RETRY_MAX_MS = 60_000;
/** Waiting for a quorum costs nothing, so it is retried sooner. */
const QUORUM_RETRY_MS = 1_000;
const CHECK_MS = 1_000;

export interface FollowDeps extends RewrapDeps {
  readonly nodeId: string;
  readonly store: Pick<Store, "subscribe" | "view">;
  /** Resolves with true when the store holds every committed change, and with false without a quorum. */
  readonly catchUp: (signal: AbortSignal) => Promise<boolean>;
  readonly confirm: (generation: number, signal: AbortSignal) => Promise<unknown>;
  readonly random: Random;
  readonly logger: Logger;
}

/** Runs until the signal aborts. */
export function followUnlockKey(deps: FollowDeps, signal: AbortSignal): Promise<void> {
  const { clock, logger, random } = deps;
  const delay = new Backoff({ firstMs: RETRY_FIRST_MS, maxMs: RETRY_MAX_MS, random });
  const onRetry = (error: unknown): void =>
    logger.warn("failed to apply the cluster's unlock key; retrying", { error: errorText(error) });
  const loop = new WorkerLoop(deps);
  const follow = async (): Promise<void> => {
    // A store that is behind may hold an older key than the disk has, or none, so it must catch up before its key is
    // used.
    while (!isSettled(deps))
      if (await deps.catchUp(signal)) await settle(deps, signal);
      else await clock.sleep(QUORUM_RETRY_MS, signal);
    // Installing a snapshot changes the store without events, so the key is also checked periodically.
    loop.wakeWithin(CHECK_MS);
  };
  return loop.run(signal, { kinds: ["cluster"], step: () => retry({ clock, signal, delay, onRetry }, follow) });
}

function isSettled({ lock, nodeId, store }: FollowDeps): boolean {
  const { generation, key } = autolockOf(store.view());
  return lock.isAt(key) && (store.view().nodes.get(nodeId)?.unlockKeyGeneration ?? 0) === generation;
}

async function settle(deps: FollowDeps, signal: AbortSignal): Promise<void> {
  const { generation, key } = autolockOf(deps.store.view());
  if (!deps.lock.isAt(key)) {
    await rewrap(deps, key, signal);
    deps.logger.info(key === "" ? "this manager no longer needs an unlock key" : "this manager has a new unlock key");
  }
  if (isSettled(deps)) return;
  await deps.confirm(generation, signal);
  await deps.catchUp(signal);
}
