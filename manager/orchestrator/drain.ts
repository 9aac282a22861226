// Moves tasks off drained nodes without reducing availability. A replicated task keeps running until its replacement
// runs elsewhere. If the two cannot overlap, the replacement is a standby, and the handover pass stops the task. The
// enforce pass replaces the tasks that may not stay. Some tasks also move before their host shuts down
// (host-shutdown.ts).

import type { UnixMs } from "../../proto/base/clock.ts";
import { NodeSpec_Availability } from "../../proto/gen/specs.ts";
import { NodeStatus_State } from "../../proto/gen/objects.ts";
import { DRAIN_CAUSE, REBALANCE_CAUSE } from "../../proto/model/service/move-plan.ts";
import type { NormalizedNode, NormalizedService, NormalizedTask } from "../../proto/model/objects.ts";
import { isJob, replicasOf } from "../../proto/model/service/mode.ts";
import { isServing } from "../../proto/model/task/state.ts";
import { isPlaceholder } from "../../proto/model/volume/move.ts";
import { type NewId, type Pass, type StepResult, visit } from "../pass.ts";
import { meetsPlacement } from "../../proto/model/service/placement.ts";
import { fitsAnyNode } from "../placement/choose.ts";
import { placementRequestOf } from "../placement/request.ts";
import { predecessorOf } from "../placement/standby.ts";
import type { StoreEvent } from "../store/events.ts";
import type { ReadTx, WriteTx } from "../store/tx.ts";
import { isHeldByVolume } from "../volumes/obstacle.ts";
import { hasStarted } from "../volumes/uses.ts";
import { isSuspended } from "./update/held-back.ts";
import { movesBeforeShutdown } from "./host-shutdown.ts";
import { replaceTask, stopTask } from "./new-task.ts";
import { type Slot, slotOf, tasksOnNode } from "./slots.ts";

interface Run {
  readonly now: UnixMs;
  readonly limit: number;
}

export class DrainPass implements Pass {
  readonly name = "drain";
  readonly #newId: NewId;
  readonly #dirtyNodes = new Set<string>();
  readonly #dirtyTasks = new Set<string>();
  /** Tasks whose node changed, so that a move may no longer be needed. */
  readonly #turnedTasks = new Set<string>();

  constructor(newId: NewId) {
    this.#newId = newId;
  }

  observe(event: StoreEvent): void {
    if (event.kind === "node") this.#dirtyNodes.add(event.object.id);
    else if (event.kind === "task") {
      this.#dirtyTasks.add(event.object.id);
      // A task whose other move was abandoned still has to leave.
      if (event.object.cause === REBALANCE_CAUSE || (event.action === "remove" && isPlaceholder(event.object)))
        this.#dirtyTasks.add(event.object.replaces);
    }
  }

  run(tx: WriteTx, now: UnixMs, limit: number): UnixMs | null {
    const nodesSeen = visit(tx, this.#dirtyNodes, (id) => {
      const tasks = tasksOnNode(tx, id);
      for (const task of tasks) this.#turnedTasks.add(task.id);
      return tasks.length;
    });
    const turnedSeen = visit(tx, this.#turnedTasks, (id) => this.#task(tx, { id, isTurned: true }, { now, limit }));
    const tasksSeen = visit(tx, this.#dirtyTasks, (id) => this.#task(tx, { id, isTurned: false }, { now, limit }));
    return nodesSeen && turnedSeen && tasksSeen ? null : now;
  }

  #task(tx: WriteTx, { id, isTurned }: { readonly id: string; readonly isTurned: boolean }, run: Run): StepResult {
    const task = tx.tasks.get(id);
    const node = task === undefined ? undefined : tx.nodes.get(task.nodeId);
    if (task === undefined || node === undefined || !isServing(task)) return 1;
    if (!isTurned && !isVacating(node)) return 1;
    const service = tx.services.get(task.serviceId);
    const slot = slotOf(tx, task);
    if (service === undefined || service.pendingDelete || slot === undefined) return 1;
    const found = { task, service, slot };
    const isDrained = replicasOf(service.spec) !== undefined && isDrainedGracefully(task, node);
    if (isDrained || movesBeforeShutdown(tx, task, service)) return this.#move(tx, found, run);
    return isMoveCancelled(found, node) && !stopTask(tx, slot.current, run.limit) ? "full" : 1;
  }

  #move(
    tx: WriteTx,
    {
      task,
      service,
      slot,
    }: { readonly task: NormalizedTask; readonly service: NormalizedService; readonly slot: Slot },
    run: Run,
  ): StepResult {
    // Its successor is already starting, and the succeed pass completes the move.
    if (slot.outgoing?.id === task.id && !isSuspended(slot, service)) return 1;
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

/** Whether a task of a drained node stays for now. This pass moves a service's task once it is running. */
export function staysInDrain(
  tx: ReadTx,
  { task, service }: { readonly task: NormalizedTask; readonly service: NormalizedService },
  node: NormalizedNode,
): boolean {
  if (!isDrainedGracefully(task, node)) return false;
  if (!isJob(service.spec)) {
    if (isServing(task)) return true;
    if (isPlaceholder(task) || predecessorOf(tx, task) !== undefined) return false;
    // It is all that its slot has, possibly because another drain has just stopped its predecessor.
    if (hasStarted(task) || task.replaces !== "") return true;
  }
  return isHeldByVolume(tx, service, task) || !fitsAnyNode(tx, placementRequestOf(tx, task));
}

function isDrainedGracefully(task: NormalizedTask, node: NormalizedNode): boolean {
  const { availability, drainForce } = node.spec;
  if (availability !== NodeSpec_Availability.DRAIN || drainForce) return false;
  return node.status.state !== NodeStatus_State.DOWN && meetsPlacement(node, task.spec.placement);
}

/** Whether the drain was cancelled before the move completed. */
function isMoveCancelled(
  { task, slot }: { readonly task: NormalizedTask; readonly slot: Slot },
  node: NormalizedNode,
): boolean {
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

function isVacating({ description, spec }: NormalizedNode): boolean {
  return spec.availability === NodeSpec_Availability.DRAIN || description.shuttingDown;
}
