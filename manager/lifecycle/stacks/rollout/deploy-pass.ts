// Carries out stored stack deployments and deletes old ones. All state is in the store, so a new leader continues where
// the last one stopped. It writes services as the API does, and the other passes handle their tasks.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import { DeploymentState, STACK_LABEL, StepState, hasEnded } from "../../../../proto/model/service/stack.ts";
import { isSuperseded, newestDeployment } from "../deployments.ts";
import type { Stalls } from "../../../operations/stall-clock.ts";
import { type NewId, type Pass, type TimedRun, earlier, visit } from "../../../mechanisms/passes/pass.ts";
import type { StoreEvent } from "../../../persistence/store/events.ts";
import type { WriteTx } from "../../../persistence/store/tx.ts";
import { awaitsFill } from "../fill/advance.ts";
import { ReachCheck } from "./reach-check.ts";
import { advanceRollback } from "./rollback.ts";
import { advanceRollout } from "./rollout.ts";
import { advanceRemoval, release } from "./remove.ts";
import { TransactionFull, type Turn, beginTurn, write } from "./turn.ts";
import type { NodeReports } from "../unreachable.ts";
import { settleProject } from "../project/record.ts";
import { settleVariables } from "../variables/record.ts";
import { postponeDeadline } from "./slow-starts.ts";
import { removeSettled, settleFiles, settleRenewals } from "./settle-files.ts";
import { settleProtection } from "../protection.ts";
import { awaitsSnapshots } from "./snapshot-first.ts";
import { snapshottedStack } from "../data/snapshots.ts";
import { abortRewind, advanceRewind, finishRewind } from "./rewind.ts";
import { replaceOutdated } from "./rewind-tasks.ts";
import { RewindPhase } from "../../../../proto/model/service/release-data.ts";
import { latestRewind } from "../../../mechanisms/volumes/release-holds.ts";
import { completeRestore } from "../trash/history.ts";
import { awaitsGathering } from "../failover/gather.ts";

/** Poll interval without task or service events, to notice timeouts and down nodes. */
const POLL_MS = 250;
const DEFERRED_POLL_MS = 5_000;
/** To avoid checking a large stack after every commit, the pass pauses one millisecond per this many tasks. */
const TASKS_PER_REST_MS = 50;
/** How long the outcome of a stack's newest deployment, and of older ones, is retained. */
const NEWEST_RETENTION_MS = 7 * 86_400_000;
const OLDER_RETENTION_MS = 300_000;

export class DeployPass implements Pass {
  readonly name = "stacks";
  readonly #newId: NewId;
  readonly #reach: ReachCheck;
  /** Stack names. */
  readonly #dirty = new Set<string>();
  /** For each stack with deployments, the latest time of the next check and the earliest after a task change. */
  readonly #wakes = new Map<string, { at: UnixMs; readonly soonest: UnixMs }>();

  constructor(newId: NewId, reports: NodeReports) {
    this.#reach = new ReachCheck(reports);
    this.#newId = newId;
  }

  observe(event: StoreEvent): void {
    const { action, kind, object } = event;
    if (action === "remove" && (kind === "service" || kind === "network" || kind === "secret" || kind === "config")) {
      // The record of the stack's project is deleted with its last object.
      const stack = object.spec.labels[STACK_LABEL];
      if (stack !== undefined) this.#dirty.add(stack);
    }
    // That includes its volumes.
    if (kind === "volume" && object.stack && (action === "remove" || object.missing)) this.#dirty.add(object.stack);
    const snapshotted = snapshottedStack(event);
    if (snapshotted !== undefined) this.#dirty.add(snapshotted);
    if (kind === "trashItem" && action !== "update" && object.stack !== "") this.#dirty.add(object.stack);
    if (kind === "deployment" || kind === "stackProject" || kind === "stackProtection") this.#dirty.add(object.stack);
    else if (kind === "volumeJob" && object.work?.$case === "settle") this.#dirty.add(object.work.value.stack);
    else if (kind === "task" || kind === "service") {
      const labels = kind === "task" ? object.serviceLabels : object.spec.labels;
      const wake = this.#wakes.get(labels[STACK_LABEL] ?? "");
      if (wake !== undefined) wake.at = wake.soonest;
    }
  }

  run(tx: WriteTx, now: UnixMs, limit: number, stalls: Stalls): UnixMs | null {
    for (const [stack, { at }] of this.#wakes) if (at <= now) this.#dirty.add(stack);
    const seen = visit(tx, this.#dirty, (stack) => {
      try {
        return this.#stack(tx, stack, { now, limit, stalls });
      } catch (error) {
        if (error instanceof TransactionFull) return "full";
        throw error;
      }
    });
    return seen ? earlier([...this.#wakes.values()].map(({ at }) => at)) : now;
  }

  #stack(tx: WriteTx, stack: string, run: TimedRun): number {
    this.#wakes.delete(stack);
    settleProject({ ...run, tx }, stack);
    settleVariables({ ...run, tx }, stack);
    removeSettled({ ...run, tx }, stack);
    const { looks } = tx;
    const deployments = tx.deployments.byStack(stack);
    const at = earlier([
      settleProtection({ ...run, tx }, stack),
      ...deployments.map((each) => advance(beginTurn(tx, each, { ...run, newId: this.#newId }), this.#reach)),
    ]);
    if (at === null) return 1;
    const restMs = Math.floor((tx.looks - looks) / TASKS_PER_REST_MS);
    const soonest = deployments.every(hasEnded) ? at : run.now + restMs;
    this.#wakes.set(stack, { at: Math.max(at, soonest), soonest });
    return deployments.length;
  }
}

/** Returns the time of the next check. */
function advance(turn: Turn, reach: ReachCheck): UnixMs | null {
  const { deployment, now } = turn;
  const { rewind } = deployment;
  if (deployment.state !== DeploymentState.DEPLOYING) reach.forget(deployment.id);
  if (awaitsGathering(turn) || awaitsFill(turn)) return now + POLL_MS;
  if (hasEnded(deployment)) return clearUp(turn);
  if (deployment.state === DeploymentState.STORING) return turn.isOverdue ? forget(turn) : deployment.deadlineAtMs;
  if (postponeDeadline(turn)) return now + POLL_MS;
  if (deployment.state === DeploymentState.DEPLOYING) deploy(turn, reach);
  else if (deployment.state === DeploymentState.REMOVING) {
    settleFiles(turn, { undo: false });
    settleRenewals(turn);
    completeRestore(turn);
    advanceRemoval(turn);
  } else if (rewind?.phase === RewindPhase.RESTORING) abortRewind(turn, rewind);
  else if (rewind?.phase === RewindPhase.RESTORED) finishRewind(turn);
  else advanceRollback(turn);
  return now + POLL_MS;
}

/** A rollback with data takes no snapshots, because the trash keeps what it replaces. */
function deploy(turn: Turn, reach: ReachCheck): void {
  const { rewind } = turn.deployment;
  if (rewind === undefined) {
    if (!awaitsSnapshots(turn)) advanceRollout(turn, reach);
  } else if (rewind.phase === RewindPhase.RESTORING) advanceRewind(turn, rewind);
  else {
    advanceRollout(turn, reach);
    replaceOutdated(turn);
  }
}

function clearUp(turn: Turn): UnixMs | null {
  const { deployment, now, tx } = turn;
  const isNewest = newestDeployment(tx, deployment.stack)?.id === deployment.id;
  // Only the newest deployment retries its deferred removals, because a later one may need those objects again.
  const deferred = isNewest ? turn.steps().filter(({ state }) => state === StepState.DEFERRED) : [];
  for (const step of deferred) release(turn, step);
  if (deferred.length > 0) return now + DEFERRED_POLL_MS;
  // This record is what keeps the stack's tasks from starting.
  const isMismatched = deployment.rewind?.phase === RewindPhase.MISMATCHED;
  if (isMismatched && latestRewind(tx, deployment.stack)?.id === deployment.id) return null;
  const until = deployment.meta.updatedAtMs + (isSuperseded(tx, deployment) ? OLDER_RETENTION_MS : NEWEST_RETENTION_MS);
  return until > now ? until : forget(turn);
}

function forget(turn: Turn): null {
  const { deployment, tx } = turn;
  for (const { id } of turn.steps()) write(turn, () => tx.deploymentSteps.remove(id));
  write(turn, () => tx.deployments.remove(deployment.id));
  return null;
}
