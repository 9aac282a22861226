// Reconciles volume homes with tasks: derives a missing home from a running task, records that a copy has data, moves a
// home when a task has started elsewhere or its host has joined again, and releases one that was never used. It queries
// no node, so it works with workers of any version.

import type { UnixMs } from "../../../proto/base/clock.ts";
import type {
  NormalizedNode,
  NormalizedService,
  NormalizedTask,
  NormalizedVolumeCopy,
} from "../../../proto/model/objects.ts";
import { isJob, replicasOf } from "../../../proto/model/service/mode.ts";
import { TaskState, isTerminal, wantsToRun } from "../../../proto/model/task/state.ts";
import { isHostPath } from "../../../proto/model/volume/host-path.ts";
import { type Pass, type StepResult, visit } from "../passes/pass.ts";
import type { StoreEvent } from "../../persistence/store/events.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";
import { copyId, copyOn, isHome, putCopies, withHome } from "./copies.ts";
import { isReplacedSince } from "./epochs/blocked.ts";
import { followRejoined } from "./rejoined.ts";
import { missesSingleCopy, storedHomeOf } from "./requirements.ts";
import { hasStarted, usesOf, writtenBy } from "./uses.ts";
import { isLastOfExport, removedExportsOf } from "./host-paths/exports.ts";
import { isLastWriter } from "./host-paths/last-task.ts";
import { filledPaths, withoutSharers } from "./host-paths/records.ts";

export class HomePass implements Pass {
  readonly name = "homes";
  readonly seesKeptTasks = true;
  readonly #dirtyServices = new Set<string>();
  readonly #dirtyNodes = new Set<string>();
  readonly #dirtyTasks = new Set<string>();
  readonly #dirtyCopies = new Set<string>();
  /**
   * Set when the format level changes. Homes of host paths cannot be stored at a low level, so all services are then
   * checked again.
   */
  #hasNewLevel = false;

  observe(event: StoreEvent): void {
    if (event.kind === "task") this.#observeTask(event.object, event.action === "remove");
    else if (event.kind === "service") {
      if (event.action === "update" && event.object.spec !== event.old?.spec) this.#dirtyServices.add(event.object.id);
      else if (event.action === "remove") this.#dirtyServices.delete(event.object.id);
    } else if (event.kind === "node" && event.action === "remove") this.#dirtyNodes.add(event.object.id);
    else if (event.kind === "cluster" && event.action === "update")
      this.#hasNewLevel ||= event.object.needsLevel !== event.old?.needsLevel;
    else if (event.kind === "volume") {
      this.#dirtyCopies.add(event.object.id);
      const isLocalNow = event.action === "update" && event.old?.shared === true && !event.object.shared;
      if (event.action === "remove" || isLocalNow) this.#dirtyNodes.add(event.object.nodeId);
    }
  }

  run(tx: WriteTx, now: UnixMs, limit: number): UnixMs | null {
    if (this.#hasNewLevel) for (const { id } of tx.services.all()) this.#dirtyServices.add(id);
    this.#hasNewLevel = false;
    const servicesSeen = visit(tx, this.#dirtyServices, (id) => {
      const spec = tx.services.get(id)?.spec;
      if (spec?.task.container.mounts.length === 0) return 1;
      for (const copy of tx.volumes.byServiceName(spec?.name ?? "")) this.#dirtyCopies.add(copy.id);
      return this.#mark(tx.tasks.byService(id));
    });
    const nodesSeen = visit(tx, this.#dirtyNodes, (id) => {
      const copies = tx.nodes.get(id) === undefined ? tx.volumes.byNode(id) : [];
      for (const copy of copies) this.#dirtyCopies.add(copy.id);
      return copies.length + this.#mark(tx.tasks.byNode(id));
    });
    const tasksSeen = visit(tx, this.#dirtyTasks, (id) => this.#task(tx, id, limit));
    // Tasks come first, so that a copy is not released before its task's start is recorded.
    const copiesSeen = tasksSeen && visit(tx, this.#dirtyCopies, (id) => tidyCopy(tx, id, limit));
    return servicesSeen && nodesSeen && copiesSeen ? null : now;
  }

  #observeTask(task: NormalizedTask, isRemoved: boolean): void {
    if (isRemoved) this.#dirtyTasks.delete(task.id);
    else this.#mark([task]);
  }

  #mark(tasks: readonly NormalizedTask[]): number {
    for (const { id, spec, status } of tasks)
      if (status.state >= TaskState.ASSIGNED && spec.container.mounts.length > 0) this.#dirtyTasks.add(id);
    return tasks.length;
  }

  #task(tx: WriteTx, id: string, limit: number): StepResult {
    const task = tx.tasks.get(id);
    const service = task === undefined ? undefined : tx.services.get(task.serviceId);
    if (task === undefined || service === undefined) return 1;
    const names = usesOf(service, task).flatMap(({ isOwner, name }) => (isOwner ? [name] : []));
    if (isTerminal(task.status.state))
      for (const name of names) this.#dirtyCopies.add(copyId({ name, nodeId: task.nodeId }));
    const node = tx.nodes.get(task.nodeId);
    if (node === undefined) return 1;
    const copies = [
      ...filledPaths(tx, { service, task, node }),
      ...(isJob(service.spec) ? filledByJob(tx, task, node).filter(({ name }) => !names.includes(name)) : []),
      ...names.flatMap((name) => changesOf(tx, { service, task, node }, name)),
    ];
    const { volumes } = task;
    const isDecided = volumes?.movesHome === true && (hasTakenOver(tx, task) || isTerminal(task.status.state));
    if (!tx.fits(limit, isDecided ? [...copies, task] : copies)) return "full";
    putCopies(tx, copies);
    if (isDecided) tx.tasks.update({ ...task, volumes: { ...volumes, movesHome: false } });
    return 1 + names.length;
  }
}

function changesOf(
  tx: ReadTx,
  {
    service,
    task,
    node,
  }: { readonly service: NormalizedService; readonly task: NormalizedTask; readonly node: NormalizedNode },
  name: string,
): readonly NormalizedVolumeCopy[] {
  const copy = copyOn(tx, node, name);
  const home = storedHomeOf(tx, service, name);
  if (copy.shared) return [];
  if (home?.id === copy.id) return !copy.hasData && hasStarted(task) ? [{ ...copy, hasData: true }] : [];
  if (home === undefined && missesSingleCopy(tx, { service, task }, name)) return [];
  const isWanted = wantsToRun(task.desiredState) && !service.pendingDelete && replicasOf(service.spec) !== 0;
  const becomesHome =
    task.volumes?.movesHome === true
      ? hasTakenOver(tx, task)
      : home === undefined &&
        !copy.stale &&
        (isWanted || isLastWriter(tx, { service, task }, name)) &&
        hasTakenOver(tx, task);
  if (!becomesHome || isReplacedSince(tx, copy, task)) return [];
  return withHome(tx, { ...copy, hasData: true }, [service.spec.name]);
}

/**
 * Marks the volumes that a job's task has written to as having data. Otherwise the service that the job prepares them
 * for could be scheduled elsewhere before the node reports the files.
 */
function filledByJob(tx: ReadTx, task: NormalizedTask, node: NormalizedNode): readonly NormalizedVolumeCopy[] {
  const endedAtMs = isTerminal(task.status.state) ? task.endedAtMs : Infinity;
  return writtenBy(task)
    .map((name) => copyOn(tx, node, name))
    .filter(({ name }) => !isHostPath(name))
    .filter(({ hasData, meta, reported, shared }) => reported && !hasData && !shared && meta.updatedAtMs <= endedAtMs)
    .map((copy) => ({ ...copy, hasData: true }));
}

/** Whether the task has started and the task that it replaces will not continue instead. */
function hasTakenOver(tx: ReadTx, task: NormalizedTask): boolean {
  const before = tx.tasks.get(task.replaces);
  const isAlone = before === undefined || !wantsToRun(before.desiredState);
  return hasStarted(task) && (isAlone || task.status.state === TaskState.RUNNING);
}

/**
 * A copy without data is a home only while a task may be about to start on it. Removed nodes keep only records of data.
 */
function tidyCopy(tx: WriteTx, id: string, limit: number): StepResult {
  const copy = tx.volumes.get(id);
  if (copy === undefined) return 1;
  const released = withoutSharers(tx, copy);
  const followed = released === undefined ? followRejoined(tx, copy.name) : [released];
  if (followed.length > 0) {
    if (!tx.fits(limit, followed)) return "full";
    putCopies(tx, followed);
    return followed.length;
  }
  const hasNode = tx.nodes.get(copy.nodeId) !== undefined;
  const succeeded = hasNode && copy.shared ? removedExportsOf(tx, copy.name) : [];
  for (const each of succeeded.filter((other) => !isLastOfExport(tx, other))) {
    if (!tx.fits(limit, [each])) return "full";
    tx.volumes.remove(each.id);
  }
  const isKept = isHome(copy) ? copy.hasData || (hasNode && isInUse(tx, copy)) : hasNode || isLastOfExport(tx, copy);
  if (isKept) return 1;
  if (!tx.fits(limit, [copy])) return "full";
  if (hasNode && copy.reported) tx.volumes.update({ ...copy, homeOf: [] });
  else tx.volumes.remove(id);
  return 1;
}

function isInUse(tx: ReadTx, { homeOf, nodeId }: NormalizedVolumeCopy): boolean {
  return tx.tasks
    .byNode(nodeId)
    .some((task) => homeOf.includes(task.serviceName) && (!isTerminal(task.status.state) || hasStarted(task)));
}
