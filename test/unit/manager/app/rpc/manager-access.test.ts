// Checks that every RPC that a manager serves has an access rule.

import assert from "node:assert/strict";
import { test } from "node:test";
import { ACCESS } from "../../../../../manager/app/rpc/access.ts";
import { NodeCaService } from "../../../../../proto/gen/ca.ts";
import { ControlService } from "../../../../../proto/gen/control.ts";
import { DispatcherService } from "../../../../../proto/gen/dispatcher.ts";
import { RaftMembershipService, RaftService } from "../../../../../proto/gen/raft.ts";

test("every method has an access rule, and every rule has a method", () => {
  assert.deepEqual(Object.keys(ACCESS.control).sort(), Object.keys(ControlService).sort());
  assert.deepEqual(Object.keys(ACCESS.dispatcher).sort(), Object.keys(DispatcherService).sort());
  assert.deepEqual(Object.keys(ACCESS.nodeCa).sort(), Object.keys(NodeCaService).sort());
  assert.deepEqual(Object.keys(ACCESS.raft).sort(), Object.keys(RaftService).sort());
  assert.deepEqual(Object.keys(ACCESS.raftMembership).sort(), Object.keys(RaftMembershipService).sort());
});

test("workers and anonymous callers never reach the control API, and anonymous callers reach only the CA", () => {
  for (const kinds of Object.values(ACCESS.control)) assert.deepEqual([...kinds].sort(), ["local", "manager", "user"]);
  for (const kinds of Object.values({ ...ACCESS.dispatcher, ...ACCESS.leadership }))
    assert.deepEqual([...kinds].sort(), ["manager", "worker"]);
  for (const kinds of Object.values(ACCESS.nodeCa)) assert.ok(!kinds.includes("local"));
  for (const kinds of Object.values({ ...ACCESS.raft, ...ACCESS.raftMembership })) assert.deepEqual(kinds, ["manager"]);
});
