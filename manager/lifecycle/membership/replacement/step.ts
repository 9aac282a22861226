// What the rules of manager replacement read and decide.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import type { ManagerPolicyStatus } from "../../../../proto/gen/managers.ts";
import { isDown } from "../../../../proto/model/node.ts";
import type { NormalizedCluster } from "../../../../proto/model/objects.ts";
import type { Stalls } from "../../../operations/stall-clock.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import type { MemberView } from "../../../persistence/replication/group-log.ts";
import { type Blocker, type Operations, blockersOf, describeWait } from "../../../operations/blockers.ts";

export interface Situation {
  readonly view: ReadTx;
  readonly operations: Operations;
  readonly cluster: NormalizedCluster;
  readonly status: ManagerPolicyStatus;
  readonly members: readonly MemberView[];
  readonly now: UnixMs;
  readonly stalls: Stalls;
  readonly wasDownRecently: (nodeId: string) => boolean;
}

/** The status and the roles change in one transaction. An empty step waits. */
export interface Step {
  readonly status?: Partial<ManagerPolicyStatus>;
  readonly promoteId?: string;
  readonly demoteId?: string;
  /** The voter to remove from the Raft group. Such a step does nothing else. */
  readonly removeRaftId?: number;
}

/**
 * A manager is dead only if Raft cannot reach it and its node is down. Either sign alone is not enough: a manager
 * without a session may still vote, and Raft reports even a brief interruption as unreachable.
 */
export function isDead(view: ReadTx, { nodeId, reachable }: MemberView): boolean {
  return !reachable && isDown(view.nodes.get(nodeId));
}

/**
 * Whether the manager claims to wait for its unlock key. The claim is not authenticated, but a forged one can only
 * postpone a replacement, and a postponed replacement raises an alert.
 */
export function isLocked({ cluster, view }: Situation, nodeId: string): boolean {
  return cluster.autolock !== undefined && view.nodes.get(nodeId)?.status.locked === true;
}

/** A replacement is itself a role change, so start.ts checks for those, and adopts a promotion that a user has begun. */
export function blockersIn({ operations, view }: Situation): readonly Blocker[] {
  return blockersOf(operations, view, { kind: "replacement", overrides: ["replacement", "role-change"] });
}

/** Why this manager must not be replaced now, or if the ID is empty, why none must be added. */
export function obstacleOf(situation: Situation, oldNodeId: string): string | undefined {
  const { members } = situation;
  const [blocker] = blockersIn(situation);
  if (blocker !== undefined) return describeWait(blocker);
  if (isLocked(situation, oldNodeId)) return "it is only locked: run `tsswarm swarm unlock` on it";
  if (members.filter(({ isLearner }) => !isLearner).length === 1)
    return "two managers are less available than one: add two with `tsswarm node promote`";
  return undefined;
}
