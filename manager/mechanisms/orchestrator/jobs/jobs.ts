// Starts the runs of jobs, creates tasks for a replicated job up to its concurrency limit until enough have succeeded,
// and cleans up earlier runs. The global pass creates the tasks of global jobs, and the restart pass retries failures.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import { type CronSchedule, CronSchedule_Concurrency } from "../../../../proto/gen/specs.ts";
import type { NormalizedService, NormalizedTask } from "../../../../proto/model/objects.ts";
import { completionsOf, isJob, maxConcurrentOf, scheduleOf } from "../../../../proto/model/service/mode.ts";
import { wantsToRun } from "../../../../proto/model/task/state.ts";
import { isRehearsal } from "../../../../proto/model/recovery.ts";
import { type NewId, type Pass, type Run, type StepResult, visit } from "../../passes/pass.ts";
import type { StoreEvent } from "../../../persistence/store/events.ts";
import type { WriteTx } from "../../../persistence/store/tx.ts";
import { WakeTimes } from "../../passes/wake-times.ts";
import { type JobRun, runOf } from "./run.ts";
import { type ParsedSchedule, nextJobStatus, parseJobSchedule } from "./schedule.ts";
import { NO_RESTARTS, newTask, removeTask, stopTask } from "../new-task.ts";

export class JobPass implements Pass {
  readonly name = "jobs";
  readonly #newId: NewId;
  /** Service IDs. */
  readonly #dirty = new Set<string>();
  /** When the next scheduled run is due, keyed by service ID. */
  readonly #wakes = new WakeTimes();
  /** Parsed schedules, keyed by service ID. */
  readonly #timetables = new Map<string, { readonly schedule: CronSchedule; readonly timetable: ParsedSchedule }>();

  constructor(newId: NewId) {
    this.#newId = newId;
  }

  observe(event: StoreEvent): void {
    if (event.kind === "service") {
      if (isJob(event.object.spec)) this.#dirty.add(event.object.id);
    } else if (event.kind === "task" && event.object.jobIteration > 0) this.#dirty.add(event.object.serviceId);
  }

  run(tx: WriteTx, now: UnixMs, limit: number): UnixMs | null {
    this.#wakes.moveDue(now, this.#dirty);
    const seen = visit(tx, this.#dirty, (id) => this.#service(tx, id, { now, limit }));
    return seen ? this.#wakes.next() : now;
  }

  #service(tx: WriteTx, id: string, run: Run): StepResult {
    this.#wakes.delete(id);
    const found = tx.services.get(id);
    if (found === undefined || found.pendingDelete || !isJob(found.spec)) {
      this.#timetables.delete(id);
      return 0;
    }
    const info = { now: run.now, run: runOf(tx, found), timetable: this.#timetable(tx, found) };
    const jobStatus = nextJobStatus(found, info);
    const service = { ...found, jobStatus };
    if (jobStatus !== found.jobStatus) {
      if (!tx.fits(run.limit, [service])) return "full";
      tx.services.update(service);
    }
    if (jobStatus.nextRunAtMs > 0) this.#wakes.set(id, jobStatus.nextRunAtMs);
    const tasks = tx.tasks.byService(id);
    const isDone = clearOlder(tx, { service, tasks }, run.limit) && this.#fill(tx, service, run);
    return isDone ? tasks.length : "full";
  }

  #timetable(tx: WriteTx, { id, spec }: NormalizedService): ParsedSchedule | undefined {
    const schedule = scheduleOf(spec);
    if (schedule === undefined) return undefined;
    if (isRehearsal(tx)) return { kind: "invalid", reason: "a rehearsal of a recovery runs no scheduled jobs" };
    const read = this.#timetables.get(id);
    if (read?.schedule === schedule) return read.timetable;
    const timetable = parseJobSchedule(schedule);
    this.#timetables.set(id, { schedule, timetable });
    return timetable;
  }

  /** Adds or removes tasks of a replicated job's latest run. Returns false if the transaction is full. */
  #fill(tx: WriteTx, service: NormalizedService, { now, limit }: Run): boolean {
    const isRequested = (service.jobStatus?.request?.env.length ?? 0) > 0;
    const completions = isRequested ? 1 : completionsOf(service.spec);
    if (completions === undefined || service.jobStatus === undefined || service.jobStatus.iteration === 0) return true;
    if (service.jobStatus.halted) return true;
    const run = runOf(tx, service);
    const left = Math.max(0, completions - run.settled.size);
    if (run.active.length > left) return run.active.slice(left).every((task) => removeTask(tx, task, limit));
    const atOnce = Math.min(left, maxConcurrentOf(service.spec) || left);
    const slots = freeSlots(service, run);
    for (let made = run.active.length; made < atOnce; made += 1) {
      const slot = slots.next().value;
      const task = newTask(tx, service, { id: this.#newId(), slot, now, delayMs: 0, restarts: NO_RESTARTS });
      if (!tx.fits(limit, [task])) return false;
      tx.tasks.create(task);
    }
    return true;
  }
}

/**
 * Cleans up earlier runs. All their tasks are removed, as in Docker, except that those of scheduled and requested runs
 * remain as history. Nothing is stopped if runs may overlap. Returns false if the transaction is full.
 */
function clearOlder(
  tx: WriteTx,
  found: { readonly service: NormalizedService; readonly tasks: readonly NormalizedTask[] },
  limit: number,
): boolean {
  const { service, tasks } = found;
  const schedule = scheduleOf(service.spec);
  if (schedule?.concurrency === CronSchedule_Concurrency.ALLOW) return true;
  const older = tasks.filter((task) => task.jobIteration !== service.jobStatus?.iteration);
  if (schedule === undefined && service.jobStatus?.request === undefined)
    return older.every((task) => removeTask(tx, task, limit));
  return older.filter((task) => wantsToRun(task.desiredState)).every((task) => stopTask(tx, task, limit));
}

/**
 * Yields slot numbers for new tasks of the latest run. Slots of earlier runs that are stopping come first, so that each
 * new task waits for an old one and the concurrency limit holds. If runs may overlap, their slots are avoided.
 */
function* freeSlots(service: NormalizedService, { active, older, settled }: JobRun): Generator<number, never> {
  const taken = new Set([...settled, ...active.map(({ slot }) => slot)]);
  const others = new Set(older.map(({ slot }) => slot));
  const isBeside = scheduleOf(service.spec)?.concurrency === CronSchedule_Concurrency.ALLOW;
  if (!isBeside)
    for (const slot of others) {
      if (taken.has(slot)) continue;
      taken.add(slot);
      yield slot;
    }
  for (let slot = 1; ; slot += 1) if (!taken.has(slot) && !(isBeside && others.has(slot))) yield slot;
}
