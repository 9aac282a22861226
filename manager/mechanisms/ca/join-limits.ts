// Limits what join requests can add to the store and to the log. Each role has its own limits, so that a leaked worker
// token cannot keep a manager from joining.

import type { Clock } from "../../../proto/base/clock.ts";
import { preconditionError } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { NodeRole } from "../../../proto/gen/specs.ts";
import { hasRegistered } from "../../../proto/model/registered.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

const NODES_MAX = 10_000;
/** Nodes that have a certificate but have not registered. The prune pass removes them after a while. */
const UNREGISTERED_MAX = 1_000;
const LINES_MAX = 10;
const WINDOW_MS = 60_000;

/** Throws FailedPrecondition if the cluster cannot take another node in this role. */
export function checkRoomFor(view: ReadTx, role: NodeRole): void {
  const name = role === NodeRole.MANAGER ? "manager" : "worker";
  const nodes = view.nodes.all().filter((node) => node.role === role);
  if (nodes.length >= NODES_MAX)
    throw preconditionError(
      `the cluster has ${NODES_MAX} ${name}s, which is the limit: remove unused ones with \`tsswarm node rm\``,
    );
  if (nodes.filter((node) => !hasRegistered(node)).length >= UNREGISTERED_MAX)
    throw preconditionError(
      `${UNREGISTERED_MAX} ${name}s have joined but not connected, which is the limit: try again when they have connected or expired. If they are not yours, run \`tsswarm swarm join-token --rotate ${name}\` on a manager`,
    );
}

/** Returns a function that logs a rejected token. Lines over the rate limit are counted in the next one. */
export function rejectionLog({
  clock,
  logger,
}: {
  readonly clock: Clock;
  readonly logger: Logger;
}): (from: string) => void {
  let window = { sinceMs: -Infinity, lines: 0 };
  let unlogged = 0;
  return (from) => {
    if (clock.monotonicMs() - window.sinceMs >= WINDOW_MS) window = { sinceMs: clock.monotonicMs(), lines: 0 };
    if (++window.lines > LINES_MAX) {
      unlogged += 1;
      return;
    }
    logger.warn("rejected a join request with an invalid token", { from, ...(unlogged > 0 && { unlogged }) });
    unlogged = 0;
  };
}
