// Replays every stored object as a create event, which is how passes start a term. Batches are built on demand, because
// a hundred thousand objects at once would block the event loop. A service's tasks directly follow it, so a pass that
// checks the entire service for each task does so only once.

import { type StoreEvent, createdEvent } from "../../persistence/store/events.ts";
import { KIND_NAMES } from "../../persistence/store/kinds.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

/** The cost of skipping an object, relative to emitting one. */
const SKIP_COST = 0.1;

export class Resync {
  #view: ReadTx;
  readonly #steps: Generator<StoreEvent | undefined, void, undefined>;
  #isOver = false;

  constructor(view: ReadTx) {
    this.#view = view;
    this.#steps = this.#walk();
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  /** Returns up to `count` objects, which may be slightly older than the view. */
  next(view: ReadTx, count: number): readonly StoreEvent[] {
    this.#view = view;
    const events: StoreEvent[] = [];
    for (let cost = 0; cost < count;) {
      const step = this.#steps.next();
      if (step.done === true) {
        this.#isOver = true;
        break;
      }
      if (step.value !== undefined) events.push(step.value);
      cost += step.value === undefined ? SKIP_COST : 1;
    }
    return events;
  }

  /** Yields undefined for skipped objects. */
  *#walk(): Generator<StoreEvent | undefined, void, undefined> {
    const shown = new Set<string>();
    for (const kind of KIND_NAMES) {
      if (kind === "task") {
        for (const task of this.#view.tasks.all())
          yield shown.has(task.serviceId) ? undefined : createdEvent(kind, task);
        continue;
      }
      for (const object of this.#view[`${kind}s` as const].all()) {
        yield createdEvent(kind, object);
        if (kind !== "service") continue;
        shown.add(object.id);
        for (const task of this.#view.tasks.byService(object.id)) yield createdEvent("task", task);
      }
    }
  }
}
