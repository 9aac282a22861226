// Tests the flags for failed tasks and lost nodes: their fields, validation and output.

import assert from "node:assert/strict";
import { test } from "node:test";
import { createSpec } from "../../../../../deploy/cli/service/create.ts";
import { prettyService } from "../../../../../deploy/client/describe/service/pretty.ts";
import { disconnectNote } from "../../../../../deploy/cli/service/tasks.ts";
import { updatedSpec } from "../../../../../deploy/cli/service/update.ts";
import { serviceSpecJson } from "../../../../../deploy/docker/json/spec.ts";
import { Node, NodeStatus, NodeStatus_State, Service } from "../../../../../proto/gen/objects.ts";
import { DisconnectPolicy, DisconnectPolicy_Action } from "../../../../../proto/gen/specs.ts";
import { normalizeNode, normalizeService, normalizeServiceSpec } from "../../../../../proto/model/objects.ts";

function spec(given: Record<string, unknown>): ReturnType<typeof normalizeServiceSpec> {
  return normalizeServiceSpec(createSpec({ image: "web:1", args: [], given: { name: "web", ...given }, shell: {} }));
}

function shown(given: Record<string, unknown>): string {
  return prettyService(normalizeService(Service.create({ spec: spec(given) })), 0);
}

const { KEEP, REPLACE } = DisconnectPolicy_Action;

test("tasks of lost nodes are replaced, kept, or replaced after a time", () => {
  const policyOf = (onDisconnect: string): DisconnectPolicy => spec({ onDisconnect }).onDisconnect;
  assert.deepEqual(spec({}).onDisconnect, { action: REPLACE, replaceAfterMs: 0 });
  assert.deepEqual(policyOf("replace"), { action: REPLACE, replaceAfterMs: 0 });
  assert.deepEqual(policyOf("keep"), { action: KEEP, replaceAfterMs: 0 });
  assert.deepEqual(policyOf("replace-after=10m"), { action: REPLACE, replaceAfterMs: 600_000 });
  assert.deepEqual(policyOf("replace-after 90s"), { action: REPLACE, replaceAfterMs: 90_000 });
  for (const text of ["", "never", "replace-after", "keep=5m"])
    assert.throws(() => policyOf(text), /invalid --on-disconnect ".*": it must be replace, keep, or replace-after=DUR/);
  assert.throws(() => policyOf("replace-after=soon"), /soon/);
});

test("an update changes the policy and leaves the rest as it is", () => {
  const before = spec({ onDisconnect: "keep", restartMaxDelay: "1m" });
  assert.equal(before.task.restart.maxDelayMs, 60_000);
  const after = normalizeServiceSpec(updatedSpec(before, { onDisconnect: "replace-after=1h" }, {}));
  assert.deepEqual(after, { ...before, onDisconnect: { action: REPLACE, replaceAfterMs: 3_600_000 } });
});

test("shows the requested policy in both output formats", () => {
  assert.match(shown({}), /^On disconnect: +replace$/m);
  assert.doesNotMatch(shown({}), /Max delay/);
  const text = shown({ onDisconnect: "replace-after=10m", restartMaxDelay: "30s" });
  assert.match(text, /^On disconnect: +replace-after=10m0s$/m);
  assert.match(text, /^ Max delay: +30s$/m);
  assert.doesNotMatch(shown({ mode: "global" }), /On disconnect/);
  const json = JSON.stringify(serviceSpecJson(spec({ onDisconnect: "replace-after=10m", restartMaxDelay: "30s" })));
  assert.match(json, /"OnDisconnect":\{"Action":"replace","ReplaceAfter":600000000000\}/);
  assert.match(json, /"MaxDelay":30000000000/);
  assert.match(JSON.stringify(serviceSpecJson(spec({ onDisconnect: "keep" }))), /"OnDisconnect":\{"Action":"keep"\}/);
  assert.doesNotMatch(JSON.stringify(serviceSpecJson(spec({}))), /OnDisconnect|MaxDelay/);
});

test("a task on a down node shows what will happen to it", () => {
  const down = normalizeNode(Node.create({ status: NodeStatus.create({ state: NodeStatus_State.DOWN, downAtMs: 0 }) }));
  const note = (onDisconnect: string): string => disconnectNote(down, spec({ onDisconnect }), 60_000);
  assert.equal(disconnectNote(undefined, spec({}), 0), "");
  assert.equal(note("replace"), "node is down");
  assert.equal(note("keep"), "node is down; kept");
  assert.equal(note("replace-after=10m"), "node down; moved in 9 minutes");
  assert.equal(note("replace-after=30s"), "node is down");
});
