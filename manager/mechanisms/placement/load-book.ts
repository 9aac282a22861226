// The load of all nodes, ordered by task count and updated from store events. Each pass that places or moves tasks has
// its own. After the initial scan, its cost is proportional to the changes.

import type { Placement } from "../../../proto/gen/specs.ts";
import type { NormalizedTask } from "../../../proto/model/objects.ts";
import type { StoreEvent } from "../../persistence/store/events.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { EligibleOrders } from "./eligible-orders.ts";
import type { Filter } from "./filters.ts";
import { NodeLoad } from "./node-load.ts";
import type { NodeRanking } from "./node-ranking.ts";
import { RankingCache } from "./ranking-cache.ts";

/** Tasks and nodes read per `sync`, which takes a few milliseconds. */
const READS_MAX = 2_000;

export class LoadBook {
  /** Keyed by node ID. Task events are applied incrementally, and a changed node is rebuilt. */
  readonly #loads = new Map<string, NodeLoad>();
  readonly #order = new EligibleOrders();
  readonly #rankings = new RankingCache(this.#loads);
  /** Invariant: maps each service ID to exactly the nodes for which `hasService` is true. */
  readonly #byService = new Map<string, Set<NodeLoad>>();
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
      if (before !== undefined) {
        this.#order.remove(before);
        for (const serviceId of before.serviceIds()) this.#unlist(serviceId, before);
      }
      this.#rankings.changed(id);
      const node = tx.nodes.get(id);
      if (node === undefined) {
        this.#loads.delete(id);
        continue;
      }
      const tasks = tx.tasks.byNode(id);
      const load = new NodeLoad(node, tasks);
      this.#loads.set(id, load);
      this.#order.add(load);
      for (const serviceId of load.serviceIds()) this.#list(serviceId, load);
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

  /** Yields the nodes with the fewest desired tasks first. See EligibleOrders.walk. */
  byTasks(filters: readonly Filter[] = []): Generator<NodeLoad> {
    return this.#order.walk(filters);
  }

  /** Lets later calls of `byTasks` skip the nodes that these filters reject regardless of load. */
  narrow(filters: readonly Filter[]): void {
    this.#order.narrow(filters);
  }

  /** How many nodes all calls of `ranking` have sorted so far. */
  get nodesSorted(): number {
    return this.#rankings.nodesSorted;
  }

  /** The result does not change until the next call. */
  ranking(placement: Placement, filters: readonly Filter[]): NodeRanking {
    return this.#rankings.get(placement, filters);
  }

  /** Returns the nodes that have desired or failed tasks of the service. */
  withService(serviceId: string): Iterable<NodeLoad> {
    return this.#byService.get(serviceId) ?? [];
  }

  /** Adds or updates a task on its node. */
  put(task: NormalizedTask): void {
    const load = this.#loads.get(task.nodeId);
    if (load?.put(task) === true) this.#changed(load, task);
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
    this.#changed(load, task);
  }

  #changed(load: NodeLoad, { serviceId }: NormalizedTask): void {
    this.#order.moved(load);
    this.#rankings.changed(load.node.id);
    if (load.hasService(serviceId)) this.#list(serviceId, load);
    else this.#unlist(serviceId, load);
  }

  #list(serviceId: string, load: NodeLoad): void {
    this.#byService.set(serviceId, (this.#byService.get(serviceId) ?? new Set<NodeLoad>()).add(load));
  }

  #unlist(serviceId: string, load: NodeLoad): void {
    const loads = this.#byService.get(serviceId);
    loads?.delete(load);
    if (loads?.size === 0) this.#byService.delete(serviceId);
  }
}
