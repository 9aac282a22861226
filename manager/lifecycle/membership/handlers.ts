// The RaftMembership service, served by the leader. A node with a manager certificate joins as a learner, and a manager
// that leaves becomes a worker. The role manager promotes learners and carries out demotions.

import { abortable, withDeadline } from "../../../proto/base/abort.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import {
  SwarmError,
  errorText,
  invalid,
  preconditionError,
  unavailable,
  isSwarmError,
} from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import type { RaftJoinRequest, RaftJoinResponse, RaftMembershipService } from "../../../proto/gen/raft.ts";
import { NodeRole } from "../../../proto/gen/specs.ts";
import { releaseInfoOrFirst } from "../../../proto/model/levels.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";
import { hasRegistered } from "../../../proto/model/registered.ts";
import { checkSupported } from "../../../proto/model/supported.ts";
import type { CallContext, Caller } from "../../../proto/rpc/caller.ts";
import type { Handlers } from "../../../proto/rpc/methods.ts";
import { confirmUnlockKey } from "../cluster/unlock-key.ts";
import { abandonUse } from "../../mechanisms/ca/admission.ts";
import { demotionProblem, type BeforeDemotion } from "../nodes/members.ts";
import type { GroupLog } from "../../persistence/replication/group-log.ts";
import { managerMembers } from "../../persistence/replication/member-info.ts";
import { tooOldMessage } from "../../persistence/replication/level-guard.ts";
import type { Store } from "../../persistence/store/store.ts";
import { withNodeSpec } from "../nodes/starts.ts";

/** Resolves if a manager is listening at host:port. Otherwise rejects with a SwarmError that gives the reason. */
export type Probe = (addr: string, signal: AbortSignal) => Promise<void>;

export interface MembershipOptions {
  readonly store: Store;
  readonly log: GroupLog;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly probe: Probe;
  readonly beforeDemotion?: BeforeDemotion;
  /** Nodes with a join in progress. The role manager skips them. */
  readonly joining: Set<string>;
}

const ADDR = /^(?:\[[0-9a-fA-F:.]{2,45}\]|[0-9A-Za-z.-]{1,253}):[0-9]{1,5}$/;
const MEMBERS_MAX = 15;
/** Timeout for a leaving manager's removal from the Raft group. */
const LEAVE_MS = 20_000;
const HAND_OVER_MS = 5_000;
const LEAVE_POLL_MS = 100;

export function membershipHandlers(options: MembershipOptions): Handlers<RaftMembershipService> {
  return {
    join: (request, context) => join(options, request, context),
    leave: (_request, context) => leave(options, context),
    confirmUnlockKey: async ({ generation }, { caller }) => {
      await options.store.update((tx) => confirmUnlockKey(tx, managerOf(caller), generation));
      return {};
    },
  };
}

async function join(
  options: MembershipOptions,
  request: RaftJoinRequest,
  { caller, signal }: CallContext,
): Promise<RaftJoinResponse> {
  const { joining, log, logger, probe, store } = options;
  const nodeId = managerOf(caller);
  checkAddr(request.addr);
  const { level, version } = releaseInfoOrFirst(request.program);
  checkSupported("this manager", { level, version });
  const { needsLevel } = store;
  if (level < needsLevel) throw preconditionError(tooOldMessage({ needsLevel, version }));
  const node = nodeOf(store, nodeId);
  if (node.spec.role !== NodeRole.MANAGER || node.role !== NodeRole.MANAGER)
    throw preconditionError(`node ${nodeId} has the worker role; promote it with \`tsswarm node promote\``);
  if (joining.has(nodeId)) throw unavailable(`node ${nodeId} is already joining; wait or try again`);
  joining.add(nodeId);
  try {
    const before = log.members().find((member) => member.nodeId === nodeId);
    if (before !== undefined && before.raftId === request.raftId) {
      const { raftId } = before;
      if (before.addr !== request.addr) await log.updateAddress({ raftId, nodeId, addr: request.addr }, signal);
      return responseOf(options, raftId);
    }
    if (request.raftId !== 0)
      throw new SwarmError("PermissionDenied", `this member of node ${nodeId} was removed from the Raft group`);
    if (before === undefined && log.members().length >= MEMBERS_MAX)
      throw preconditionError(`the cluster already has the maximum of ${MEMBERS_MAX} managers`);
    try {
      await probe(request.addr, signal);
    } catch (error) {
      signal.throwIfAborted();
      throw new SwarmError(
        "FailedPrecondition",
        `the leader cannot reach this node at ${request.addr}: ${errorText(error)}; a manager behind NAT needs a forwarded port and --advertise-addr PUBLIC-IP`,
        { cause: error },
      );
    }
    if (before !== undefined) {
      // Clearing the status marks the node as not yet joined, even if another leader takes over from here.
      await store.update((tx) => tx.nodes.update({ ...nodeOf({ view: () => tx }, nodeId), managerStatus: undefined }));
      await log.removeMember(before.raftId, signal);
    }
    const member = await log.addLearner({ nodeId, addr: request.addr }, signal);
    logger.info("a manager is joining", { node: nodeId, addr: request.addr, raftId: member.raftId });
    return responseOf(options, member.raftId);
  } finally {
    joining.delete(nodeId);
  }
}

/**
 * Resolves when the caller is no longer a member. A node that never registered has abandoned its join and is removed
 * entirely.
 */
async function leave(options: MembershipOptions, { caller, signal }: CallContext): Promise<Record<string, never>> {
  const { clock, log, logger, store } = options;
  const nodeId = managerOf(caller);
  // This manager may hold the only copy of some project files, so the others get a short time to copy them. The node
  // leaves whatever the answer is, so a failed copy must not keep it in the Raft group.
  const deadline = { clock, ms: HAND_OVER_MS, what: "copying project files", parent: signal };
  await withDeadline(deadline, async (until) => options.beforeDemotion?.(nodeId, until)).catch((error: unknown) => {
    if (signal.aborted || !isSwarmError(error)) throw error;
    logger.warn('a leaving manager has the only copy of project files; "tsswarm up" sends them again', {
      node: nodeId,
    });
  });
  await store.update((tx) => {
    const node = nodeOf({ view: () => tx }, nodeId);
    if (node.spec.role === NodeRole.WORKER) return;
    const problem = demotionProblem(node, { nodes: tx.nodes.all(), members: managerMembers(log.members()) });
    if (problem !== undefined) throw preconditionError(problem);
    tx.nodes.update(withNodeSpec(tx, node, { ...node.spec, role: NodeRole.WORKER }));
  });
  logger.info("a manager is leaving", { node: nodeId });
  const untilMs = clock.monotonicMs() + LEAVE_MS;
  while (log.members().some((member) => member.nodeId === nodeId)) {
    if (log.status().role !== "leader") throw new SwarmError("NotLeader", "this manager is no longer the leader");
    if (clock.monotonicMs() >= untilMs)
      throw unavailable(`node ${nodeId} is still a member of the Raft group; try again`);
    await abortable(clock.sleep(LEAVE_POLL_MS, signal), signal);
  }
  if (hasRegistered(nodeOf(store, nodeId))) return {};
  await store.update((tx) => {
    const node = tx.nodes.get(nodeId);
    if (node !== undefined && !hasRegistered(node)) {
      tx.nodes.remove(nodeId);
      abandonUse(tx, nodeId);
    }
  });
  return {};
}

function managerOf(caller: Caller): string {
  if (caller.kind === "node" && caller.role === "manager") return caller.nodeId;
  throw new SwarmError("PermissionDenied", "only a node with a manager certificate can join or leave the Raft group");
}

function nodeOf(
  store: { view(): { readonly nodes: { get(id: string): NormalizedNode | undefined } } },
  nodeId: string,
): NormalizedNode {
  const node = store.view().nodes.get(nodeId);
  if (node === undefined)
    throw new SwarmError("PermissionDenied", `node ${nodeId} is not, or is no longer, a member of this cluster`);
  return node;
}

function checkAddr(addr: string): void {
  if (!ADDR.test(addr))
    throw invalid(`invalid manager address ${JSON.stringify(addr.slice(0, 80))}: expected host:port`);
}

function responseOf({ log, store }: MembershipOptions, raftId: number): RaftJoinResponse {
  const members = log.members().map(({ addr, nodeId, raftId: id }) => ({ raftId: id, nodeId, addr }));
  return { raftId, clusterId: store.view().clusters.all()[0]?.id ?? "", members };
}
