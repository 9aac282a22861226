// Tells the other managers where this one is reached, when that changed since it was last running.

import { Backoff } from "../proto/base/backoff.ts";
import { errorText } from "../proto/base/errors.ts";
import type { RaftMembershipService } from "../proto/gen/raft.ts";
import { THIS_PROGRAM } from "../proto/model/levels.ts";
import type { Caller } from "../proto/rpc/caller.ts";
import type { Handlers } from "../proto/rpc/methods.ts";
import type { GroupManagerOptions } from "./api.ts";
import type { ReplicatedLog } from "./replication/replicated-log.ts";

/** A changed address is told to the others again after this. */
const ANNOUNCE_FIRST_MS = 500;
const ANNOUNCE_MAX_MS = 30_000;

export async function announce(
  options: GroupManagerOptions,
  self: { readonly log: ReplicatedLog; readonly membership: Handlers<RaftMembershipService>; readonly caller: Caller },
  signal: AbortSignal,
): Promise<void> {
  const { advertiseAddr, clock, logger, random } = options;
  const { caller, log, membership } = self;
  const backoff = new Backoff({ firstMs: ANNOUNCE_FIRST_MS, maxMs: ANNOUNCE_MAX_MS, random });
  const { addr, raftId } = log.self;
  while (addr !== "" && addr !== advertiseAddr && !log.isRemoved) {
    try {
      await membership.join({ addr: advertiseAddr, raftId, program: THIS_PROGRAM }, { caller, signal });
      logger.info("the other managers know the new address", { addr: advertiseAddr });
      return;
    } catch (error) {
      signal.throwIfAborted();
      logger.warn("the new address cannot be told to the other managers yet", { error: errorText(error) });
    }
    await clock.sleep(backoff.nextMs(), signal);
  }
}
