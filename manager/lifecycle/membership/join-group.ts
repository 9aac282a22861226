// Asks the known managers in turn, with a timeout, to add this node to the Raft group. Any manager forwards the request
// to the leader. Retrying is safe, because a new member replaces an earlier one of the same node.

import { Backoff } from "../../../proto/base/backoff.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { SwarmError, errorText, invalid, isSwarmError } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import type { Random } from "../../../proto/base/random.ts";
import { type RaftJoinResponse, RaftMembershipService } from "../../../proto/gen/raft.ts";
import { THIS_RELEASE } from "../../../proto/model/levels.ts";
import type { ManagerLink } from "../../mechanisms/peers/peers.ts";

export interface RequestJoinOptions {
  readonly connect: (addr: string) => ManagerLink;
  /** host:port of known managers. */
  readonly managers: readonly string[];
  /** host:port of this manager. */
  readonly addr: string;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

const JOIN_TIMEOUT_MS = 60_000;
const CONNECT_MS = 2_000;
const REPLY_TIMEOUT_MS = 15_000;
const RETRY_FIRST_MS = 200;
const RETRY_MAX_MS = 3_000;

/** Throws Unavailable if no manager accepts the request in time. A permanent rejection is thrown immediately. */
export async function requestJoin(options: RequestJoinOptions, signal: AbortSignal): Promise<RaftJoinResponse> {
  const { clock, logger, managers, random } = options;
  if (managers.length === 0) throw invalid("no manager address to join");
  const untilMs = clock.monotonicMs() + JOIN_TIMEOUT_MS;
  const backoff = new Backoff({ firstMs: RETRY_FIRST_MS, maxMs: RETRY_MAX_MS, random });
  for (;;) {
    let failure: unknown;
    for (const manager of managers) {
      try {
        return await request(options, manager, signal);
      } catch (error) {
        signal.throwIfAborted();
        if (isSwarmError(error, "PermissionDenied", "InvalidArgument", "FailedPrecondition", "Unauthenticated"))
          throw error;
        logger.warn("failed to join the Raft group through a manager", { manager, error: errorText(error) });
        failure = error;
      }
    }
    const waitMs = backoff.nextMs();
    if (clock.monotonicMs() + waitMs >= untilMs)
      throw new SwarmError(
        "Unavailable",
        `failed to join the Raft group through managers ${managers.join(", ")} within ${JOIN_TIMEOUT_MS / 1_000} s: ${errorText(failure)}`,
        { cause: failure },
      );
    await clock.sleep(waitMs, signal);
  }
}

async function request(options: RequestJoinOptions, manager: string, signal: AbortSignal): Promise<RaftJoinResponse> {
  const link = options.connect(manager);
  try {
    await link.ready({ timeoutMs: CONNECT_MS, signal });
    const client = link.client(RaftMembershipService);
    return await client.join(
      { addr: options.addr, raftId: 0, program: THIS_RELEASE },
      { signal, timeoutMs: REPLY_TIMEOUT_MS },
    );
  } finally {
    link.close();
  }
}
