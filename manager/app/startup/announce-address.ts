// Announces this manager's address to the other managers if it changed since the last run.

import { Backoff } from "../../../proto/base/backoff.ts";
import { errorText } from "../../../proto/base/errors.ts";
import { retry } from "../../../proto/base/retry.ts";
import type { RaftMembershipService } from "../../../proto/gen/raft.ts";
import { THIS_RELEASE } from "../../../proto/model/levels.ts";
import type { Caller } from "../../../proto/rpc/caller.ts";
import type { Handlers } from "../../../proto/rpc/methods.ts";
import type { GroupManagerOptions } from "../types.ts";
import type { ReplicatedLog } from "../../persistence/replication/replicated-log.ts";

/** Backoff between attempts. */
const ANNOUNCE_FIRST_MS = 500;
const ANNOUNCE_MAX_MS = 30_000;

export async function announceAddress(
  options: GroupManagerOptions,
  self: { readonly log: ReplicatedLog; readonly membership: Handlers<RaftMembershipService>; readonly caller: Caller },
  signal: AbortSignal,
): Promise<void> {
  const { advertiseAddr, clock, logger, random } = options;
  const { caller, log, membership } = self;
  const backoff = new Backoff({ firstMs: ANNOUNCE_FIRST_MS, maxMs: ANNOUNCE_MAX_MS, random });
  const { addr, raftId } = log.self;
  const onRetry = (error: unknown): void =>
    logger.warn("failed to announce the new address to the other managers; retrying", { error: errorText(error) });
  await retry({ clock, signal, delay: backoff, retriesAssertions: true, onRetry }, async () => {
    if (addr === "" || addr === advertiseAddr || log.isRemoved) return;
    await membership.join({ addr: advertiseAddr, raftId, program: THIS_RELEASE }, { caller, signal });
    logger.info("announced the new address to the other managers", { addr: advertiseAddr });
  });
}
