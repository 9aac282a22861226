// Tests the node orders that the load book caches between placements: they change no decision, and they keep the number
// of nodes examined independent of the cluster's size.

import assert from "node:assert/strict";
import { test } from "node:test";
import { chooserFor } from "../../../../../manager/mechanisms/placement/choose.ts";
import { type Filter, filtersFor } from "../../../../../manager/mechanisms/placement/filters.ts";
import { LoadBook } from "../../../../../manager/mechanisms/placement/load-book.ts";
import { createdEvent } from "../../../../../manager/persistence/store/events.ts";
import { Tables } from "../../../../../manager/persistence/store/tables.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import { Node, NodeStatus_State, Task } from "../../../../../proto/gen/objects.ts";
import { Placement, Placement_Strategy } from "../../../../../proto/gen/specs.ts";
import { normalizeNode, normalizeTask } from "../../../../../proto/model/objects.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";

const REPLICAS = 10;
const PLACEMENTS: readonly Placement[] = [
  {},
  { preferences: [{ spread: "node.labels.zone" }] },
  { strategy: Placement_Strategy.BINPACK },
].flatMap((each) => [
  { ...Placement.create(), ...each },
  { ...Placement.create(), ...each, constraints: ["node.labels.zone!=0"] },
]);

class Fleet {
  readonly #tables = new Tables();
  readonly #book = new LoadBook();
  readonly #isCached: boolean;
  #serial = 0;

  constructor(nodes: number, isCached: boolean) {
    this.#isCached = isCached;
    for (let index = 0; index < nodes; index += 1) this.setNode(index, { zone: index % 3, isUp: index % 4 > 0 });
  }

  setNode(index: number, { isUp, zone }: { readonly zone: number; readonly isUp: boolean }, isRemoved = false): void {
    const status = { state: isUp ? NodeStatus_State.READY : NodeStatus_State.DOWN };
    const node = normalizeNode(Node.create({ id: `n${index}`, spec: { labels: { zone: String(zone) } }, status }));
    this.#tables.rows.node.put(node.id, isRemoved ? undefined : node);
    this.#book.observe(createdEvent("node", node));
  }

  removeTasks(serviceId: string): void {
    for (const task of this.#tables.reads.tasks.byService(serviceId)) {
      this.#tables.rows.task.put(task.id, undefined);
      this.#book.drop(task);
    }
  }

  place(serviceId: string, placement: Placement): { readonly nodeIds: readonly string[]; readonly looks: number } {
    while (!this.#book.sync(this.#tables.reads));
    const status = { state: TaskState.ASSIGNED };
    const task = normalizeTask(Task.create({ serviceId, slot: 1, desiredState: TaskState.RUNNING, status }));
    const request = { task, placement };
    // A key that was never used before misses every cache.
    const unique: Filter = { cacheKey: `${this.#serial}`, accepts: () => true, reason: () => "", refusals: () => [] };
    const filters = [...filtersFor(request), ...(this.#isCached ? [] : [unique])];
    const chooser = chooserFor({ book: this.#book, request, filters, now: 0 });
    const nodeIds = Array.from({ length: REPLICAS }, () => {
      const load = chooser.next();
      assert.ok(load !== undefined);
      const placed = { ...task, id: `t${(this.#serial += 1)}`, nodeId: load.node.id };
      this.#tables.rows.task.put(placed.id, placed);
      this.#book.put(placed);
      chooser.taken();
      return placed.nodeId;
    });
    return { nodeIds, looks: chooser.looks };
  }
}

test("cached orders choose the same nodes as new ones while nodes and tasks change", () => {
  const decisions = (isCached: boolean): readonly string[] => {
    const random = seededRandom(1);
    const fleet = new Fleet(90, isCached);
    return Array.from({ length: 60 }).flatMap(() => {
      fleet.setNode(random.int(0, 100), { zone: random.int(0, 3), isUp: random.float() < 0.7 }, random.float() < 0.1);
      fleet.removeTasks(`s${random.int(0, 8)}`);
      return PLACEMENTS.flatMap((placement) => fleet.place(`s${random.int(0, 8)}`, placement).nodeIds);
    });
  };
  assert.deepEqual(decisions(true), decisions(false));
});

test("a placement examines few of 600 nodes, although the emptiest are down or excluded", () => {
  for (const placement of PLACEMENTS) {
    const fleet = new Fleet(600, true);
    for (let service = 0; service < 50; service += 1) fleet.place(`s${service}`, placement);
    const { looks } = fleet.place("last", placement);
    assert.ok(looks <= 2 * REPLICAS, `${looks} nodes for ${JSON.stringify(placement)}`);
  }
});
