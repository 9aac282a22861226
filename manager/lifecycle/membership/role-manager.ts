// Executes the role changes that role-actions.ts computes, one at a time, on the Raft group and the store.

import { AssertionError, never } from "../../../proto/base/assert.ts";
import { Backoff } from "../../../proto/base/backoff.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { errorText } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import type { Random } from "../../../proto/base/random.ts";
import { ManagerStatus_Reachability } from "../../../proto/gen/objects.ts";
import { NodeRole } from "../../../proto/gen/specs.ts";
import { targetRoot } from "../../../proto/model/ca-rotation.ts";
import { isLowOnDisk } from "../../../proto/model/node-health.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";
import type { GroupLog } from "../../persistence/replication/group-log.ts";
import { type RoleAction, type RoleView, roleAction, roleActions } from "./role-actions.ts";
import type { Store } from "../../persistence/store/store.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { WorkerLoop } from "../../persistence/store/worker-loop.ts";

export interface RoleManagerOptions {
  readonly store: Store;
  readonly log: GroupLog;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** Nodes with a join in progress. */
  readonly joining: ReadonlySet<string>;
}

/** Poll interval for learners, because no event signals that one has caught up. */
const LEARNER_POLL_MS = 100;
/** Poll interval for managers that are low on disk space, because no event signals that a log is full. */
const DISK_POLL_MS = 1_000;
const RETRY_FIRST_MS = 200;
const RETRY_MAX_MS = 5_000;

export class RoleManager {
  readonly #options: RoleManagerOptions;

  constructor(options: RoleManagerOptions) {
    this.#options = options;
  }

  /** Runs until the signal aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { log, random, store } = this.#options;
    const backoff = new Backoff({ firstMs: RETRY_FIRST_MS, maxMs: RETRY_MAX_MS, random });
    const loop = new WorkerLoop(this.#options);
    const step = async (): Promise<void> => {
      const actions = roleActions(this.#viewOf(store.view()));
      if (actions.length === 0) loop.wakeWithin(this.#pollMs());
      else if (await this.#actAll(actions, signal)) {
        backoff.reset();
        loop.wake();
      } else loop.wakeWithin(backoff.nextMs());
    };
    const unsubscribe = log.subscribe(() => loop.wake());
    await loop.run(signal, { kinds: ["node"], step }).finally(unsubscribe);
  }

  #viewOf({ clusters, nodes }: ReadTx): RoleView {
    const { joining, log } = this.#options;
    const replacement = clusters.all()[0]?.managers?.replacement;
    return { nodes: nodes.all(), members: log.members(), joining, replacement };
  }

  #pollMs(): number {
    const { log, store } = this.#options;
    const members = log.members();
    if (members.some((member) => member.isLearner)) return LEARNER_POLL_MS;
    const nodes = members.flatMap(({ nodeId }) => store.view().nodes.get(nodeId) ?? []);
    return nodes.some(isLowOnDisk) ? DISK_POLL_MS : Infinity;
  }

  /** Returns false if an action failed and must be retried. */
  async #actAll(actions: readonly RoleAction[], signal: AbortSignal): Promise<boolean> {
    try {
      for (const action of actions) await this.#act(action, signal);
      return true;
    } catch (error) {
      if (error instanceof AssertionError) throw error;
      if (!signal.aborted)
        this.#options.logger.warn("failed to change a node's role; retrying", { error: errorText(error) });
      return false;
    }
  }

  async #act(action: RoleAction, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    const { log, logger } = this.#options;
    const { nodeId } = action;
    switch (action.kind) {
      case "makeManager":
        await this.#write(action, (node) => ({ ...node, role: NodeRole.MANAGER }));
        logger.info("promoted a node to manager", { node: nodeId });
        return;
      case "promote":
        await log.promote(action.raftId, signal);
        logger.info("a manager has caught up and now counts toward the quorum", { node: nodeId });
        return;
      case "noteAddress":
        // Leadership and reachability change too often to store, so they are filled in when a node is read.
        await this.#write(action, (node) => ({
          ...node,
          managerStatus: { addr: action.addr, leader: false, reachability: ManagerStatus_Reachability.UNKNOWN },
        }));
        return;
      case "noteDisk":
        await this.#write(action, (node) => ({
          ...node,
          managerStatus: node.managerStatus && { ...node.managerStatus, isDiskFull: action.isFull || undefined },
        }));
        return;
      case "forgetAddress":
        await this.#write(action, (node) => ({ ...node, managerStatus: undefined }));
        return;
      case "stay":
        await this.#write(action, (node) => ({ ...node, spec: { ...node.spec, role: NodeRole.MANAGER } }));
        logger.warn("cancelled the demotion of this node because it is the only manager left");
        return;
      case "handOver":
        logger.info("transferring leadership because this manager is being demoted");
        await log.transferLeadership(undefined, signal);
        return;
      case "removeMember":
        await log.removeMember(action.raftId, signal);
        logger.info("removed a manager from the Raft group", { node: nodeId });
        return;
      case "makeWorker":
        await this.#write(action, (node) => ({
          ...node,
          heldRootDigest: this.#options.store
            .view()
            .clusters.all()
            .map(({ rootCa }) => targetRoot(rootCa).caDigest)[0],
          spec: { ...node.spec, role: NodeRole.WORKER },
          role: NodeRole.WORKER,
          managerStatus: undefined,
        }));
        logger.info("demoted a manager to worker", { node: nodeId, lost: action.lost });
        return;
      default:
        never(action);
    }
  }

  /** Applies the change to the current version of the node, if the action is still needed. */
  async #write(action: RoleAction, change: (node: NormalizedNode) => NormalizedNode): Promise<void> {
    const { joining, store } = this.#options;
    const { kind, nodeId } = action;
    await store.update((tx) => {
      const node = tx.nodes.get(nodeId);
      if (node === undefined || joining.has(nodeId)) return;
      if (roleAction(node, this.#viewOf(tx))?.kind === kind) tx.nodes.update(change(node));
    });
  }
}
