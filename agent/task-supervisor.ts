// Supervises this node's tasks: applies assignments, runs one TaskManager per task, and journals and reports every
// status. It keeps working without a manager, and reaches containers only through the Executor.

import { inBatches } from "../proto/base/arrays.ts";
import { assert } from "../proto/base/assert.ts";
import type { Clock } from "../proto/base/clock.ts";
import { abortable, aborted, withDeadline } from "../proto/base/abort.ts";
import { errorText, isSwarmError, notFound, unavailable } from "../proto/base/errors.ts";
import { Group } from "../proto/base/task-group.ts";
import type { Logger } from "../proto/base/log.ts";
import { Notifier } from "../proto/base/notifier.ts";
import type { Random } from "../proto/base/random.ts";
import type { FiguresOpen } from "../proto/gen/figures.ts";
import type { ApiOpen, CapsulesOpen, ImageOpen, ProbeOpen, StreamFrame, StreamOpen } from "../proto/gen/streams.ts";
import type { VolumesOpen } from "../proto/gen/volumes.ts";
import { DEFAULTS } from "../proto/model/defaults.ts";
import type { NormalizedTask } from "../proto/model/objects.ts";
import { dataMountsOf } from "../proto/model/volume/storage.ts";
import { TaskState, isTerminal, wantsToRun } from "../proto/model/task/state.ts";
import { withTaskError } from "../proto/model/task/status.ts";
import type { Executor } from "./exec/executor.ts";
import type { Journal } from "./journal.ts";
import type { StatusReporter } from "./status-reporter.ts";
import { TaskManager } from "./task-manager.ts";

/** Limit on concurrent journal writes for new tasks. */
const WRITES_MAX = 16;
/** Added to the longest grace period, for withdrawing a task, killing it and unmounting its volumes. */
const REMOVE_MARGIN_MS = 120_000;

export type ServeProbe = (
  open: ProbeOpen,
  input: AsyncIterable<StreamFrame>,
  signal: AbortSignal,
) => AsyncIterable<StreamFrame>;

export type ServeApi = (
  open: ApiOpen,
  input: AsyncIterable<StreamFrame>,
  signal: AbortSignal,
) => AsyncIterable<StreamFrame>;

export type ServeImage = (open: ImageOpen, signal: AbortSignal) => AsyncIterable<StreamFrame>;

export type ServeStats = (open: FiguresOpen, signal: AbortSignal) => AsyncIterable<StreamFrame>;

export type ServeVolumes = (open: VolumesOpen, signal: AbortSignal) => AsyncIterable<StreamFrame>;

export interface TaskSupervisorOptions {
  readonly executor: Executor;
  readonly journal: Journal;
  readonly reporter: StatusReporter;
  /** Serves connectivity probes between nodes. If absent, this node does not take part. */
  readonly probe?: ServeProbe | undefined;
  /** Receives an image from other nodes. If absent, this node accepts none. */
  readonly receiveImage?: ServeImage | undefined;
  /** If absent, this node's Docker API cannot be reached through a manager. */
  readonly api?: ServeApi | undefined;
  /** Serves the files and ports of a task. */
  readonly enter?: TaskSupervisor["stream"] | undefined;
  readonly doctor?: ((signal: AbortSignal) => AsyncIterable<StreamFrame>) | undefined;
  readonly workloads?: (() => AsyncIterable<StreamFrame>) | undefined;
  /** If absent, this node serves no stats. */
  readonly stats?: ServeStats | undefined;
  /** If absent, this node does not list its volumes. */
  readonly volumes?: ServeVolumes | undefined;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

export interface Assignment {
  /** If true, tasks that are not in `updated` are unassigned from this node. */
  readonly complete: boolean;
  readonly updated: readonly NormalizedTask[];
  /** Task IDs. */
  readonly removed: readonly string[];
}

export interface TaskCounts {
  readonly tasks: number;
  readonly running: number;
  /** The number of statuses that no manager has accepted yet. */
  readonly unreported: number;
}

interface Entry {
  readonly manager: TaskManager;
  /** Set if the task was reassigned while being removed. It starts again after the removal. */
  again: NormalizedTask | undefined;
}

export class TaskSupervisor {
  readonly #options: TaskSupervisorOptions;
  readonly #entries = new Map<string, Entry>();
  /** Raised when a task was removed. */
  readonly #gone = new Notifier();
  /** Raised when a task has ended or was removed. */
  readonly #ended = new Notifier();
  /** Resolves when the journal's tasks are resumed. */
  readonly #resumed = Promise.withResolvers<undefined>();
  #isShuttingDown = false;
  #isLeaving = false;
  #group: Group | undefined;

  constructor(options: TaskSupervisorOptions) {
    this.#options = options;
  }

  /** Resumes the tasks in the journal, and removes leftovers that belong to none of them. */
  async start(signal: AbortSignal): Promise<void> {
    assert(this.#group === undefined, "the task supervisor starts once");
    const tasks = await this.#options.journal.load();
    this.#group = new Group(signal);
    // Keeps the group alive while there are no tasks.
    this.#group.spawn((stop) => aborted(stop));
    const known = new Set(tasks.map((task) => task.id));
    try {
      await this.#options.executor.sweep(known, signal);
    } catch (error) {
      signal.throwIfAborted();
      this.#options.logger.error("failed to clean up after earlier tasks", { error: errorText(error) });
    }
    for (const task of tasks) {
      this.#options.reporter.report(task.id, task.status);
      this.#run(task);
    }
    this.#resumed.resolve(undefined);
  }

  /**
   * Resolves after the signal passed to `start` has aborted and all tasks are released. Containers keep running.
   * Rejects on a failed assertion.
   */
  async join(): Promise<void> {
    await this.#group?.join();
    await this.#options.journal.flush();
  }

  /** Stops and removes all tasks, for a node that is leaving its cluster. Returns those that are stuck. */
  async removeAll(parent: AbortSignal): Promise<readonly NormalizedTask[]> {
    this.#isLeaving = true;
    await abortable(this.#resumed.promise, parent);
    const graces = this.tasks().map(({ spec }) => spec.container.stopGraceMs ?? DEFAULTS.stopGraceMs);
    const ms = Math.max(0, ...graces) + REMOVE_MARGIN_MS;
    await withDeadline({ clock: this.#options.clock, ms, what: "stopping tasks", parent }, async (signal) => {
      for (const id of this.#entries.keys()) this.#remove(id);
      while (this.#entries.size > 0) await this.#gone.wait(signal);
    }).catch((error: unknown) => {
      if (parent.aborted || !isSwarmError(error, "DeadlineExceeded")) throw error;
    });
    return this.tasks();
  }

  /** Stops all tasks for the shutdown of the host, and holds new ones. Resolves when that is in the journal. */
  async stopAll(signal: AbortSignal): Promise<void> {
    this.#isShuttingDown = true;
    await abortable(this.#resumed.promise, signal);
    for (const { manager } of this.#entries.values()) manager.stopForShutdown();
    const isActive = ({ status }: NormalizedTask): boolean =>
      status.state > TaskState.ASSIGNED && !isTerminal(status.state);
    while (this.tasks().some(isActive)) await this.#ended.wait(signal);
    await abortable(this.#options.journal.flush(), signal);
  }

  /**
   * Applies one set of assignments. Resolves when every new task is in the journal, without waiting for it to start.
   */
  async assign(assignment: Assignment): Promise<void> {
    const updated = new Set(assignment.updated.map((task) => task.id));
    if (assignment.complete) {
      for (const id of this.#entries.keys()) if (!updated.has(id)) this.#remove(id);
    }
    for (const id of assignment.removed) this.#remove(id);
    const fresh: NormalizedTask[] = [];
    for (const task of assignment.updated) {
      const entry = this.#entries.get(task.id);
      if (entry === undefined) fresh.push(task);
      else if (entry.manager.removed) entry.again = task;
      else if (entry.manager.update(task)) this.#options.journal.note(entry.manager.task);
    }
    for (const batch of inBatches(fresh, WRITES_MAX)) await Promise.all(batch.map((task) => this.#add(task)));
  }

  /**
   * Serves a stream of a local task, or a node-level stream such as capsules or stats. Throws NotFound for an unknown
   * task.
   */
  stream(open: StreamOpen, input: AsyncIterable<StreamFrame>, signal: AbortSignal): AsyncIterable<StreamFrame> {
    if (open.kind?.$case === "api") return this.#api(open.kind.value, input, signal);
    if (open.kind?.$case === "capsules") return this.#capsules(open.kind.value);
    if (open.kind?.$case === "probe") return this.#probe(open.kind.value, input, signal);
    if (open.kind?.$case === "image") return this.#receiveImage(open.kind.value, signal);
    if (open.kind?.$case === "figures") return this.#stats(open.kind.value, signal);
    if (open.kind?.$case === "volumes" && this.#options.volumes) return this.#options.volumes(open.kind.value, signal);
    if (open.kind?.$case === "doctor" && this.#options.doctor) return this.#options.doctor(signal);
    if (open.kind?.$case === "workloads" && this.#options.workloads) return this.#options.workloads();
    const entry = this.#entries.get(open.taskId);
    if (entry === undefined) throw notFound(`task ${open.taskId} is not on this node`);
    const { enter } = this.#options;
    if (enter && (open.kind?.$case === "copy" || open.kind?.$case === "forward")) return enter(open, input, signal);
    return entry.manager.stream(open, input, signal);
  }

  #api(open: ApiOpen, input: AsyncIterable<StreamFrame>, signal: AbortSignal): AsyncIterable<StreamFrame> {
    const { api } = this.#options;
    if (api === undefined) throw unavailable("this node is shutting down and serves no API");
    return api(open, input, signal);
  }

  #probe(open: ProbeOpen, input: AsyncIterable<StreamFrame>, signal: AbortSignal): AsyncIterable<StreamFrame> {
    const { probe } = this.#options;
    if (probe === undefined) throw unavailable("this node does not support network probes");
    return probe(open, input, signal);
  }

  #receiveImage(open: ImageOpen, signal: AbortSignal): AsyncIterable<StreamFrame> {
    const { receiveImage } = this.#options;
    if (receiveImage === undefined) throw unavailable("this node does not accept images from other nodes");
    return receiveImage(open, signal);
  }

  #stats(open: FiguresOpen, signal: AbortSignal): AsyncIterable<StreamFrame> {
    const { stats } = this.#options;
    if (stats === undefined) throw unavailable("this node does not collect stats");
    return stats(open, signal);
  }

  async *#capsules(wanted: CapsulesOpen): AsyncGenerator<StreamFrame, void, undefined> {
    for await (const value of this.#options.executor.capsules?.(wanted) ?? [])
      yield { frame: { $case: "capsule", value } };
    yield { frame: { $case: "exit", value: { code: 0 } } };
  }

  tasks(): NormalizedTask[] {
    return [...this.#entries.values()].map((entry) => entry.manager.task);
  }

  counts(): TaskCounts {
    const running = this.tasks().filter((task) => task.status.state === TaskState.RUNNING).length;
    return { tasks: this.#entries.size, running, unreported: this.#options.reporter.pending };
  }

  #remove(id: string): void {
    const entry = this.#entries.get(id);
    if (entry === undefined) return;
    entry.again = undefined;
    entry.manager.remove();
  }

  /**
   * Journals a task before its first step, so that a restarted agent knows about everything that was created for it.
   */
  async #add(task: NormalizedTask): Promise<void> {
    let rejected: NormalizedTask | undefined;
    try {
      await this.#options.journal.put(task);
    } catch (error) {
      const message = `this node cannot write its journal: ${errorText(error)}`;
      this.#options.logger.error("task rejected", { task: task.id, error: message });
      const status = {
        ...withTaskError(task.status, message),
        state: TaskState.REJECTED,
        atMs: this.#options.clock.now(),
      };
      if (!isTerminal(task.status.state)) rejected = { ...task, status };
    }
    if (rejected !== undefined) this.#options.reporter.report(task.id, rejected.status);
    this.#run(rejected ?? task);
  }

  #run(task: NormalizedTask): void {
    assert(this.#group !== undefined, "the task supervisor was started");
    const { journal, reporter } = this.#options;
    const manager = new TaskManager({
      task,
      executor: this.#options.executor,
      clock: this.#options.clock,
      random: this.#options.random,
      logger: this.#options.logger,
      isBlocked: (requested) => this.#followsWriter(requested),
      onStatus: (newer) => {
        journal.note(newer);
        reporter.report(newer.id, newer.status);
        if (isTerminal(newer.status.state)) this.#ended.raise();
      },
    });
    if (this.#isShuttingDown) manager.stopForShutdown();
    if (this.#isLeaving) manager.remove();
    const entry: Entry = { manager, again: undefined };
    this.#entries.set(task.id, entry);
    this.#group.spawn(async (signal) => {
      await manager.run(signal);
      await this.#forget(task.id, entry);
    });
  }

  /**
   * Whether an earlier task of the same slot is still stopping here and uses the same data. The managers also wait for
   * that, except for a task that they gave up on while this node was unreachable.
   */
  #followsWriter(task: NormalizedTask): boolean {
    const mounts = task.status.state === TaskState.READY ? dataMountsOf(task.spec.container.mounts) : [];
    if (mounts.length === 0) return false;
    return this.#entries.values().some(({ manager: { removed, task: other } }) => {
      const isStopping = (removed || !wantsToRun(other.desiredState)) && !isTerminal(other.status.state);
      if (!isStopping || other.serviceName !== task.serviceName || other.slot !== task.slot) return false;
      return other.spec.container.mounts.some(({ source }) => mounts.some((mount) => mount.source === source));
    });
  }

  async #forget(id: string, entry: Entry): Promise<void> {
    try {
      await this.#options.journal.forget(id);
    } catch (error) {
      // Harmless: after a restart, the next complete assignment set removes the task again.
      this.#options.logger.warn("failed to delete a removed task from the journal", {
        task: id,
        error: errorText(error),
      });
    }
    this.#options.reporter.forget(id);
    this.#entries.delete(id);
    this.#gone.raise();
    this.#ended.raise();
    if (entry.again !== undefined) await this.#add(entry.again);
  }
}
