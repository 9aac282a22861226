// Adds this node to the managers' Raft group during `swarm join`, and removes it during `swarm leave`.

import type { NodeIdentity } from "../../../agent/index.ts";
import type { GroupManager } from "../../../manager/index.ts";
import { withDeadline } from "../../../proto/base/abort.ts";
import { SwarmError, errorText, isSwarmError } from "../../../proto/base/errors.ts";
import { RaftMembershipService } from "../../../proto/gen/raft.ts";
import { tlsChannel } from "../../../proto/rpc/channel.ts";
import { createClient } from "../../../proto/rpc/client.ts";
import { clientCredentials } from "../../../proto/rpc/tls.ts";
import type { DaemonContext } from "../components.ts";
import { ManagerServer } from "./manager-server.ts";

const LEAVE_GROUP_MS = 15_000;

const REPLY_TIMEOUT_MS = 3_000;

/**
 * The node already has a manager certificate. If joining the Raft group fails, this tells the cluster that it will
 * not be a manager.
 */
export async function joinRaftGroup(
  options: Parameters<typeof ManagerServer.join>[0],
  remotes: readonly string[],
  signal: AbortSignal,
): Promise<ManagerServer> {
  try {
    return await ManagerServer.join(options, remotes, signal);
  } catch (error) {
    await abortManagerJoin(options.identity, remotes).catch((failure: unknown) =>
      options.logger.warn("failed to notify the cluster of the aborted join", {
        error: errorText(failure),
      }),
    );
    throw new SwarmError(
      isSwarmError(error) ? error.code : "Internal",
      `this node could not become a manager: ${errorText(error)}; check that the other managers can reach its --advertise-addr and that no firewall blocks the port`,
      { cause: error },
    );
  }
}

/**
 * Removes this manager from the Raft group, if the others are reachable, so that it no longer counts toward quorum.
 */
export async function leaveRaftGroup(
  { clock, logger }: DaemonContext,
  manager: GroupManager,
  signal: AbortSignal,
): Promise<void> {
  if (manager.status().members.every((member) => member.isSelf)) return;
  const bound = { clock, ms: LEAVE_GROUP_MS, what: "leaving the Raft group", parent: signal };
  try {
    await withDeadline(bound, (until) => manager.leave(until));
  } catch (error) {
    signal.throwIfAborted();
    logger.warn("this manager is leaving but is still a Raft member; demote it on another manager", {
      error: errorText(error),
    });
  }
}

/**
 * Tells the cluster that a node with a manager certificate failed to join, so the cluster removes it and stops waiting
 * for it. Calls the first manager (host:port), which forwards the request.
 */
async function abortManagerJoin(identity: NodeIdentity, managers: readonly string[]): Promise<void> {
  const [first] = managers;
  if (first === undefined) return;
  const channel = tlsChannel(first, clientCredentials(identity.tls));
  try {
    const { signal } = new AbortController();
    await createClient(RaftMembershipService, channel).leave({}, { signal, timeoutMs: REPLY_TIMEOUT_MS });
  } finally {
    channel.close();
  }
}
