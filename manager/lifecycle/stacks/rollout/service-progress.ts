// Measures how close a service's tasks are to its spec, for a deployment that is waiting for it. It only reads the
// store, so every leader reaches the same result. A task with a health check is RUNNING only once healthy, so health is
// not checked separately.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import type { WarningText } from "../../../../proto/base/warning.ts";
import { NodeSpec_Availability } from "../../../../proto/gen/specs.ts";
import { DEFAULTS } from "../../../../proto/model/defaults.ts";
import { isDown } from "../../../../proto/model/node.ts";
import type { NormalizedService, NormalizedTask } from "../../../../proto/model/objects.ts";
import { hasRegistered } from "../../../../proto/model/registered.ts";
import { completionsOf, isGlobal, isJob, scheduleOf } from "../../../../proto/model/service/mode.ts";
import { taskName } from "../../../../proto/model/task/name.ts";
import { TaskState, isFailed, isServing } from "../../../../proto/model/task/state.ts";
import { currentPlan } from "../../../../proto/model/service/update-plan.ts";
import { volumeWarningOf } from "../../../../proto/model/volume/wait.ts";
import { isOutdated } from "../../../../proto/model/task/outdated.ts";
import { isPeriodic } from "../../../../proto/model/task/early-exit.ts";
import { errorOfTask, isSlowToStart } from "../../../../proto/model/task/status.ts";
import { meetsPlacement } from "../../../../proto/model/service/placement.ts";
import { surplusOf, surplusWarning } from "../../../../proto/model/service/surplus.ts";
import { awaitedReplicas } from "../../../../proto/model/service/autoscale.ts";
import { awaitsPorts, isRoutedAndHealthy } from "../../../../proto/model/routes/closed-ports.ts";
import { PortDeadline, WRONG_PORT_MS } from "../../../../proto/model/routes/port-deadline.ts";
import { type Note, compose } from "../../../../proto/model/note.ts";
import { type Slot, isFinished, slotsOf, withoutWaitingMove } from "../../../mechanisms/orchestrator/slots.ts";
import { wrongPortDeadline } from "../../../mechanisms/orchestrator/update/failure.ts";
import type { Stalls } from "../../../operations/stall-clock.ts";
import { isOnDownNode } from "../../../persistence/store/lookups.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { conversionsOf } from "../../../mechanisms/volumes/conversion/requests.ts";

/** Consecutive failures of one slot that fail its service. */
const FAILURES_MAX = 3;
/** The higher limit for a process that starts and then exits, as many do until their database is up. */
const EXITS_MAX = 5;
const EXITED_STATES: readonly TaskState[] = [TaskState.COMPLETE, TaskState.FAILED, TaskState.REJECTED];

export interface Failure {
  readonly reason: Note;
  readonly taskId?: string | undefined;
}

export interface ServiceProgress {
  readonly wanted: number;
  /** Slots with the current spec, those of them that are running or completed, and those that completed. */
  readonly fresh: number;
  readonly ready: number;
  readonly completed: number;
  /** When all running tasks will have run for the monitor period. */
  readonly steadyAtMs: UnixMs;
  /** The latest problem in a slot that is not ready. */
  readonly trouble: Failure | undefined;
  /** Where the data remained, if a task is running without it, or else how many replicas have no node. */
  readonly warning: WarningText | undefined;
  /** A problem that waiting will not fix. */
  readonly failure: Failure | undefined;
  /** The failure may be due to a service that came up after this time. Infinity if no other service could fix it. */
  readonly failingSinceMs: UnixMs;
  /**
   * When the last task came up on its first attempt. Infinity while one is still pulling its image or not yet healthy.
   */
  readonly upAtMs: UnixMs;
}

export function serviceProgressOf(
  tx: ReadTx,
  service: NormalizedService,
  { judgePortsBy: stalls }: { readonly judgePortsBy?: Stalls } = {},
): ServiceProgress {
  const { spec } = service;
  const nodes = isGlobal(spec) ? nodesFor(tx, service) : undefined;
  const { halted = false, request } = service.jobStatus ?? {};
  const isGivenUp =
    halted &&
    tx.tasks.byService(service.id).some((task) => isFailed(task.status.state) && isOfLatestRun(task, service));
  const isIdle =
    scheduleOf(spec) !== undefined || (isBegun(service) && ((halted && !isGivenUp) || request !== undefined));
  // A task that already has the service's mounts still runs on the plain volume until that is converted.
  const isConverting = !isJob(spec) && conversionsOf(tx, service).length > 0;
  const fresh = (isIdle || isConverting ? [] : slotsOf(tx, service.id))
    .map((slot) => withoutWaitingMove(tx, slot, service))
    .filter(({ current }) => nodes?.has(current.nodeId) !== false && isFresh(tx, current, service));
  const stages = Object.groupBy(fresh, (slot) => stageOf(tx, slot, service));
  const { running = [], completed = [], waiting = [] } = stages;
  const troubles = (slots: readonly Slot[]): Failure | undefined =>
    slots.map((slot) => troubleOf(slot, service)).find((trouble) => trouble !== undefined);
  const lastStart = latest(running, ({ current }) => current.runningAtMs);
  const ports = new PortDeadline(service, () => tx.tasks.byService(service.id));
  const hasWrongPort = ({ current }: Slot): boolean =>
    stalls !== undefined && wrongPortDeadline(current, ports, stalls) <= stalls.now;
  const hopeless = waiting.filter((slot) => isGivenUp || hasWrongPort(slot) || hasFailedPermanently(slot, service));
  const replicas = awaitedReplicas(spec, spec.autoscale === undefined ? [] : tx.tasks.byService(service.id));
  // Replicas that the maximum per node leaves no room for are not awaited. A deploy cannot add any, but a service may
  // already have them.
  const surplus = spec.task.placement.maxReplicasPerNode === 0 ? 0 : surplusOf(tx.nodes.all(), spec, replicas ?? 0);
  return {
    wanted: isIdle ? 0 : (nodes?.size ?? replicas ?? completionsOf(spec) ?? 0) - surplus,
    fresh: fresh.length,
    ready: running.length + completed.length,
    completed: completed.length,
    steadyAtMs: lastStart + currentPlan(service).monitorMs,
    trouble: troubles(waiting),
    warning:
      running.map(({ current }) => volumeWarningOf(current)).find((warning) => warning !== undefined) ??
      surplusWarning(surplus),
    failure: troubles(hopeless),
    failingSinceMs: latest(hopeless, (slot) =>
      stalls !== undefined && hasWrongPort(slot) ? stalls.now - WRONG_PORT_MS : failingSince(slot, service),
    ),
    upAtMs: waiting.some((slot) => isFirstTry(slot) && !hasWrongPort(slot))
      ? Infinity
      : latest(
          [...running, ...completed].filter(isFirstTry),
          ({ current }) => current.endedAtMs || current.runningAtMs,
        ),
  };
}

/** "2/3 running" */
export function countText({ ready, wanted, completed }: ServiceProgress, { spec }: NormalizedService): string {
  if (scheduleOf(spec) !== undefined) return "scheduled";
  if (isJob(spec) && wanted === 0) return "not run";
  return `${Math.min(ready, wanted)}/${wanted} ${isJob(spec) || completed > 0 ? "completed" : "running"}`;
}

/** Nodes in state UNKNOWN count, because all nodes are briefly unknown after an election. */
export function nodesFor(tx: ReadTx, { spec }: Pick<NormalizedService, "spec">): ReadonlySet<string> {
  const nodes = tx.nodes
    .all()
    .filter((node) => !isDown(node) && hasRegistered(node))
    .filter((node) => node.spec.availability === NodeSpec_Availability.ACTIVE)
    .filter((node) => meetsPlacement(node, spec.task.placement));
  return new Set(nodes.map(({ id }) => id));
}

/** Whether the job's latest run uses its current spec. */
function isBegun({ jobStatus, specVersion }: NormalizedService): boolean {
  return jobStatus?.specVersion === specVersion;
}

function isOfLatestRun(task: NormalizedTask, { jobStatus, specVersion }: NormalizedService): boolean {
  return task.specVersion === specVersion && task.jobIteration === jobStatus?.iteration;
}

function isFresh(tx: ReadTx, task: NormalizedTask, service: NormalizedService): boolean {
  if (!isJob(service.spec)) return !isOutdated(tx, task, service);
  return isBegun(service) && task.jobIteration === service.jobStatus?.iteration;
}

function stageOf(tx: ReadTx, slot: Slot, service: NormalizedService): "running" | "completed" | "waiting" {
  const { current } = slot;
  if (current.status.state === TaskState.COMPLETE && isFinished(current, service)) return "completed";
  if (isJob(service.spec)) return "waiting";
  if (isPeriodic(service.spec.task.restart) && followsSuccess(current)) return "completed";
  return isServing(current) && !isOnDownNode(tx, current) ? "running" : "waiting";
}

/** Whether the previous task exited with 0. That task may already be deleted. */
function followsSuccess({ restarts, quickFailures }: NormalizedTask): boolean {
  return restarts > 0 && quickFailures === 0;
}

function lastEnded({ tasks }: Slot, service: NormalizedService): NormalizedTask | undefined {
  return tasks.findLast(
    (task) => task.specVersion === service.specVersion && EXITED_STATES.includes(task.status.state),
  );
}

function troubleOf(slot: Slot, service: NormalizedService): Failure | undefined {
  const task = slot.current.status.error === "" ? lastEnded(slot, service) : slot.current;
  if (task === undefined) {
    const hasEnded = slot.current.restarts + slot.current.quickFailures > 0;
    return hasEnded
      ? { reason: compose(`task ${taskName(slot.current)} has exited: see "capsule ls" for the reason`) }
      : undefined;
  }
  const { error, state } = task.status;
  const cause = error === "" ? "it failed" : errorOfTask(task.status);
  const why = state === TaskState.COMPLETE ? "it exited on its own; for one-off work use mode: replicated-job" : cause;
  return { reason: compose(`task ${taskName(task)}: `, why), taskId: task.id };
}

function hasFailedPermanently(slot: Slot, service: NormalizedService): boolean {
  const { current } = slot;
  if (isFinished(current, service)) return true;
  const last = lastEnded(slot, service);
  if (last?.status.state === TaskState.REJECTED) return current.quickFailures >= FAILURES_MAX;
  // An explicit max attempts setting is honored in full.
  if (service.spec.task.restart.maxAttempts > 0) return false;
  if (isJob(service.spec) || followsSuccess(current)) return current.restarts >= FAILURES_MAX;
  const neverStarted = last?.runningAtMs === 0 && !isRoutedAndHealthy(last);
  return current.quickFailures >= (neverStarted ? FAILURES_MAX : EXITS_MAX);
}

/** The slot's last failure minus one round of attempts. Backoff is ignored, because the delays have grown by now. */
function failingSince(slot: Slot, service: NormalizedService): UnixMs {
  const { current } = slot;
  if (isFinished(current, service) || lastEnded(slot, service)?.status.state === TaskState.REJECTED) return Infinity;
  return current.meta.createdAtMs - FAILURES_MAX * (service.spec.task.restart.delayMs ?? DEFAULTS.restartDelayMs);
}

function isFirstTry({ current }: Slot): boolean {
  return (
    current.restarts + current.quickFailures === 0 &&
    (current.status.error === "" || awaitsPorts(current) || isSlowToStart(current.status))
  );
}

function latest(slots: readonly Slot[], timeOf: (slot: Slot) => UnixMs): UnixMs {
  return slots.reduce((last, slot) => Math.max(last, timeOf(slot)), 0);
}
