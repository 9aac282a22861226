// Tasks whose node has changed so that they may not stay: it is down or gone, drained and leaves no time, or no longer meets the
// constraints that they were placed by. They are stopped and replaced without a restart's delay and whatever the restart policy says:
// a move is no restart. A service may have the tasks of a node that is down waited for. What belongs to a node is not moved: the
// global pass stops it. Constraints that have changed are an update's. A task that its data holds is not stopped: it gets a standby, which
// says what it waits for and is withdrawn when the task's node is fit again.

import type { UnixMs } from "../../proto/base/clock.ts";
import { NodeStatus_State } from "../../proto/gen/objects.ts";
import { NodeSpec_Availability } from "../../proto/gen/specs.ts";
import { awaitedUntil } from "../../proto/model/disconnect.ts";
import { VOLUME_CAUSE, usesStandby } from "../../proto/model/move-plan.ts";
import type { WholeNode, WholeService, WholeTask } from "../../proto/model/objects.ts";
import { isGlobal, isJob } from "../../proto/model/service-mode.ts";
import { hasExclusiveData } from "../../proto/model/storage.ts";
import { TaskState, isEnded, isServing, wantsToRun } from "../../proto/model/task-state.ts";
import { type NewId, type Pass, type StepResult, earlier, visit } from "../pass.ts";
import { isForceDrained, meetsPlacement } from "../placement/filters.ts";
import type { StoreEvent } from "../store/events.ts";
import type { ReadTx, WriteTx } from "../store/tx.ts";
import { isMisplaced } from "../volumes/misplaced.ts";
import { isHeldByVolume, waitsForVolumes } from "../volumes/obstacle.ts";
import { hasStarted } from "../volumes/uses.ts";
import { isMovedInOrder } from "./drain.ts";
import { replaceTask, stopTask } from "./new-task.ts";
import { slotOf, wasAssigned } from "./slots.ts";

interface Run {
  readonly now: UnixMs;
  readonly limit: number;
}

export class EnforcePass implements Pass {
  readonly name = "enforce";
  readonly #newId: NewId;
  readonly #dirtyNodes = new Set<string>();
  readonly #dirtyServices = new Set<string>();
  readonly #dirtyTasks = new Set<string>();
  /** Names of volumes. */
  readonly #dirtyVolumes = new Set<string>();
  /** Ids of tasks that stay on an unfit node only because of their data, or are about to leave their data: a change of the cluster's policy concerns them. */
  readonly #held = new Set<string>();
  /** When to look again at a task that is waited for, by its id. */
  readonly #wakes = new Map<string, UnixMs>();

  constructor(newId: NewId) {
    this.#newId = newId;
  }

  observe(event: StoreEvent): void {
    // On one that has just come there is nothing yet, and what a new leader is shown it is shown by itself.
    if (event.kind === "node" && event.action !== "create") this.#dirtyNodes.add(event.object.id);
    else if (event.kind === "service" && event.action !== "create") this.#dirtyServices.add(event.object.id);
    else if (event.kind === "task" && wasAssigned(event.object)) this.#dirtyTasks.add(event.object.id);
    else if (event.kind === "volume" && event.action !== "create") this.#dirtyVolumes.add(event.object.name);
    else if (event.kind === "cluster") for (const id of this.#held) this.#dirtyTasks.add(id);
  }

  run(tx: WriteTx, now: UnixMs, limit: number): UnixMs | null {
    const volumesSeen = visit(tx, this.#dirtyVolumes, (name) => {
      const copies = tx.volumes.byName(name);
      for (const { nodeId, stale } of copies) if (stale) this.#dirtyNodes.add(nodeId);
      for (const serviceName of copies.flatMap(({ homeOf }) => homeOf))
        for (const { id } of tx.services.byName(serviceName)) this.#dirtyServices.add(id);
      return copies.length;
    });
    const nodesSeen = visit(tx, this.#dirtyNodes, (id) => this.#mark(tx.tasks.byNode(id)));
    const servicesSeen = visit(tx, this.#dirtyServices, (id) => this.#mark(tx.tasks.byService(id)));
    for (const [id, at] of this.#wakes) if (at <= now) this.#dirtyTasks.add(id);
    const tasksSeen = visit(tx, this.#dirtyTasks, (id) => this.#task(tx, id, { now, limit }));
    return volumesSeen && nodesSeen && servicesSeen && tasksSeen ? earlier([...this.#wakes.values()]) : now;
  }

  #mark(tasks: readonly WholeTask[]): number {
    for (const task of tasks) if (wasAssigned(task)) this.#dirtyTasks.add(task.id);
    return tasks.length;
  }

  #task(tx: WriteTx, id: string, run: Run): StepResult {
    const old = tx.tasks.get(id);
    this.#wakes.delete(id);
    this.#held.delete(id);
    if (old === undefined || !wasAssigned(old) || !wantsToRun(old.desiredState)) return 1;
    const service = tx.services.get(old.serviceId);
    if (service === undefined || service.pendingDelete || isGlobal(service.spec)) return 1;
    const until = staysUntil(tx, old, service);
    const mustLeave = until <= run.now;
    if (!mustLeave && (isEnded(old.status.state) || !isMisplaced(tx, service, old))) {
      if (old.volumes?.movesHome === true) this.#held.add(id);
      if (until !== Infinity) this.#wakes.set(id, until);
      return withdrawStandby(tx, old, run.limit) ? 1 : "full";
    }
    const runsOn = mustLeave ? isHeldByData(tx, service, old) : isServing(old);
    if (runsOn) this.#held.add(id);
    if (runsOn && (!isServing(old) || slotOf(tx, old)?.outgoing?.id === id)) return 1;
    const { restarts, restartedAtMs } = old;
    const options = { ...run, id: this.#newId(), delayMs: 0, restarts: { restarts, restartedAtMs } };
    const standby = runsOn ? { startFirst: true, cause: VOLUME_CAUSE } : {};
    return replaceTask(tx, { old, service }, { ...options, ...standby }) ? 1 : "full";
  }
}

/** Does the task stay on an unfit node until a successor is possible? Only `drain --force` overrides that. */
function isHeldByData(tx: ReadTx, service: WholeService, task: WholeTask): boolean {
  const node = tx.nodes.get(task.nodeId);
  if (node === undefined || isEnded(task.status.state) || isJob(service.spec) || isForceDrained(node)) return false;
  // A database that is still recovering is drained once it runs, like any other.
  const isRecovering = hasStarted(task) && usesStandby(service.spec) && meetsPlacement(node, task.spec.placement);
  if (node.status.state !== NodeStatus_State.DOWN) return isRecovering || isHeldByVolume(tx, service, task);
  return isServing(task) && hasExclusiveData(service.spec) && waitsForVolumes(tx, service);
}

/** False when the transaction has no room. */
function withdrawStandby(tx: WriteTx, task: WholeTask, limit: number): boolean {
  if (task.spec.container.mounts.length === 0 || !isServing(task)) return true;
  const node = tx.nodes.get(task.nodeId);
  const slot = slotOf(tx, task);
  if (node?.status.state !== NodeStatus_State.READY || !isFit(node, task) || slot?.outgoing?.id !== task.id)
    return true;
  return slot.current.cause !== VOLUME_CAUSE || isServing(slot.current) || stopTask(tx, slot.current, limit);
}

/** Infinity: for as long as things are as they are; -Infinity: not at all. */
function staysUntil(tx: ReadTx, task: WholeTask, service: WholeService): UnixMs {
  if (task.status.state === TaskState.ORPHANED) return -Infinity;
  // One that ended by itself is the restart pass's.
  if (isEnded(task.status.state)) return Infinity;
  const node = tx.nodes.get(task.nodeId);
  if (node !== undefined && isMovedInOrder({ task, service }, node)) return Infinity;
  return node !== undefined && isFit(node, task) ? awaitedUntil(service.spec, node) : -Infinity;
}

function isFit(node: WholeNode, task: WholeTask): boolean {
  return node.spec.availability !== NodeSpec_Availability.DRAIN && meetsPlacement(node, task.spec.placement);
}
