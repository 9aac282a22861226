// Service invariants beyond checkClusterInvariants. In every committed state, no update works on more slots than its parallelism
// and no job exceeds its concurrency. Further checks apply once the cluster has settled.

import type { ReadTx } from "../../manager/persistence/store/tx.ts";
import { NodeStatus_State } from "../../proto/gen/objects.ts";
import { NodeSpec_Availability } from "../../proto/gen/specs.ts";
import type { NormalizedNode, NormalizedService, NormalizedTask } from "../../proto/model/objects.ts";
import { restoreHoldOf } from "../../proto/model/restore.ts";
import { completionsOf, maxConcurrentOf, replicasOf } from "../../proto/model/service/mode.ts";
import { TaskState, isTerminal, wantsToRun } from "../../proto/model/task/state.ts";
import { meetsPlacement } from "../../proto/model/service/placement.ts";
import { UPDATE_CAUSE, currentPlan, isUpdateInProgress } from "../../proto/model/service/update-plan.ts";
import { slotKey } from "../../manager/persistence/store/slot-name.ts";
import { WORKERS } from "./initial-objects.ts";

export class ServiceChecks {
  #version = 0;
  #wasHeld = false;
  /** Slots that were healthy before the last commit: their desired task was running on a node that may keep it. */
  #well = new Set<string>();
  #known = new Set<string>();
  /** Tasks with which an update replaced a healthy task. */
  readonly #taken = new Set<string>();

  /**
   * Checks a commit and returns the violation, if any. Each version is checked once, on the first manager to apply it.
   */
  look(view: ReadTx): string | undefined {
    if (view.version <= this.#version) return undefined;
    this.#version = view.version;
    // A state restore gives unstarted tasks new IDs. They replace none of the lost cluster's tasks.
    const isHeld = restoreHoldOf(view) !== undefined;
    if (isHeld && !this.#wasHeld) this.#well.clear();
    this.#wasHeld = isHeld;
    const tasks = view.tasks.all().filter(({ kept }) => kept === undefined);
    const taken = tasks.filter(
      (task) => !this.#known.has(task.id) && task.cause === UPDATE_CAUSE && this.#well.has(slotKey(task)),
    );
    for (const { id } of taken) this.#taken.add(id);
    this.#known = new Set(tasks.map(({ id }) => id));
    // A slot with a pending replacement belongs to the new task, although the old one still serves.
    this.#well = new Set([...newestWanted(tasks).values()].filter((task) => isWell(view, task)).map(slotKey));
    // Skip updates that took no new slot. They may exceed their parallelism if it has since been lowered.
    const updated = new Set(taken.map(({ serviceId }) => serviceId));
    for (const service of view.services.all()) {
      const problem =
        tooManyOfJob(view, service) ?? (updated.has(service.id) ? this.#tooManyInUpdate(view, service) : undefined);
      if (problem !== undefined) return problem;
    }
    return undefined;
  }

  #tooManyInUpdate(view: ReadTx, service: NormalizedService): string | undefined {
    if (!isUpdateInProgress(service.updateStatus)) return undefined;
    const { parallelism } = currentPlan(service);
    // An update stops waiting for tasks that failed, missed their deadline or are on a down node.
    const failed = new Set([...service.updateStatus.failedSlots, ...service.updateStatus.forgivenSlots]);
    const inWork = view.tasks
      .byService(service.id)
      .filter(
        (task) =>
          this.#taken.has(task.id) &&
          task.kept === undefined &&
          task.specVersion === service.specVersion &&
          isComingOrUp(task) &&
          task.status.state < TaskState.RUNNING &&
          (task.slot !== 0 || view.nodes.get(task.nodeId)?.status.state !== NodeStatus_State.DOWN) &&
          !cannotRunAnyway(view, task) &&
          !failed.has(task.slot === 0 ? task.nodeId : String(task.slot)),
      ).length;
    return inWork > parallelism
      ? `the update of ${service.spec.name} has taken ${inWork} slots at once, its parallelism is ${parallelism}`
      : undefined;
  }
}

/** Other slots do not wait for an unscheduled replacement while the old task's node accepts no tasks. */
function cannotRunAnyway(view: ReadTx, { replaces, status }: NormalizedTask): boolean {
  const node = view.nodes.get(view.tasks.get(replaces)?.nodeId ?? "");
  if (node === undefined || status.state >= TaskState.ASSIGNED) return false;
  return node.spec.availability !== NodeSpec_Availability.ACTIVE || node.status.state === NodeStatus_State.DOWN;
}

function tooManyOfJob(view: ReadTx, service: NormalizedService): string | undefined {
  const tasks = view.tasks.byService(service.id);
  const atOnce = (service.jobStatus?.request?.env.length ?? 0) > 0 ? 1 : maxConcurrentOf(service.spec);
  const current = tasks.filter((task) => isOfNewestRun(task, service) && isComingOrUp(task));
  // After a state restore, the tasks of a new run get no node while a kept one runs.
  const isHeld = current.some(({ kept }) => kept !== undefined);
  const active = current.filter(({ nodeId }) => !isHeld || nodeId !== "").length;
  if (atOnce === undefined || active <= atOnce) return undefined;
  return `job ${service.spec.name} has ${active} tasks at once, ${atOnce} may be`;
}

/** Returns the newest desired task of each slot. */
function newestWanted(tasks: readonly NormalizedTask[]): ReadonlyMap<string, NormalizedTask> {
  const newest = new Map<string, NormalizedTask>();
  for (const task of tasks) {
    if (!wantsToRun(task.desiredState)) continue;
    const other = newest.get(slotKey(task));
    if (other === undefined || other.generation < task.generation) newest.set(slotKey(task), task);
  }
  return newest;
}

function isWell(view: ReadTx, task: NormalizedTask): boolean {
  const node = view.nodes.get(task.nodeId);
  const isUp = wantsToRun(task.desiredState) && task.status.state === TaskState.RUNNING;
  return isUp && node !== undefined && isWhole(node) && meetsPlacement(node, task.spec.placement);
}

function isWhole({ status, spec }: NormalizedNode): boolean {
  return status.state === NodeStatus_State.READY && spec.availability !== NodeSpec_Availability.DRAIN;
}

function isComingOrUp({ desiredState, status }: NormalizedTask): boolean {
  return wantsToRun(desiredState) && !isTerminal(status.state);
}

function isOfNewestRun(task: NormalizedTask, { jobStatus }: NormalizedService): boolean {
  return task.jobIteration === (jobStatus?.iteration ?? 0);
}

/** Returns what is wrong with a service in a healthy, settled cluster, or undefined. */
export function restProblem(view: ReadTx, service: NormalizedService): string | undefined {
  const { spec, pendingDelete, updateStatus } = service;
  const { name } = spec;
  if (pendingDelete) return `service ${name} is not removed`;
  if (isUpdateInProgress(updateStatus)) return `the update of ${name} has not ended: ${updateStatus.message}`;
  if (service.jobStatus?.halted === true) return undefined;
  const tasks = view.tasks.byService(service.id);
  const completed = tasks.filter((task) => isOfNewestRun(task, service) && isDone(task));
  switch (spec.mode.$case) {
    case "replicated":
    case "global": {
      const wanted = replicasOf(spec) ?? WORKERS.length;
      const up = tasks.filter((task) => isWell(view, task));
      if (up.length !== wanted || new Set(up.map(slotKey)).size !== wanted)
        return `service ${name} has ${up.length} running tasks at rest, ${wanted} are wanted`;
      const other = up.find((task) => task.spec.container.image !== spec.task.container.image);
      return other === undefined ? undefined : `task ${other.id} of ${name} runs ${other.spec.container.image} at rest`;
    }
    case "replicatedJob":
    case "globalJob": {
      const wanted = completionsOf(spec) ?? WORKERS.length;
      const slots = new Set(completed.map(slotKey)).size;
      if (slots !== wanted) return `job ${name} has done ${slots} of ${wanted} at rest`;
      return tasks.some(isComingOrUp) ? `job ${name} is done and has tasks to run` : undefined;
    }
  }
}

function isDone({ status, desiredState }: NormalizedTask): boolean {
  return status.state === TaskState.COMPLETE && desiredState < TaskState.REMOVE;
}
