// Replaces tasks whose node is down, removed, force-drained or no longer meets the constraints they were placed by. A
// move is not a restart, so the restart policy and its delay do not apply. A service may choose to wait for a down
// node. The global pass handles global tasks, and the update pass handles changed constraints.
//
// A task bound to its data is not stopped. It gets a standby, which reports what it is waiting for and is withdrawn
// when the node is suitable again.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { NodeStatus_State } from "../../../proto/gen/objects.ts";
import { NodeSpec_Availability } from "../../../proto/gen/specs.ts";
import { isDown } from "../../../proto/model/node.ts";
import { disconnectDeadline } from "../../../proto/model/service/disconnect.ts";
import { DRAIN_CAUSE, VOLUME_CAUSE, usesStandby } from "../../../proto/model/service/move-plan.ts";
import type { NormalizedNode, NormalizedService, NormalizedTask } from "../../../proto/model/objects.ts";
import { isGlobal, isJob } from "../../../proto/model/service/mode.ts";
import { hasExclusiveData } from "../../../proto/model/volume/storage.ts";
import { TaskState, isTerminal, isServing, wantsToRun } from "../../../proto/model/task/state.ts";
import { isPlaceholder } from "../../../proto/model/volume/move.ts";
import { staysForCopy } from "../volumes/private-copies.ts";
import { type NewId, type Pass, type Run, type StepResult, visit } from "../passes/pass.ts";
import { hasLostEncryption } from "../placement/encryption.ts";
import { isForceDrained } from "../placement/filters.ts";
import { partnersOf } from "../placement/followers.ts";
import { meetsPlacement } from "../../../proto/model/service/placement.ts";
import type { StoreEvent } from "../../persistence/store/events.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";
import { WakeTimes } from "../passes/wake-times.ts";
import { isMisplaced, writesToRetiredCopy } from "../volumes/misplaced.ts";
import { isHeldByVolume, waitsForVolumes } from "../volumes/obstacle.ts";
import { staysForReboot } from "../volumes/reboot-hold.ts";
import { hasStarted } from "../volumes/uses.ts";
import { isLostWriter } from "../volumes/writers.ts";
import { staysInDrain } from "./drain.ts";
import { hasStaticAddress, replaceTask, stopTask } from "./new-task.ts";
import { slotOf, tasksOnNode, wasAssigned } from "./slots.ts";

export class EnforcePass implements Pass {
  readonly name = "enforce";
  readonly #newId: NewId;
  readonly #dirtyNodes = new Set<string>();
  readonly #dirtyServices = new Set<string>();
  readonly #dirtyTasks = new Set<string>();
  /** IDs of services whose followers, or followed services, may have to move. */
  readonly #dirtyPartners = new Set<string>();
  /** Volume names. */
  readonly #dirtyVolumes = new Set<string>();
  /**
   * IDs of tasks affected by the cluster's volume policy: those that stay on an unsuitable node only for their data,
   * and those about to leave their data.
   */
  readonly #held = new Set<string>();
  /** When to recheck each task that is waiting for its node, keyed by task ID. */
  readonly #wakes = new WakeTimes();

  constructor(newId: NewId) {
    this.#newId = newId;
  }

  observe(event: StoreEvent): void {
    if (event.kind === "task" && event.action === "remove" && isPlaceholder(event.object))
      this.#dirtyTasks.add(event.object.replaces);
    if (event.kind === "task") this.#dirtyPartners.add(event.object.serviceId);
    // A new object has no tasks yet, and a new leader receives a create event for every task anyway.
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
    const nodesSeen = visit(tx, this.#dirtyNodes, (id) => this.#mark(tasksOnNode(tx, id)));
    const servicesSeen = visit(tx, this.#dirtyServices, (id) => {
      this.#dirtyPartners.add(id);
      return this.#mark(tx.tasks.byService(id));
    });
    const partnersSeen = visit(tx, this.#dirtyPartners, (id) => {
      const service = tx.services.get(id);
      const partners = service === undefined ? [] : partnersOf(tx, service);
      return this.#mark(partners.flatMap((partner) => tx.tasks.byService(partner.id)));
    });
    this.#wakes.moveDue(now, this.#dirtyTasks);
    const tasksSeen = visit(tx, this.#dirtyTasks, (id) => this.#task(tx, id, { now, limit }));
    return volumesSeen && nodesSeen && servicesSeen && partnersSeen && tasksSeen ? this.#wakes.next() : now;
  }

  #mark(tasks: readonly NormalizedTask[]): number {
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
    if (!mustLeave && (isTerminal(old.status.state) || !isMisplaced(tx, service, old))) {
      if (old.volumes?.movesHome === true) this.#held.add(id);
      if (until !== Infinity) this.#wakes.set(id, until);
      return withdrawStandby(tx, { task: old, service }, run.limit) ? 1 : "full";
    }
    if (staysForCopy(tx, old)) return 1;
    const runsOn =
      (mustLeave ? isHeldByData(tx, service, old) : isServing(old)) && !writesToRetiredCopy(tx, service, old);
    if (runsOn) this.#held.add(id);
    if (runsOn && (!isServing(old) || slotOf(tx, old)?.outgoing?.id === id)) return 1;
    const { restarts, restartedAtMs } = old;
    const options = { ...run, id: this.#newId(), delayMs: 0, restarts: { restarts, restartedAtMs } };
    const reserves = reservesRoom(tx, service, old);
    if (reserves) this.#dirtyTasks.add(id);
    const standby = runsOn || reserves ? { startFirst: true, cause: runsOn ? VOLUME_CAUSE : DRAIN_CAUSE } : {};
    return replaceTask(tx, { old, service }, { ...options, ...standby }) ? 1 : "full";
  }
}

/**
 * Whether a forced drain creates a standby, and stops the task in the next run. A successor that waited for the static
 * address would get its node only when the task exits, in an order that no plan can predict.
 */
function reservesRoom(tx: WriteTx, service: NormalizedService, task: NormalizedTask): boolean {
  const node = tx.nodes.get(task.nodeId);
  if (node === undefined || !isForceDrained(node) || !isServing(task) || isJob(service.spec)) return false;
  return hasStaticAddress(service, task);
}

/** Whether the task stays on an unsuitable node until a successor is possible. Only `drain --force` overrides this. */
function isHeldByData(tx: ReadTx, service: NormalizedService, task: NormalizedTask): boolean {
  const node = tx.nodes.get(task.nodeId);
  if (node === undefined || isTerminal(task.status.state) || isJob(service.spec) || isForceDrained(node)) return false;
  // A database that is still recovering is drained normally once it is running.
  const isRecovering = hasStarted(task) && usesStandby(service.spec) && meetsPlacement(node, task.spec.placement);
  if (!isDown(node)) return isRecovering || isHeldByVolume(tx, service, task);
  const waits = hasExclusiveData(service.spec) && waitsForVolumes(tx, service);
  // While only the daemon is gone, replicas that share a volume still run, and no successor could start elsewhere.
  const isStillUseful = (): boolean => node.status.hostAnswers === true && isHeldByVolume(tx, service, task);
  return isServing(task) && (waits || isLostWriter(tx, service, task) || isStillUseful());
}

/** Returns false if the transaction is full. */
function withdrawStandby(
  tx: WriteTx,
  { task, service }: { readonly task: NormalizedTask; readonly service: NormalizedService },
  limit: number,
): boolean {
  if (!isServing(task) || (task.spec.container.mounts.length === 0 && partnersOf(tx, service).length === 0))
    return true;
  const node = tx.nodes.get(task.nodeId);
  const slot = slotOf(tx, task);
  if (node?.status.state !== NodeStatus_State.READY || !isFit(tx, node, task) || slot?.outgoing?.id !== task.id)
    return true;
  return slot.current.cause !== VOLUME_CAUSE || isServing(slot.current) || stopTask(tx, slot.current, limit);
}

/** Returns when the task must leave its node: Infinity if it may stay, -Infinity if it must leave now. */
function staysUntil(tx: ReadTx, task: NormalizedTask, service: NormalizedService): UnixMs {
  if (task.status.state === TaskState.ORPHANED) return -Infinity;
  // The restart pass handles tasks that exited on their own.
  if (isTerminal(task.status.state)) return Infinity;
  const node = tx.nodes.get(task.nodeId);
  if (node !== undefined && staysInDrain(tx, task, node)) return Infinity;
  if (node === undefined || !isFit(tx, node, task)) return -Infinity;
  return staysForReboot(tx, task, service) ? Infinity : disconnectDeadline(service.spec, node);
}

function isFit(tx: ReadTx, node: NormalizedNode, task: NormalizedTask): boolean {
  if (hasLostEncryption(tx, task, node)) return false;
  return node.spec.availability !== NodeSpec_Availability.DRAIN && meetsPlacement(node, task.spec.placement);
}
