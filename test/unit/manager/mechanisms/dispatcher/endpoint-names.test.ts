// Tests what the leader sends to nodes about a task's hostname: the expanded template, and whether the task is
// starting.

import assert from "node:assert/strict";
import { test } from "node:test";
import { type EndpointState, endpointEntry } from "../../../../../manager/mechanisms/dispatcher/network/entries.ts";
import { Node, NodeStatus_State } from "../../../../../proto/gen/objects.ts";
import { type NormalizedNode, normalizeNode } from "../../../../../proto/model/objects.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { makeTask } from "../../../../support/fixtures/tasks.ts";

function nodeIn(state: NodeStatus_State): NormalizedNode {
  return normalizeNode(Node.create({ description: { hostname: "w1" }, status: { state } }));
}

const FACTS: EndpointState = {
  node: nodeIn(NodeStatus_State.READY),
  isHostGone: false,
  withdrawn: false,
  announced: false,
};

test("expands hostname templates, and omits one that gives an invalid hostname", () => {
  const names = {
    "": "",
    Rabbit1: "Rabbit1",
    "db-{{.Task.Slot}}": "db-1",
    "{{.Service.Name}}.{{.Node.Hostname}}": "web.w1",
    "{{.Service.Name}} {{.Task.Slot}}": "web 1",
    "{{println .Service.Name}}": "",
  };
  for (const [hostname, wanted] of Object.entries(names)) {
    const task = makeTask("t1");
    const spec = { ...task.spec, container: { ...task.spec.container, hostname } };
    assert.equal(endpointEntry({ ...task, spec }, FACTS).hostname, wanted, hostname);
  }
});

test("a task is starting only if it is desired now, is on a live node, and does not serve yet", () => {
  const state = TaskState.STARTING;
  assert.equal(endpointEntry(makeTask("t1", { state }), FACTS).starting, true);
  for (const fields of [{ state: TaskState.RUNNING }, { desired: TaskState.READY }, { desired: TaskState.SHUTDOWN }])
    assert.equal(endpointEntry(makeTask("t1", { state, ...fields }), FACTS).starting, false, JSON.stringify(fields));
  for (const facts of [{ node: nodeIn(NodeStatus_State.DOWN) }, { withdrawn: true }, { announced: true }])
    assert.equal(endpointEntry(makeTask("t1", { state }), { ...FACTS, ...facts }).starting, false);
});
