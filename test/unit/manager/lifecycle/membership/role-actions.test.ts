// Tests the role manager's actions, with one row per node state. It never makes two membership changes at once.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { MemberView } from "../../../../../manager/persistence/replication/group-log.ts";
import { roleActions } from "../../../../../manager/lifecycle/membership/role-actions.ts";
import { ManagerReplacement } from "../../../../../proto/gen/managers.ts";
import { Node } from "../../../../../proto/gen/objects.ts";
import { NodeRole, NodeSpec } from "../../../../../proto/gen/specs.ts";
import { type NormalizedNode, normalizeNode } from "../../../../../proto/model/objects.ts";

const { MANAGER, WORKER } = NodeRole;
const none: ReadonlySet<string> = new Set();

function node(
  id: string,
  roles: { readonly wants: NodeRole; readonly is: NodeRole; readonly addr?: string },
): NormalizedNode {
  const { addr, is, wants } = roles;
  return normalizeNode({
    ...Node.create(),
    id,
    spec: { ...NodeSpec.create(), role: wants },
    role: is,
    managerStatus: addr === undefined ? undefined : { addr, leader: false, reachability: 0 },
  });
}

function member(nodeId: string, raftId: number, change: Partial<MemberView> = {}): MemberView {
  const still = {
    isLearner: false,
    isLeader: false,
    isSelf: false,
    reachable: true,
    isCaughtUp: true,
    program: undefined,
  };
  return { nodeId, raftId, addr: `${nodeId}:2377`, ...still, ...change };
}

const self = member("m1", 1, { isSelf: true, isLeader: true });
const me = node("m1", { wants: MANAGER, is: MANAGER, addr: "m1:2377" });

test("a promoted node gets its role, joins, becomes a voter once it has caught up, and is recorded", () => {
  const steps: readonly (readonly [NormalizedNode, MemberView | undefined, unknown])[] = [
    [node("n", { wants: MANAGER, is: WORKER }), undefined, [{ kind: "makeManager", nodeId: "n" }]],
    [node("n", { wants: MANAGER, is: MANAGER }), undefined, []],
    [node("n", { wants: MANAGER, is: MANAGER }), member("n", 2, { isLearner: true, isCaughtUp: false }), []],
    [node("n", { wants: MANAGER, is: MANAGER }), member("n", 2, { isLearner: true, reachable: false }), []],
    [
      node("n", { wants: MANAGER, is: MANAGER }),
      member("n", 2, { isLearner: true }),
      [{ kind: "promote", nodeId: "n", raftId: 2 }],
    ],
    [
      node("n", { wants: MANAGER, is: MANAGER }),
      member("n", 2),
      [{ kind: "noteAddress", nodeId: "n", addr: "n:2377" }],
    ],
    [node("n", { wants: MANAGER, is: MANAGER, addr: "n:2377" }), member("n", 2), []],
    [
      node("n", { wants: MANAGER, is: MANAGER, addr: "old:2377" }),
      member("n", 2),
      [{ kind: "noteAddress", nodeId: "n", addr: "n:2377" }],
    ],
  ];
  for (const [each, at, expected] of steps) {
    const members = at === undefined ? [self] : [self, at];
    assert.deepEqual(roleActions({ nodes: [me, each], members, joining: none }), expected);
  }
});

test("a demoted node is first removed from the group, and the leader by another manager", () => {
  const leaving = node("n", { wants: WORKER, is: MANAGER, addr: "n:2377" });
  const forgotten = node("n", { wants: WORKER, is: MANAGER });
  const both = [self, member("n", 2)];
  assert.deepEqual(roleActions({ nodes: [me, leaving], members: both, joining: none }), [
    { kind: "forgetAddress", nodeId: "n" },
  ]);
  assert.deepEqual(roleActions({ nodes: [me, forgotten], members: both, joining: none }), [
    { kind: "removeMember", nodeId: "n", raftId: 2 },
  ]);
  assert.deepEqual(roleActions({ nodes: [me, leaving], members: [self], joining: none }), [
    { kind: "makeWorker", nodeId: "n", lost: false },
  ]);
  assert.deepEqual(
    roleActions({ nodes: [me, node("n", { wants: WORKER, is: WORKER })], members: [self], joining: none }),
    [],
  );
  const leader = node("m1", { wants: WORKER, is: MANAGER, addr: "m1:2377" });
  assert.deepEqual(roleActions({ nodes: [leader, forgotten], members: both, joining: none }), [
    { kind: "removeMember", nodeId: "n", raftId: 2 },
  ]);
  assert.deepEqual(roleActions({ nodes: [leader], members: both, joining: new Set(["n"]) }), [
    { kind: "handOver", nodeId: "m1" },
  ]);
  assert.deepEqual(roleActions({ nodes: [leader], members: [self], joining: none }), [{ kind: "stay", nodeId: "m1" }]);
});

test("demotes a manager that left the group, removes a member without a node, and leaves a joining node alone", () => {
  const lost = node("n", { wants: MANAGER, is: MANAGER, addr: "n:2377" });
  assert.deepEqual(roleActions({ nodes: [me, lost], members: [self], joining: none }), [
    { kind: "makeWorker", nodeId: "n", lost: true },
  ]);
  assert.deepEqual(roleActions({ nodes: [me, lost], members: [self], joining: new Set(["n"]) }), []);
  assert.deepEqual(roleActions({ nodes: [me], members: [self, member("gone", 3)], joining: none }), [
    { kind: "removeMember", nodeId: "gone", raftId: 3 },
  ]);
});

test("membership changes are made one at a time, with new voters first and the leader last", () => {
  const nodes = [
    node("m1", { wants: WORKER, is: MANAGER, addr: "m1:2377" }),
    node("a", { wants: WORKER, is: MANAGER }),
    node("b", { wants: MANAGER, is: MANAGER }),
    node("c", { wants: MANAGER, is: WORKER }),
  ];
  const members = [self, member("a", 2), member("b", 3, { isLearner: true })];
  assert.deepEqual(roleActions({ nodes, members, joining: none }), [
    { kind: "makeManager", nodeId: "c" },
    { kind: "promote", nodeId: "b", raftId: 3 },
  ]);
  const promoted = [self, member("a", 2), member("b", 3)];
  const kinds = roleActions({ nodes, members: promoted, joining: none }).map(({ kind }) => kind);
  assert.deepEqual(kinds, ["noteAddress", "makeManager", "removeMember"]);
});

test("a learner does not vote while its failure would cost the quorum, or before a dead voter that is leaving", () => {
  // Beside the leader: v is a voter, d a dead one, x a dead and demoted one, and l a learner.
  const change = (group: string, replacement?: ManagerReplacement): string | undefined => {
    const ids = group.split(" ");
    const nodes = ids.map((id) => node(id, { wants: id === "x" ? WORKER : MANAGER, is: MANAGER }));
    const members = ids.map((id, at) =>
      member(id, at + 2, { isLearner: id.startsWith("l"), reachable: /[vl]/.test(id) }),
    );
    const actions = roleActions({ nodes: [me, ...nodes], members: [self, ...members], joining: none, replacement });
    return actions.find(({ kind }) => kind !== "noteAddress")?.kind;
  };
  for (const group of ["v d l", "v1 v2 d1 d2 l"]) assert.equal(change(group), undefined, group);
  for (const group of ["v x l", "v1 v2 v3 x l"]) assert.equal(change(group), "removeMember", group);
  for (const group of ["v l", "v d l l2", "v1 v2 d l", "v1 v2 v3 d l"]) assert.equal(change(group), "promote", group);
  const running = ManagerReplacement.create({ oldNodeId: "d", newNodeId: "l" });
  for (const group of ["l", "v d l l2", "v1 v2 v3 d l"]) assert.equal(change(group, running), undefined, group);
  assert.equal(change("v l", running), "promote");
});

test("of two demoted voters the dead one is removed first, because the quorum needs the other until then", () => {
  const nodes = [me, ...["m2", "m3"].map((id) => node(id, { wants: WORKER, is: MANAGER }))];
  const members = [self, member("m2", 2), member("m3", 3, { reachable: false })];
  assert.deepEqual(roleActions({ nodes, members, joining: none }), [{ kind: "removeMember", nodeId: "m3", raftId: 3 }]);
});
