// Keeps the number of managers that `swarm update --managers` sets. Each step follows from the stored status and the
// Raft members, so a new leader continues where the last one stopped.

import type { Clock } from "../../../../proto/base/clock.ts";
import { equalValues } from "../../../../proto/base/equal.ts";
import { errorText, isSwarmError } from "../../../../proto/base/errors.ts";
import type { Logger } from "../../../../proto/base/log.ts";
import { ManagerPolicyStatus, ManagerReplacement_State as State } from "../../../../proto/gen/managers.ts";
import { NodeRole } from "../../../../proto/gen/specs.ts";
import { replaceAfterMsOf } from "../../../../proto/model/manager-policy.ts";
import { isDown } from "../../../../proto/model/node.ts";
import type { StallSource } from "../../../operations/stall-clock.ts";
import { theCluster } from "../../../persistence/store/lookups.ts";
import type { Store } from "../../../persistence/store/store.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { WorkerLoop } from "../../../persistence/store/worker-loop.ts";
import type { GroupLog } from "../../../persistence/replication/group-log.ts";
import { withNodeSpec } from "../../nodes/starts.ts";
import { advanceReplacement } from "./advance.ts";
import { startReplacement } from "./start.ts";
import type { Step } from "./step.ts";
import type { Operations } from "../../../operations/blockers.ts";

export interface ManagerReplacerOptions {
  readonly store: Store;
  readonly operations: Operations;
  readonly log: Pick<GroupLog, "members" | "readBarrier" | "removeMember">;
  readonly clock: Clock;
  readonly stallClock: StallSource;
  readonly logger: Logger;
}

/**
 * The replacer polls, because no event signals that a member is reachable or has caught up. Waiting before the first
 * step also gives a new leader time to find out which members are reachable.
 */
const POLL_MS = 1_000;

export class ManagerReplacer {
  readonly #options: ManagerReplacerOptions;
  /** By node ID, the monotonic time until which a node that this leader saw down is not promoted. */
  readonly #unstableUntilMs = new Map<string, number>();

  constructor(options: ManagerReplacerOptions) {
    this.#options = options;
  }

  /** Runs until the signal aborts. */
  run(parent: AbortSignal): Promise<void> {
    const { clock, logger } = this.#options;
    const step = async (signal: AbortSignal): Promise<void> => {
      while (this.#hasWork()) {
        await clock.sleep(POLL_MS, signal);
        await this.step(signal).catch((error: unknown) => {
          if (signal.aborted || !isSwarmError(error)) throw error;
          logger.warn("failed to replace a manager; retrying", { error: errorText(error) });
        });
      }
    };
    return new WorkerLoop(this.#options).run(parent, { kinds: ["cluster"], step });
  }

  async step(signal: AbortSignal): Promise<void> {
    const { log, store } = this.#options;
    this.#noteDownNodes();
    const { removeRaftId } = await store.update((tx) => {
      const step = this.#decide(tx);
      write(tx, step);
      return step;
    });
    if (removeRaftId === undefined) return;
    // Without a quorum, the removal would wait in the log, and take effect just when the old manager returns and
    // restores the quorum. The read barrier proves that there is one, and the decision is then checked again.
    await log.readBarrier(signal);
    if (this.#decide(store.view()).removeRaftId === removeRaftId) await log.removeMember(removeRaftId, signal);
  }

  #hasWork(): boolean {
    const { managers: status, spec } = this.#options.store.view().clusters.all()[0] ?? {};
    return (spec?.managers ?? status?.vacancy) !== undefined || status?.replacement?.state === State.RUNNING;
  }

  #noteDownNodes(): void {
    const { clock, store } = this.#options;
    const [policy, nowMs] = [theCluster(store.view()).spec.managers, clock.monotonicMs()];
    if (policy === undefined) return;
    for (const [id, untilMs] of this.#unstableUntilMs) if (untilMs <= nowMs) this.#unstableUntilMs.delete(id);
    for (const { id } of store.view().nodes.all().filter(isDown))
      this.#unstableUntilMs.set(id, nowMs + replaceAfterMsOf(policy));
  }

  #decide(view: ReadTx): Step {
    const { clock, log, operations, stallClock } = this.#options;
    const cluster = theCluster(view);
    const { managers: status = ManagerPolicyStatus.create() } = cluster;
    const wasDownRecently = (id: string): boolean => this.#unstableUntilMs.has(id);
    const stalls = stallClock.read(clock.now());
    const situation = {
      view,
      operations,
      cluster,
      status,
      members: log.members(),
      now: stalls.now,
      stalls,
      wasDownRecently,
    };
    return status.replacement?.state === State.RUNNING
      ? advanceReplacement(situation, status.replacement)
      : startReplacement(situation);
  }
}

function write(tx: WriteTx, { demoteId = "", promoteId = "", status }: Step): void {
  for (const [id, role] of [
    [promoteId, NodeRole.MANAGER],
    [demoteId, NodeRole.WORKER],
  ] as const) {
    const node = tx.nodes.get(id);
    if (node !== undefined && node.spec.role !== role) tx.nodes.update(withNodeSpec(tx, node, { ...node.spec, role }));
  }
  const cluster = theCluster(tx);
  const before = cluster.managers ?? ManagerPolicyStatus.create();
  const after = { ...before, ...status };
  const eligibleNodeIds = after.eligibleNodeIds.filter((id) => tx.nodes.get(id)?.spec.role === NodeRole.WORKER);
  const managers = { ...after, eligibleNodeIds };
  if (!equalValues(before, managers)) tx.clusters.update({ ...cluster, managers });
}
