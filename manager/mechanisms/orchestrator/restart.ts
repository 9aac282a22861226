// Restarts tasks that exited on their own, according to the restart policy. Also starts tasks whose desired state is
// READY, once their delay has passed and their predecessor has stopped.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import type { NormalizedService, NormalizedTask } from "../../../proto/model/objects.ts";
import { extraRegistrationMs } from "../../../proto/model/registration.ts";
import { restartPolicyOf } from "../../../proto/model/service/mode.ts";
import { TaskState, isTerminal, wantsToRun } from "../../../proto/model/task/state.ts";
import { isPlaceholder } from "../../../proto/model/volume/move.ts";
import { type NewId, type Pass, type Run, type StepResult, visit } from "../passes/pass.ts";
import {
  hasBorrowedRoom,
  isMoving,
  sharesExclusiveResource,
  lacksStaticAddress,
  predecessorOf,
} from "../placement/standby.ts";
import type { StoreEvent } from "../../persistence/store/events.ts";
import { slotKey } from "../../persistence/store/slot-name.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";
import { WakeTimes } from "../passes/wake-times.ts";
import { awaitsBootUntil } from "./host-shutdown.ts";
import { NO_RESTARTS, mustWait, newTask, removeTask, replaceTask } from "./new-task.ts";
import { isOutdated } from "../../../proto/model/task/outdated.ts";
import { isStoppedByNode } from "../../../proto/model/task/status.ts";
import { drainLimitMs } from "../../../proto/model/routes/drain.ts";
import {
  afterRestart,
  mayRestart,
  policyAfter,
  restartDelayMaxMs,
  restartDelayMs,
  withNonZeroDelay,
  withoutBackoff,
} from "./restart-policy.ts";
import { isTerminatedOrLost, slotOf } from "./slots.ts";
import { isInterrupted } from "./update/failure.ts";

/**
 * A task that does not stop delays its successor by its grace period plus this margin, and at least a minute. One that
 * holds data, a host port or capacity that the successor needs delays it until it exits.
 */
const STOP_MARGIN_MS = 10_000;
/** After an election in a large cluster, a healthy node hears of a stop only once it has reconnected. */
const RECONNECT_ATTEMPTS = 4;
const STOP_WAIT_MIN_MS = 60_000;

export class RestartPass implements Pass {
  readonly name = "restart";
  readonly #newId: NewId;
  readonly #draw: () => number;
  /** Slot keys. */
  readonly #dirty = new Set<string>();
  /** Nodes whose tasks may be blocking a successor. */
  readonly #dirtyNodes = new Set<string>();
  /** When to recheck each slot with a waiting task, keyed by slot key. */
  readonly #wakes = new WakeTimes();
  /** Keys of slots whose task is a standby, or is waiting for its node to boot or for an earlier writer of any slot. */
  readonly #blocked = new Set<string>();
  #hasChanged = false;

  /** `draw` returns random numbers in [0, 1), for jitter. */
  constructor(newId: NewId, draw: () => number) {
    this.#newId = newId;
    this.#draw = draw;
  }

  observe(event: StoreEvent): void {
    this.#hasChanged = true;
    if (event.kind === "task") this.#mark(event.object);
    else if (event.kind === "node" && event.action !== "create") this.#dirtyNodes.add(event.object.id);
  }

  run(tx: WriteTx, now: UnixMs, limit: number): UnixMs | null {
    const nodesSeen = visit(tx, this.#dirtyNodes, (id) => {
      const tasks = tx.tasks.byNode(id);
      for (const task of tasks) this.#mark(task);
      return tasks.length;
    });
    this.#wakes.moveDue(now, this.#dirty);
    if (this.#hasChanged) for (const key of this.#blocked) this.#dirty.add(key);
    this.#hasChanged = false;
    const slotsSeen = visit(tx, this.#dirty, (key) => this.#slot(tx, key, { now, limit }));
    return nodesSeen && slotsSeen ? this.#wakes.next() : now;
  }

  #mark(task: NormalizedTask): void {
    this.#dirty.add(slotKey(task));
  }

  #slot(tx: WriteTx, key: string, run: Run): StepResult {
    const slot = slotOf(tx, key);
    const service = slot === undefined ? undefined : tx.services.get(slot.current.serviceId);
    this.#wakes.delete(key);
    this.#blocked.delete(key);
    if (slot === undefined || service === undefined || service.pendingDelete) return 1;
    const { current } = slot;
    if (!wantsToRun(current.desiredState) || isPlaceholder(current)) return 1;
    // An orphaned task did not exit on its own. The enforce pass replaces it regardless of the policy.
    if (isTerminal(current.status.state) && current.status.state !== TaskState.ORPHANED) {
      const boot = awaitsBootUntil(tx, current, service);
      if (boot > run.now) {
        this.#blocked.add(key);
        if (boot !== Infinity) this.#wakes.set(key, boot);
        return 1;
      }
      // A task that failed while being prepared during its delay has used its attempt, so the delay still applies.
      const due = delayedUntil(current, run.now);
      if (due > run.now) {
        this.#wakes.set(key, due);
        return 1;
      }
      return this.#ended(tx, { task: current, service }, run) ? 1 : "full";
    }
    if (current.desiredState !== TaskState.READY) return 1;
    if (mustWait(tx, service, current)) {
      this.#blocked.add(key);
      return 1;
    }
    if (lacksStaticAddress(current)) {
      // A move's standby holds the room on its node until the address is free.
      const holder = isMoving(tx, current) ? tx.tasks.get(current.replaces) : undefined;
      if (holder !== undefined && !isTerminatedOrLost(tx, holder)) return 1;
      return this.#withAddress(tx, { task: current, service }, run) ? 1 : "full";
    }
    const at = startsAt(tx, current, run.now);
    if (at > run.now) {
      if (at !== Infinity) this.#wakes.set(key, at);
      return 1;
    }
    const raised = { ...current, desiredState: TaskState.RUNNING };
    if (!tx.fits(run.limit, [raised])) return "full";
    tx.tasks.update(raised);
    return 1;
  }

  /** Addresses are allocated only once, so a standby prepared without the slot's static address is replaced. */
  #withAddress(
    tx: WriteTx,
    pair: { readonly task: NormalizedTask; readonly service: NormalizedService },
    run: Run,
  ): boolean {
    const { task, service } = pair;
    const { slot, replaces, cause, restarts, restartedAtMs } = task;
    const info = { slot, replaces, cause, restarts: { restarts, restartedAtMs }, like: task };
    const fresh = newTask(tx, service, { ...info, id: this.#newId(), now: run.now, delayMs: 0 });
    if (!tx.fits(run.limit, [task, fresh])) return false;
    removeTask(tx, task, run.limit);
    tx.tasks.create(fresh);
    return true;
  }

  #ended(tx: WriteTx, pair: { readonly task: NormalizedTask; readonly service: NormalizedService }, run: Run): boolean {
    const { task, service } = pair;
    if (isStoppedByNode(task.status)) {
      // This is a move, so it has no delay and does not use an attempt.
      const { restarts, restartedAtMs } = task;
      const move = { ...run, id: this.#newId(), delayMs: 0, restarts: { restarts, restartedAtMs } };
      return replaceTask(tx, { old: task, service }, move);
    }
    const policy = policyAfter(task, restartPolicyOf(service.spec));
    if (!mayRestart(task, policy)) {
      const stopped = { ...task, desiredState: TaskState.SHUTDOWN };
      if (!tx.fits(run.limit, [stopped])) return false;
      tx.tasks.update(stopped);
      return true;
    }
    const isFirstTry = isOutdated(tx, task, service) || isInterrupted(task, service);
    const restarts = isFirstTry ? NO_RESTARTS : afterRestart(task, { policy, now: run.now });
    const { quickFailures = 0 } = restarts;
    const delayMs = restartDelayMs(policy, { quickFailures, draw: this.#draw() });
    const restartedAtMs = withoutBackoff(restarts.restartedAtMs, { policy, delayMs });
    const options = { ...run, id: this.#newId(), delayMs, restarts: { ...restarts, restartedAtMs } };
    return replaceTask(tx, { old: task, service }, options);
  }
}

/**
 * Returns the end of the task's restart delay. One beyond the policy's maximum means that the clock was set back, and
 * counts as ended.
 */
export function delayedUntil(task: NormalizedTask, now: UnixMs): UnixMs {
  return task.notBeforeMs - now > restartDelayMaxMs(withNonZeroDelay(task.spec.restart)) ? now : task.notBeforeMs;
}

/** Returns the latest time at which the waiting task starts. It starts sooner if its predecessor stops. */
function startsAt(tx: ReadTx, current: NormalizedTask, now: UnixMs): UnixMs {
  const runsBeside = predecessorOf(tx, current)?.id;
  const before = tx.tasks
    .bySlot(current)
    .filter((task) => task.id !== current.id && task.id !== runsBeside && !isTerminatedOrLost(tx, task));
  const stopped = before.map((task) => {
    if (sharesExclusiveResource(current, task)) return Infinity;
    if (task.id === current.replaces && hasBorrowedRoom(tx, current, task)) return Infinity;
    const graceMs = task.spec.container.stopGraceMs ?? DEFAULTS.stopGraceMs;
    const drainMs = task.routeTargets === undefined ? 0 : drainLimitMs(tx.services.get(task.serviceId));
    const waitMs = Math.max(STOP_WAIT_MIN_MS, drainMs + graceMs + STOP_MARGIN_MS);
    // A standby predates the request to stop its predecessor, which is that task's last update.
    const since = task.id === current.replaces ? task.meta.updatedAtMs : current.meta.createdAtMs;
    return Math.min(since, now) + waitMs + RECONNECT_ATTEMPTS * extraRegistrationMs(tx.nodes.count());
  });
  return Math.max(delayedUntil(current, now), ...stopped);
}
