// Deletes removed tasks that have stopped, stopped tasks that never had a node, task history over its limits, and
// removed services. `service rm` marks a service, which frees its name at once, and the replicated pass stops its
// tasks. The service is deleted with its last task, so that users can see why a port is still in use.
// The store can thus hold two services with one name, for up to a day if a node is down.

import type { UnixMs } from "../../../proto/base/clock.ts";
import type { NormalizedTask } from "../../../proto/model/objects.ts";
import { TaskState, wantsToRun } from "../../../proto/model/task/state.ts";
import { type Pass, type StepResult, visit } from "../passes/pass.ts";
import type { StoreEvent } from "../../persistence/store/events.ts";
import { slotKey, parseSlotKey } from "../../persistence/store/slot-name.ts";
import { surplusRevisions } from "../../persistence/store/revisions.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";
import { type HistoryLimits, historyLimits, expiredTasks, slotsSharing } from "./task-history.ts";
import { isTerminated, wasAssigned } from "./slots.ts";
import { isOnlyRecord } from "../volumes/host-paths/last-task.ts";
import { TimerBuckets } from "./timer-buckets.ts";

/** Expiry times are rounded up to this fraction of the maximum age, or to an hour if that is less. */
const AGE_STEPS = 50;
const AGE_STEP_MAX_MS = 3_600_000;

export class ReapPass implements Pass {
  readonly name = "reap";
  /** Slot keys. */
  readonly #dirty = new Set<string>();
  readonly #dirtyNodes = new Set<string>();
  readonly #dirtyServices = new Set<string>();
  /** Services whose slots all need checking, because the history limits may have changed. */
  readonly #dirtyAll = new Set<string>();
  /** Slot keys, due when their history expires. */
  readonly #aging = new TimerBuckets();
  /** IDs of all nodes. */
  readonly #nodes = new Set<string>();
  #everything = false;

  observe(event: StoreEvent): void {
    if (event.kind === "task") this.#mark(event.object);
    else if (event.kind === "service") {
      this.#dirtyServices.add(event.object.id);
      // A task that is the only record of a host path's home can be deleted once its service is removed. No task event
      // marks its slot then, so all slots are checked.
      if (event.object.pendingDelete) this.#dirtyAll.add(event.object.id);
    } else if (event.kind === "node") {
      if (event.action === "remove") {
        this.#dirtyNodes.add(event.object.id);
        this.#nodes.delete(event.object.id);
      } else this.#nodes.add(event.object.id);
    } else if (event.kind === "cluster" && event.action === "update") this.#everything = true;
  }

  run(tx: WriteTx, now: UnixMs, limit: number): UnixMs | null {
    if (this.#everything) for (const { id } of tx.services.all()) this.#dirtyAll.add(id);
    this.#everything = false;
    const [cluster] = tx.clusters.all();
    const bounds = historyLimits(cluster);
    for (const key of this.#aging.take(now)) this.#dirty.add(key);
    const seen = [
      visit(tx, this.#dirtyAll, (id) => this.#markAll(tx.tasks.byService(id))),
      visit(tx, this.#dirtyNodes, (id) => this.#markAll(tx.tasks.byNode(id))),
      visit(tx, this.#dirty, (key) => this.#slot(tx, key, { bounds, limit, now })),
      visit(tx, this.#dirtyServices, (id) => reapService(tx, id, limit)),
    ];
    return seen.every(Boolean) ? this.#aging.next() : now;
  }

  #mark(task: NormalizedTask): void {
    this.#dirty.add(slotKey(task));
  }

  #markAll(tasks: readonly NormalizedTask[]): number {
    for (const task of tasks) this.#mark(task);
    return tasks.length;
  }

  #slot(
    tx: WriteTx,
    key: string,
    run: { readonly bounds: HistoryLimits; readonly limit: number; readonly now: UnixMs },
  ): StepResult {
    const { bounds, limit, now } = run;
    const slot = parseSlotKey(key);
    const tasks = tx.tasks.bySlot(key);
    const service = tx.services.get(slot.serviceId);
    const slots = service === undefined ? 1 : slotsSharing(service, this.#nodes.size);
    const gone = tasks.filter((task) => !wantsToRun(task.desiredState) && isDeletable(tx, task));
    const rest = tasks.filter((task) => !gone.includes(task));
    const { forgotten, next } = expiredTasks(rest, { bounds, slots, now });
    for (const { id } of [...gone, ...forgotten].filter((task) => !isOnlyRecord(tx, task))) {
      if (!tx.fits(limit, [{ id }])) return "full";
      tx.tasks.remove(id);
    }
    const grainMs = Math.max(1, Math.min(AGE_STEP_MAX_MS, bounds.ageMaxMs / AGE_STEPS));
    if (next !== null) this.#aging.add(key, { at: next, grainMs });
    this.#dirtyServices.add(slot.serviceId);
    return tasks.length;
  }
}

function isDeletable(tx: ReadTx, task: NormalizedTask): boolean {
  if (task.desiredState >= TaskState.REMOVE) return isTerminated(tx, task);
  // No node will ever report on a task that was never assigned.
  return !wasAssigned(task);
}

function reapService(tx: WriteTx, id: string, limit: number): StepResult {
  if (tx.services.get(id)?.pendingDelete !== true || tx.tasks.byService(id).length > 0) return 1;
  const revisions = surplusRevisions(tx, id, 0).map((revision) => ({ id: revision.id }));
  if (!tx.fits(limit, [{ id }, ...revisions])) return "full";
  for (const revision of revisions) tx.revisions.remove(revision.id);
  tx.services.remove(id);
  return 1;
}
