// Moves tasks off drained nodes without reducing availability. A replicated task keeps running until its replacement
// runs elsewhere. If the two cannot overlap, the replacement is a standby, and the handover pass stops the task. Tasks
// that can have neither are evicted (evictions.ts). The enforce pass replaces the tasks that may not stay. Some tasks
// also move before their host shuts down (host-shutdown.ts).

import type { UnixMs } from "../../../proto/base/clock.ts";
import { NodeSpec_Availability } from "../../../proto/gen/specs.ts";
import { NodeStatus_State } from "../../../proto/gen/objects.ts";
import { isDown } from "../../../proto/model/node.ts";
import { DRAIN_CAUSE } from "../../../proto/model/service/move-plan.ts";
import type { NormalizedNode, NormalizedService, NormalizedTask } from "../../../proto/model/objects.ts";
import { isGlobal, isJob } from "../../../proto/model/service/mode.ts";
import { isServing, isTerminal, wantsToRun } from "../../../proto/model/task/state.ts";
import { UPDATE_CAUSE } from "../../../proto/model/service/update-plan.ts";
import { isPlaceholder } from "../../../proto/model/volume/move.ts";
import { type NewId, type Pass, type Run, type StepResult, earlier, visit } from "../passes/pass.ts";
import { WakeTimes } from "../passes/wake-times.ts";
import { meetsPlacement } from "../../../proto/model/service/placement.ts";
import { PortDeadline, reportsClosedPorts } from "../../../proto/model/routes/port-deadline.ts";
import { predecessorOf } from "../placement/standby.ts";
import type { StoreEvent } from "../../persistence/store/events.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";
import { isHeldByVolume } from "../volumes/obstacle.ts";
import { hasStarted } from "../volumes/uses.ts";
import { isSuspended } from "./update/held-back.ts";
import { Evictions } from "./evictions.ts";
import { movesBeforeShutdown } from "./host-shutdown.ts";
import { hasStaticAddress, replaceTask, stopTask } from "./new-task.ts";
import { type Slot, slotOf, tasksOnNode } from "./slots.ts";

interface Found {
  readonly task: NormalizedTask;
  readonly service: NormalizedService;
  readonly slot: Slot;
}

export class DrainPass implements Pass {
  readonly name = "drain";
  readonly #newId: NewId;
  readonly #dirtyNodes = new Set<string>();
  readonly #dirtyTasks = new Set<string>();
  /** Tasks whose node changed, so that a move may no longer be needed. */
  readonly #turnedTasks = new Set<string>();
  /** Services whose update changed its state, so that a move may no longer wait for it. */
  readonly #dirtyServices = new Set<string>();
  /** When to stop waiting for a task's routed ports, by task ID. */
  readonly #wakes = new WakeTimes();
  readonly #evictions: Evictions;

  constructor(newId: NewId) {
    this.#newId = newId;
    this.#evictions = new Evictions(newId);
  }

  observe(event: StoreEvent): void {
    this.#evictions.observe(event);
    if (event.kind === "node") this.#dirtyNodes.add(event.object.id);
    else if (event.kind === "service" && event.action === "update") {
      if (event.object.updateStatus?.state !== event.old?.updateStatus?.state) this.#dirtyServices.add(event.object.id);
    } else if (event.kind === "task") {
      const { cause, desiredState, id, replaces, status } = event.object;
      this.#dirtyTasks.add(id);
      // A task whose successor was withdrawn still has to leave. The restart policy decides about a failed attempt.
      const hasFailed = isTerminal(status.state) && (cause === DRAIN_CAUSE || cause === UPDATE_CAUSE);
      if (replaces !== "" && !hasFailed && (event.action === "remove" || !wantsToRun(desiredState)))
        this.#dirtyTasks.add(replaces);
    }
  }

  run(tx: WriteTx, now: UnixMs, limit: number): UnixMs | null {
    const nodesSeen = visit(tx, this.#dirtyNodes, (id) => {
      const tasks = tasksOnNode(tx, id);
      for (const task of tasks) this.#turnedTasks.add(task.id);
      return tasks.length;
    });
    const servicesSeen = visit(tx, this.#dirtyServices, (id) => {
      const tasks = tx.tasks.byService(id);
      for (const task of tasks) if (isVacating(tx.nodes.get(task.nodeId))) this.#dirtyTasks.add(task.id);
      return tasks.length;
    });
    this.#wakes.moveDue(now, this.#dirtyTasks);
    const turnedSeen = visit(tx, this.#turnedTasks, (id) => this.#task(tx, { id, isTurned: true }, { now, limit }));
    const tasksSeen = visit(tx, this.#dirtyTasks, (id) => this.#task(tx, { id }, { now, limit }));
    if (!(nodesSeen && servicesSeen && turnedSeen && tasksSeen)) return now;
    const next = this.#evictions.run(tx, now, (id) => this.#task(tx, { id, mayEvict: true }, { now, limit }));
    return earlier([next, this.#wakes.next()]);
  }

  #task(
    tx: WriteTx,
    {
      id,
      isTurned = false,
      mayEvict = false,
    }: { readonly id: string; readonly isTurned?: boolean; readonly mayEvict?: boolean },
    run: Run,
  ): StepResult {
    this.#wakes.delete(id);
    const task = tx.tasks.get(id);
    const node = task === undefined ? undefined : tx.nodes.get(task.nodeId);
    if (task === undefined || node === undefined || !wantsToRun(task.desiredState) || isTerminal(task.status.state))
      return 1;
    if (!isTurned && !isVacating(node)) return 1;
    const service = tx.services.get(task.serviceId);
    const slot = slotOf(tx, task);
    if (service === undefined || service.pendingDelete || isGlobal(service.spec) || slot === undefined) return 1;
    const found = { task, service, slot };
    const isDrained = isDrainedGracefully(task, node);
    if (!isDrained && !movesBeforeShutdown(tx, task, service))
      return isMoveCancelled(found, node) && !stopTask(tx, slot.current, run.limit) ? "full" : 1;
    // Its successor is already starting, and the succeed pass completes the move.
    if (slot.outgoing?.id === id && !isSuspended(slot, service)) return 1;
    const givenUpAt = isDrained ? portsGivenUpAt(tx, found) : Infinity;
    if (givenUpAt > run.now && givenUpAt < Infinity) this.#wakes.set(id, givenUpAt);
    const needsEviction = givenUpAt <= run.now || hasNoStandby(found);
    if (!needsEviction || isHeldByVolume(tx, service, task)) return this.#move(tx, found, run);
    if (mayEvict) this.#evictions.evict(tx, found, run);
    else this.#evictions.add(id);
    return 1;
  }

  #move(tx: WriteTx, { task, service }: Found, run: Run): StepResult {
    if (!isServing(task) || isJob(service.spec)) return 1;
    const { restarts, restartedAtMs } = task;
    const options = {
      ...run,
      id: this.#newId(),
      delayMs: 0,
      restarts: { restarts, restartedAtMs },
      cause: DRAIN_CAUSE,
    };
    return replaceTask(tx, { old: task, service }, { ...options, startFirst: true }) ? 1 : "full";
  }
}

/**
 * When to evict a task whose routed ports stay closed. Unlike a failing health check, a closed port never ends a task,
 * so the drain would otherwise wait forever for it to serve.
 */
function portsGivenUpAt(tx: ReadTx, { task, service, slot }: Found): UnixMs {
  if (!reportsClosedPorts(task) || slot.outgoing !== undefined) return Infinity;
  return task.meta.updatedAtMs + new PortDeadline(service, () => tx.tasks.byService(service.id)).limitMs(task);
}

/** Whether the task can leave only by eviction. */
function hasNoStandby({ task, service }: Found): boolean {
  if (isPlaceholder(task)) return false;
  if (isJob(service.spec)) return true;
  // A replica is evicted only if it has not started, because it can get a standby once it serves. Two kinds wait for
  // that even before they start: a successor, whose predecessor another drain may have just stopped, and a task with a
  // static address, whose successor could lose its room while it waits for the address.
  return !isServing(task) && !hasStarted(task) && task.replaces === "" && !hasStaticAddress(service, task);
}

/**
 * Whether the task stays until this pass moves it. The enforce pass replaces a placeholder, or a successor whose
 * predecessor still runs, at once.
 */
export function staysInDrain(tx: ReadTx, task: NormalizedTask, node: NormalizedNode): boolean {
  if (!isDrainedGracefully(task, node)) return false;
  return isServing(task) || (!isPlaceholder(task) && predecessorOf(tx, task) === undefined);
}

function isDrainedGracefully(task: NormalizedTask, node: NormalizedNode): boolean {
  const { availability, drainForce } = node.spec;
  if (availability !== NodeSpec_Availability.DRAIN || drainForce) return false;
  return !isDown(node) && meetsPlacement(node, task.spec.placement);
}

/** Whether the drain was cancelled before the move completed. */
function isMoveCancelled({ task, slot }: Found, node: NormalizedNode): boolean {
  const { current, outgoing } = slot;
  return (
    outgoing?.id === task.id &&
    current.cause === DRAIN_CAUSE &&
    meetsPlacement(node, task.spec.placement) &&
    !isServing(current) &&
    node.status.state === NodeStatus_State.READY &&
    !isVacating(node)
  );
}

function isVacating(node: NormalizedNode | undefined): boolean {
  return node?.spec.availability === NodeSpec_Availability.DRAIN || node?.description.shuttingDown === true;
}
