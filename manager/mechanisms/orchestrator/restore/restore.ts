// Resolves a held restore. A kept task that matches its service is adopted into its slot. The others are stopped when
// the operator applies the backup or removes their service. The hold ends when no differences remain.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import type { RestoreHold } from "../../../../proto/gen/objects.ts";
import { NodeSpec_Availability } from "../../../../proto/gen/specs.ts";
import type { NormalizedService, NormalizedTask } from "../../../../proto/model/objects.ts";
import { restoreHoldOf, keptTasks, unreportedNodes } from "../../../../proto/model/restore.ts";
import { isJob } from "../../../../proto/model/service/mode.ts";
import { TaskState, isTerminal, wantsToRun } from "../../../../proto/model/task/state.ts";
import type { Pass } from "../../passes/pass.ts";
import { meetsPlacement } from "../../../../proto/model/service/placement.ts";
import type { StoreEvent } from "../../../persistence/store/events.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { isOutdated } from "../../../../proto/model/task/outdated.ts";
import { unconfirmedCopies } from "../../volumes/epochs/unconfirmed.ts";
import { followKeptTasks } from "./homes.ts";
import { isTerminated, wasAssigned } from "../slots.ts";

export class StateRestorePass implements Pass {
  readonly name = "restore";
  readonly seesKeptTasks = true;
  #dirty = false;

  observe({ kind }: StoreEvent): void {
    this.#dirty ||= kind === "cluster" || kind === "node" || kind === "service" || kind === "task";
  }

  run(tx: WriteTx, now: UnixMs, limit: number): UnixMs | null {
    const hold = this.#dirty ? restoreHoldOf(tx) : undefined;
    const isDone =
      hold === undefined ||
      ((unreportedNodes(tx).awaited.length > 0 || followKeptTasks(tx, limit)) &&
        keptTasks(tx).every((task) => resolve(tx, task, { hold, limit })) &&
        endHold(tx, hold, limit));
    this.#dirty = !isDone;
    return isDone ? null : now;
  }
}

/** Returns false if the transaction is full. */
function resolve(
  tx: WriteTx,
  task: NormalizedTask,
  run: { readonly hold: RestoreHold; readonly limit: number },
): boolean {
  if (!wantsToRun(task.desiredState)) return true;
  const service = tx.services.get(task.serviceId);
  if (service !== undefined && fitsService(tx, task, service)) {
    const others = tx.tasks.bySlot(task).filter((other) => other.kept === undefined && wantsToRun(other.desiredState));
    // Without such a task, the slot does not exist or the other passes have not reached it yet.
    if (others.length > 0 && others.every((other) => yieldsTo(other, task)))
      return adopt(tx, { task, service, others }, run.limit);
  }
  if (!run.hold.applying && service?.pendingDelete !== true) return true;
  const stopped = { ...task, desiredState: TaskState.REMOVE };
  if (!tx.fits(run.limit, [stopped])) return false;
  tx.tasks.update(stopped);
  return true;
}

/** Whether the other passes would leave the task running. A forced update is only a restart, not a difference. */
function fitsService(tx: ReadTx, task: NormalizedTask, service: NormalizedService): boolean {
  const node = tx.nodes.get(task.nodeId);
  if (node === undefined || isTerminal(task.status.state) || service.pendingDelete || isJob(service.spec)) return false;
  const { forceUpdate, placement } = service.spec.task;
  if (node.spec.availability === NodeSpec_Availability.DRAIN || !meetsPlacement(node, placement)) return false;
  // Version numbers kept increasing after the backup, so equal numbers do not imply equal specs.
  return !isOutdated(tx, { ...task, specVersion: -1, spec: { ...task.spec, forceUpdate } }, service);
}

/**
 * Whether the slot's other task gives way to the kept one. A task of an older generation does even if it still runs:
 * the lost leader had already replaced it, though its node may not know that.
 */
function yieldsTo(other: NormalizedTask, kept: NormalizedTask): boolean {
  return !wasAssigned(other) || isTerminal(other.status.state) || other.generation < kept.generation;
}

function adopt(
  tx: WriteTx,
  slot: {
    readonly task: NormalizedTask;
    readonly service: NormalizedService;
    readonly others: readonly NormalizedTask[];
  },
  limit: number,
): boolean {
  const { others, service, task } = slot;
  const adopted = {
    ...task,
    kept: undefined,
    spec: service.spec.task,
    specVersion: service.specVersion,
    generation: Math.max(...tx.tasks.bySlot(task).map(({ generation }) => generation)) + 1,
    replaces: "",
    cause: "",
  };
  if (!tx.fits(limit, [adopted, ...others])) return false;
  for (const other of others) {
    if (wasAssigned(other)) tx.tasks.update({ ...other, desiredState: TaskState.SHUTDOWN });
    else tx.tasks.remove(other.id);
  }
  tx.tasks.update(adopted);
  return true;
}

/** Exited kept tasks are deleted only now, to preserve their logs, anonymous volumes and virtual IPs until the end. */
function endHold(tx: WriteTx, hold: RestoreHold, limit: number): boolean {
  const { awaited, down } = unreportedNodes(tx);
  if (awaited.length > 0 || (!hold.applying && down.length + hold.unknownNodes.length > 0)) return true;
  const kept = keptTasks(tx);
  if (kept.some((task) => wantsToRun(task.desiredState) || !isTerminated(tx, task))) return true;
  for (const copy of down.flatMap((node) => unconfirmedCopies(tx, node))) {
    if (!tx.fits(limit, [copy])) return false;
    tx.volumes.update(copy);
  }
  for (const { id } of kept) {
    if (!tx.fits(limit, [{ id }])) return false;
    tx.tasks.remove(id);
  }
  const ended = tx.clusters.all().map((cluster) => ({ ...cluster, restore: undefined }));
  if (!tx.fits(limit, ended)) return false;
  for (const cluster of ended) tx.clusters.update(cluster);
  return true;
}
