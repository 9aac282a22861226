// The steps of `swarm leave`, and the cleanup after a failed init or join.

import type { Agent } from "../../agent/index.ts";
import type { GroupManager } from "../../manager/index.ts";
import { errorText, preconditionError } from "../../proto/base/errors.ts";
import type { NodeLock } from "./autolock/node-lock.ts";
import { removeClusterState } from "./config.ts";
import { leaveWarning } from "./leave-warning.ts";
import type { NodeAgentOptions } from "./node-agent.ts";
import { leaveRaftGroup } from "./raft-group.ts";

/** Timeout for stopping tasks when the node leaves. */
const LEAVE_MS = 60_000;

type LeaveContext = NodeAgentOptions & { readonly lock: NodeLock };

interface Leaving {
  readonly force: boolean;
  readonly isLocked: boolean;
  /** Undefined if the node failed to start. */
  readonly agent: Agent | undefined;
  readonly manager: GroupManager | undefined;
  /** Stops the agent and the manager. */
  readonly close: () => Promise<void>;
}

/** Stops this node's tasks and deletes its cluster state. Throws FailedPrecondition for a manager without `force`. */
export async function leaveCluster(
  context: LeaveContext,
  node: Leaving,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const { components, logger } = context;
  const { agent, force, manager } = node;
  if (node.isLocked && !force)
    throw preconditionError(
      "Swarm is encrypted and locked. Please unlock it first or use `--force` to ignore this message.",
    );
  if (manager !== undefined) {
    if (!force) throw preconditionError(leaveWarning(manager.status()));
    await leaveRaftGroup(context, manager, signal);
  }
  await agent?.drainRoutes(signal);
  const until = AbortSignal.any([signal, AbortSignal.timeout(LEAVE_MS)]);
  const warnings = await agent?.leave(until).catch((error: unknown) => {
    if (!force) throw error;
    logger.error("failed to stop some tasks", { error: errorText(error) });
    return [];
  });
  await node.close();
  await components.router.stop({ remove: true }, until);
  await components.clusterNetworks.stop({ remove: true }, until);
  await components.volumes.reconcile(new Set(), until);
  await components.redis.close();
  await forgetCluster(context);
  return warnings ?? [];
}

/** Close the membership first. */
export async function undoJoin(context: LeaveContext): Promise<void> {
  const { components, logger } = context;
  await components.router.stop({ remove: true }, AbortSignal.timeout(LEAVE_MS)).catch((error: unknown) => {
    logger.error("failed to stop the router after a failed join", { error: errorText(error) });
  });
  await components.clusterNetworks.stop({ remove: true }, AbortSignal.timeout(LEAVE_MS)).catch((error: unknown) => {
    logger.error("failed to remove the cluster's networks after a failed join", { error: errorText(error) });
  });
  await forgetCluster(context);
}

async function forgetCluster({ components, lock, options }: LeaveContext): Promise<void> {
  components.redis.use(undefined);
  await removeClusterState(options.stateDir);
  await lock.disk.load();
}
