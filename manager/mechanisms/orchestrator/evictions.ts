// The part of a drain that stops a task and creates its successor in one step, because it can have no standby. Nothing
// holds the successor's room, so tasks go one at a time, and only if they fit. The scheduler places the successor
// first.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { DRAIN_CAUSE, canSpareTask } from "../../../proto/model/service/move-plan.ts";
import type { NormalizedService, NormalizedTask } from "../../../proto/model/objects.ts";
import { isJob } from "../../../proto/model/service/mode.ts";
import { isServing, wantsToRun } from "../../../proto/model/task/state.ts";
import { reportsClosedPorts } from "../../../proto/model/routes/port-deadline.ts";
import type { NewId } from "../passes/pass.ts";
import { LoadBook } from "../placement/load-book.ts";
import { successorNode } from "./rebalance-plan.ts";
import type { StoreEvent } from "../../persistence/store/events.ts";
import type { WriteTx } from "../../persistence/store/tx.ts";
import { replaceTask } from "./new-task.ts";

/** Waiting tasks are checked after a change, but at most this often. */
const RETRY_MS = 1_000;

export class Evictions {
  readonly #newId: NewId;
  /** Task IDs. */
  readonly #queue = new Set<string>();
  /** IDs of started tasks that could not go yet. A job finishes where it is, and other tasks move once they run. */
  readonly #waiting = new Set<string>();
  /** Exists only while there are such tasks. */
  #book: LoadBook | undefined;
  #successorId = "";
  #hasChanged = false;
  #retriedAt = 0;

  constructor(newId: NewId) {
    this.#newId = newId;
  }

  observe(event: StoreEvent): void {
    this.#book?.observe(event);
    this.#hasChanged = true;
  }

  add(id: string): void {
    this.#queue.add(id);
  }

  /** Passes the next task to `step` if its turn has come, and returns when to run again. */
  run(tx: WriteTx, now: UnixMs, step: (id: string) => void): UnixMs | null {
    const retryAt = this.#hasChanged && this.#waiting.size > 0 ? this.#retriedAt + RETRY_MS : null;
    // The clock may have been set back.
    if (retryAt !== null && this.#queue.size === 0 && (retryAt <= now || this.#retriedAt > now)) {
      for (const id of this.#waiting) this.#queue.add(id);
      this.#hasChanged = false;
      this.#retriedAt = now;
    }
    const [id] = this.#queue;
    if (id === undefined) {
      if (this.#waiting.size === 0) this.#book = undefined;
      return retryAt;
    }
    const last = tx.tasks.get(this.#successorId);
    if (last?.nodeId === "" && wantsToRun(last.desiredState) && last.status.error === "") return null;
    // Tasks that this transaction has created get their room first.
    if (tx.changeCount > 0 || !(this.#book ??= LoadBook.unread(tx)).sync(tx)) return now;
    this.#queue.delete(id);
    this.#waiting.delete(id);
    step(id);
    return now;
  }

  /** Call it from `step`. */
  evict(
    tx: WriteTx,
    { task, service }: { readonly task: NormalizedTask; readonly service: NormalizedService },
    run: { readonly now: UnixMs; readonly limit: number },
  ): void {
    const book = this.#book;
    const isReplica = isServing(task) && !isJob(service.spec);
    const isNeeded = isReplica && !canSpareTask(service.spec, tx.tasks.byService(service.id));
    const target = isNeeded || book === undefined ? undefined : successorNode(tx, { book, task, now: run.now });
    // The successor can get the same node, because the target of a volume move takes its tasks even while drained.
    if (target === undefined || target.node.id === task.nodeId) {
      if (isReplica || reportsClosedPorts(task)) this.#waiting.add(task.id);
      return;
    }
    const { restarts, restartedAtMs } = task;
    this.#successorId = this.#newId();
    const options = { ...run, id: this.#successorId, delayMs: 0, restarts: { restarts, restartedAtMs } };
    replaceTask(tx, { old: task, service }, { ...options, cause: DRAIN_CAUSE });
  }
}
