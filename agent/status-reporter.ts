// Sends the newest status of each task to a manager in batches, and retains it until a manager accepts it. The queue is
// bounded by the number of tasks on the node. States before RUNNING are delayed by a short window. Most tasks start
// within it, which then costs only one batch and one commit on the managers.

import { AssertionError } from "../proto/base/assert.ts";
import type { Clock } from "../proto/base/clock.ts";
import { equalValues } from "../proto/base/equal.ts";
import { Notifier } from "../proto/base/notifier.ts";
import { TaskStatusUpdate } from "../proto/gen/dispatcher.ts";
import type { Task, TaskStatus } from "../proto/gen/objects.ts";
import { encoded } from "../proto/model/encoded.ts";
import { TaskState } from "../proto/model/task/state.ts";

/** The minimum time between batches, and how long a state before RUNNING is delayed. */
const WINDOW_MS = 100;
const BATCH_ITEMS_MAX = 10_000;
/** The manager rejects messages of 4 MiB. */
const BATCH_BYTES_MAX = 1_048_576;

export type Send = (updates: readonly TaskStatusUpdate[], signal: AbortSignal) => Promise<void>;

export class StatusReporter {
  readonly #clock: Clock;
  readonly #wake = new Notifier();
  /** Every task's newest status. */
  readonly #statuses = new Map<string, TaskStatus>();
  /** IDs of the tasks whose status no manager has accepted. Invariant: each is in #statuses. */
  readonly #pending = new Set<string>();
  /** True if a pending status is urgent or has waited long enough. */
  #due = false;
  #isSending = false;
  /** Raised when a batch was accepted. */
  readonly #accepted = new Notifier();

  constructor(options: { readonly clock: Clock }) {
    this.#clock = options.clock;
  }

  /** The number of statuses that no manager has accepted. */
  get pending(): number {
    return this.#pending.size;
  }

  report(taskId: string, status: TaskStatus): void {
    this.#statuses.set(taskId, status);
    this.#pending.add(taskId);
    this.#due ||= status.state >= TaskState.RUNNING || status.error !== "";
    this.#wake.raise();
  }

  /** Drops the status of a task that was removed from this node. */
  forget(taskId: string): void {
    this.#statuses.delete(taskId);
    this.#pending.delete(taskId);
  }

  /** Resends the statuses that a new session's leader lacks, as after a restore. `stored` has all of this node's tasks. */
  repeatMissing(stored: readonly Pick<Task, "id" | "status">[]): void {
    const statuses = new Map(stored.map(({ id, status }) => [id, status]));
    for (const [id, status] of this.#statuses) if (!equalValues(status, statuses.get(id))) this.#pending.add(id);
    if (this.#pending.size === 0) return;
    this.#due = true;
    this.#wake.raise();
  }

  /** Resolves when a manager has accepted every status. Supports one caller at a time. */
  async untilAccepted(signal: AbortSignal): Promise<void> {
    while (this.#pending.size > 0 || this.#isSending) await this.#accepted.wait(signal);
  }

  /** Sends until `signal` aborts or a batch fails. It then rejects with that error, and the batch stays pending. */
  async run(send: Send, signal: AbortSignal): Promise<void> {
    for (;;) {
      while (this.#pending.size === 0) await this.#wake.wait(signal);
      await this.#untilDue(signal);
      const startedMs = this.#clock.monotonicMs();
      await this.#sendBatch(send, signal);
      if (this.#pending.size >= BATCH_ITEMS_MAX) continue;
      const restMs = WINDOW_MS - (this.#clock.monotonicMs() - startedMs);
      if (restMs > 0) await this.#clock.sleep(restMs, signal);
    }
  }

  async #untilDue(signal: AbortSignal): Promise<void> {
    const cancel = this.#clock.after(WINDOW_MS, () => {
      this.#due = true;
      this.#wake.raise();
    });
    try {
      while (!this.#due) await this.#wake.wait(signal);
    } finally {
      cancel();
    }
  }

  async #sendBatch(send: Send, signal: AbortSignal): Promise<void> {
    const batch = this.#take();
    this.#isSending = true;
    try {
      await send(batch, signal);
      this.#accepted.raise();
    } catch (error) {
      if (error instanceof AssertionError) throw error;
      for (const { taskId } of batch) if (this.#statuses.has(taskId)) this.#pending.add(taskId);
      throw error;
    } finally {
      this.#isSending = false;
    }
  }

  #take(): TaskStatusUpdate[] {
    const batch: TaskStatusUpdate[] = [];
    this.#due = false;
    let bytes = 0;
    for (const taskId of this.#pending) {
      const update = { taskId, status: this.#statuses.get(taskId) };
      bytes += encoded(TaskStatusUpdate, update).length;
      if (batch.length > 0 && (batch.length >= BATCH_ITEMS_MAX || bytes > BATCH_BYTES_MAX)) break;
      batch.push(update);
      this.#pending.delete(taskId);
    }
    return batch;
  }
}
