// Tests how many nodes spread placement examines. A rejected node is not checked again for tasks of the same service.

import assert from "node:assert/strict";
import { test } from "node:test";
import { chooserFor } from "../../../../../manager/mechanisms/placement/choose.ts";
import { filtersFor } from "../../../../../manager/mechanisms/placement/filters.ts";
import { LoadBook } from "../../../../../manager/mechanisms/placement/load-book.ts";
import { Store } from "../../../../../manager/persistence/store/store.ts";
import { Node, NodeStatus, NodeStatus_State, Task } from "../../../../../proto/gen/objects.ts";
import { NodeSpec, Placement } from "../../../../../proto/gen/specs.ts";
import { normalizeNode, normalizeTask } from "../../../../../proto/model/objects.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { FakeProposer } from "../../../../support/manager/fake-proposer.ts";

const NODES = 180;
const TASKS = 60;

/** Places `TASKS` tasks with a label constraint. Returns their nodes and the number of nodes examined. */
async function placed(ssds: number): Promise<{ readonly perNode: Map<string, number>; readonly looks: number }> {
  const store = new Store({ now: () => 0 });
  store.attach(new FakeProposer());
  await store.update((tx) => {
    for (let index = 0; index < NODES; index += 1) {
      const spec = { ...NodeSpec.create(), labels: { disk: index < ssds ? "ssd" : "hdd" } };
      const status = NodeStatus.create({ state: NodeStatus_State.READY });
      tx.nodes.create(normalizeNode(Node.create({ id: `n${index}`, spec, status })));
    }
  });
  const book = LoadBook.of(store.view());
  const task = normalizeTask(Task.create({ id: "t", serviceId: "s", slot: 1, desiredState: TaskState.RUNNING }));
  const wish = { task, placement: { ...Placement.create(), constraints: ["node.labels.disk==ssd"] } };
  const chooser = chooserFor({ book, request: wish, filters: filtersFor(wish), now: 0 });
  const perNode = new Map<string, number>();
  for (let slot = 1; slot <= TASKS; slot += 1) {
    const load = chooser.next();
    assert.ok(load !== undefined);
    const { id: nodeId } = load.node;
    perNode.set(nodeId, (perNode.get(nodeId) ?? 0) + 1);
    book.put({ ...task, id: `t${slot}`, slot, nodeId, status: { ...task.status, state: TaskState.ASSIGNED } });
    chooser.taken();
  }
  return { perNode, looks: chooser.looks };
}

for (const ssds of [1, 7, 60, 180])
  test(`tasks for ${ssds} of ${NODES} nodes are spread over all of these, and the others are checked once`, async () => {
    const { perNode, looks } = await placed(ssds);
    const counts = [...perNode.values()];
    assert.equal(perNode.size, Math.min(ssds, TASKS));
    assert.ok(Math.max(...counts) - Math.min(...counts) <= 1);
    assert.ok(looks <= NODES + 4 * TASKS, `${looks} looks`);
  });
