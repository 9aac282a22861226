// The load of all nodes, ordered by task count and updated from store events. Each pass that places or moves tasks has
// its own. After the initial scan, its cost is proportional to the changes.

import type { NormalizedTask } from "../../proto/model/objects.ts";
import type { StoreEvent } from "../store/events.ts";
import type { ReadTx } from "../store/tx.ts";
import { NodeLoad } from "./node-load.ts";
import { NodeOrder } from "./node-order.ts";

/** Tasks and nodes read per `sync`, which takes a few milliseconds. */
const READS_MAX = 2_000;

export class LoadBook {
  /** Keyed by node ID. Task events are applied incrementally, and a changed node is rebuilt. */
  readonly #loads = new Map<string, NodeLoad>();
  readonly #order = new NodeOrder();
  /** IDs of nodes whose load must be rebuilt. */
  readonly #stale = new Set<string>();

  /** Builds the book in one go. Use it only for small views or where blocking is acceptable. */
  static of(view: ReadTx): LoadBook {
    const book = LoadBook.unread(view);
    while (!book.sync(view));
    return book;
  }

  /** Creates an empty book for `sync` to fill incrementally. */
  static unread(view: ReadTx): LoadBook {
    const book = new LoadBook();
    for (const { id } of view.nodes.all()) book.#stale.add(id);
    return book;
  }

  observe(event: StoreEvent): void {
    if (event.kind === "node") this.#stale.add(event.object.id);
    else if (event.kind === "task") {
      if (event.action === "remove") this.drop(event.object);
      else this.put(event.object);
    }
  }

  /** Rebuilds changed nodes. Returns false if it stopped early and the book is still incomplete. */
  sync(tx: Pick<ReadTx, "nodes" | "tasks">): boolean {
    let looks = 0;
    for (const id of this.#stale) {
      if (looks >= READS_MAX) return false;
      this.#stale.delete(id);
      const before = this.#loads.get(id);
      if (before !== undefined) this.#order.remove(before);
      const node = tx.nodes.get(id);
      if (node === undefined) {
        this.#loads.delete(id);
        continue;
      }
      const tasks = tx.tasks.byNode(id);
      const load = new NodeLoad(node, tasks);
      this.#loads.set(id, load);
      this.#order.add(load);
      looks += 1 + tasks.length;
    }
    return true;
  }

  get size(): number {
    return this.#loads.size;
  }

  get(nodeId: string): NodeLoad | undefined {
    return this.#loads.get(nodeId);
  }

  all(): Iterable<NodeLoad> {
    return this.#loads.values();
  }

  /** Yields the nodes with the fewest desired tasks first. See NodeOrder.walk. */
  byTasks(): Generator<NodeLoad> {
    return this.#order.walk();
  }

  /** Adds or updates a task on its node. */
  put(task: NormalizedTask): void {
    const load = this.#loads.get(task.nodeId);
    if (load === undefined) return;
    load.put(task);
    this.#order.moved(load);
  }

  /** Runs `action` as if the task had left its node. */
  without<T>(task: NormalizedTask | undefined, action: () => T): T {
    const counted = task === undefined ? undefined : this.#loads.get(task.nodeId)?.task(task.id);
    if (counted === undefined) return action();
    this.drop(counted);
    try {
      return action();
    } finally {
      this.put(counted);
    }
  }

  drop(task: NormalizedTask): void {
    const load = this.#loads.get(task.nodeId);
    if (load === undefined) return;
    load.drop(task.id);
    this.#order.moved(load);
  }
}
