// The steps of `swarm leave`, and the cleanup after a failed init or join. Invariant: a leave that has begun finishes,
// without its client and if necessary in the next daemon, because stopped tasks cannot be brought back.

import { existsSync } from "node:fs";
import { join } from "node:path";
import type { Agent } from "../../../agent/index.ts";
import type { GroupManager, ManagerState } from "../../../manager/index.ts";
import { withDeadline } from "../../../proto/base/abort.ts";
import { AssertionError } from "../../../proto/base/assert.ts";
import { writeAtomic } from "../../../proto/base/durable.ts";
import { errorText, preconditionError } from "../../../proto/base/errors.ts";
import { because } from "../../../proto/base/reason.ts";
import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import { canVote, spareVotes } from "../../../proto/model/node-health.ts";
import { removeClusterState } from "../addresses/config.ts";
import type { NodeLock } from "../autolock/node-lock.ts";
import type { NodeAgentOptions } from "./node-agent.ts";
import { leaveRaftGroup } from "./raft-group.ts";

const CLEANUP_MS = 60_000;

type LeaveContext = NodeAgentOptions & { readonly lock: NodeLock };

interface Leaving {
  /** Undefined if the node failed to start. */
  readonly agent: Agent | undefined;
  readonly manager: GroupManager | undefined;
  /** Stops the agent and the manager. */
  readonly close: () => Promise<void>;
}

const BEGIN = "You are attempting to leave the swarm on a node that is participating as a manager.";
const LAST = "Removing the last manager erases all current state of the swarm. Use `--force` to ignore this message.";
const END =
  "The only way to restore a swarm that has lost consensus is to reinitialize it with `--force-new-cluster`. Use `--force` to suppress this message.";

/** Throws FailedPrecondition if the node may leave only with `--force`. */
export function checkUnforcedLeave(manager: GroupManager | "locked" | undefined): void {
  if (manager === "locked")
    throw preconditionError(
      "Swarm is encrypted and locked. Please unlock it first or use `--force` to ignore this message.",
      because("node-locked"),
    );
  if (manager !== undefined) throw preconditionError(leaveWarning(manager.status()));
}

export function hasUnfinishedLeave(context: LeaveContext): boolean {
  return existsSync(markOf(context));
}

/** Stops this node's tasks, deletes its cluster state and returns warnings. `signal` is the daemon's. */
export async function leaveCluster(
  context: LeaveContext,
  { agent, close, manager }: Leaving,
  signal: AbortSignal,
): Promise<readonly WarningText[]> {
  const { components, logger } = context;
  // A node with a full disk must still be able to leave.
  await writeAtomic(markOf(context), "", { sync: true }).catch((error: unknown) =>
    logger.warn("failed to record the leave; repeat it if the daemon restarts", { error: errorText(error) }),
  );
  if (manager !== undefined) await leaveRaftGroup(context, manager, signal);
  const warnings = (await agent?.leave(signal)) ?? [];
  await close();
  const steps: Steps = {
    ...networkSteps(context),
    "releasing volumes": (until) => components.volumes.reconcile(new Set(), until),
    "closing the Redis sink": () => components.redis.close(),
  };
  return [...warnings, ...(await forgetCluster(context, steps, signal))];
}

/** Close the membership first. */
export async function undoJoin(context: LeaveContext): Promise<void> {
  await forgetCluster(context, networkSteps(context), new AbortController().signal);
}

type Steps = Readonly<Record<string, (signal: AbortSignal) => Promise<unknown>>>;

function networkSteps({ components }: LeaveContext): Steps {
  return {
    "stopping the router": (signal) => components.router.stop({ remove: true }, signal),
    "removing the cluster's networks": (signal) => components.clusterNetworks.stop({ remove: true }, signal),
  };
}

/** Deletes the state even if steps fail, and returns their errors. */
async function forgetCluster(
  context: LeaveContext,
  steps: Steps,
  parent: AbortSignal,
): Promise<readonly WarningText[]> {
  const { clock, components, lock, logger, options } = context;
  const failures: WarningText[] = [];
  for (const [what, step] of Object.entries(steps))
    await withDeadline({ clock, ms: CLEANUP_MS, what, parent }, step).catch((error: unknown) => {
      if (parent.aborted || error instanceof AssertionError) throw error;
      logger.error(`${what} failed`, { error: errorText(error) });
      failures.push(
        asWarning("leave-leftovers", `${what} failed: ${errorText(error)}; reboot the host to remove what is left`),
      );
    });
  components.redis.use(undefined);
  await removeClusterState(options.stateDir);
  await lock.disk.load();
  return failures;
}

function markOf({ options }: LeaveContext): string {
  return join(options.stateDir, "node", "leaving");
}

/**
 * Docker's warning about the consequences when a manager tries to leave without --force. Pure. The counts cover voting
 * managers, including this one.
 */
export function leaveWarning(state: Pick<ManagerState, "leader" | "members">): string {
  const voters = state.members.filter((member) => !member.isLearner);
  if (voters.length <= 1) return `${BEGIN} ${LAST}`;
  if (state.leader === undefined) return `${BEGIN} Doing so may lose the consensus of your cluster. ${END}`;
  const after = voters.map((member) => (member.isSelf ? { ...member, isReachable: false } : member));
  if (spareVotes(after) >= 0) return `${BEGIN} ${END}`;
  const left = after.filter(canVote).length;
  return `${BEGIN} Removing this node leaves ${left} managers out of ${voters.length}. Without a Raft quorum your swarm will be inaccessible. ${END}`;
}
