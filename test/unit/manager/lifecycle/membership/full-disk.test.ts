// Tests that no check counts a manager whose Raft log cannot grow.

import assert from "node:assert/strict";
import { test } from "node:test";
import { leaderProblems, quorumOf } from "../../../../../deploy/client/queries/status/node-problems.ts";
import { leaveWarning } from "../../../../../deploy/daemon/membership/leave-cluster.ts";
import { roleActions } from "../../../../../manager/lifecycle/membership/role-actions.ts";
import { demotionProblem, withManagerStatus } from "../../../../../manager/lifecycle/nodes/members.ts";
import { quorumImpact } from "../../../../../manager/lifecycle/nodes/quorum.ts";
import { managerMembers } from "../../../../../manager/persistence/replication/member-info.ts";
import { ListNodesResponse } from "../../../../../proto/gen/control.ts";
import { Node } from "../../../../../proto/gen/objects.ts";
import { NodeRole } from "../../../../../proto/gen/specs.ts";
import { Impact_Outcome } from "../../../../../proto/gen/whatif.ts";
import { normalizeNode } from "../../../../../proto/model/objects.ts";
import { LogGroup } from "../../../../support/raft/log-group.ts";

const role = NodeRole.MANAGER;
const manager = (id: string, status = {}) =>
  normalizeNode(Node.create({ id, role, spec: { role, name: id }, managerStatus: { addr: id, ...status } }));
const view = (nodeId: string, change = {}) => ({
  nodeId,
  addr: nodeId,
  raftId: Number(nodeId[1]),
  isSelf: nodeId === "m1",
  isLeader: nodeId === "m1",
  isLearner: false,
  isCaughtUp: true,
  isDiskFull: nodeId === "m3",
  reachable: true,
  program: undefined,
  ...change,
});
const views = ["m1", "m2", "m3"].map((id) => view(id));
const members = managerMembers(views);
const nodes = [manager("m1"), manager("m2"), manager("m3", { isDiskFull: true })];

test("the loss of another manager is predicted to lose the quorum, and its own loss to change nothing", () => {
  const impact = quorumImpact(members, ["m2"]);
  assert.equal(impact?.outcome, Impact_Outcome.LOST);
  assert.match(impact.detail, /^1 of 3 managers remains \(1 cannot store changes, because its disk is full\)/);
  assert.equal(quorumImpact(members, ["m3"]), undefined);
});

test("only the full manager can be demoted, and another is warned before it leaves", () => {
  assert.match(demotionProblem(manager("m2"), { nodes, members }) ?? "", /the disk is full on m3\); free space on or/);
  assert.equal(demotionProblem(manager("m3"), { nodes, members }), undefined);
  assert.match(leaveWarning({ leader: members[0], members }), /leaves 1 managers out of 3/);
});

test("status names it, and counts no spare manager", () => {
  const listed = nodes.map((node) => withManagerStatus(node, members));
  assert.equal(quorumOf(listed.map(normalizeNode)).spare, 0);
  assert.deepEqual(
    leaderProblems({ ...ListNodesResponse.create(), nodes: listed }).map((each) => [each.kind, each.subject]),
    [["Manager disk full", "m3"]],
  );
});

test("the leader stores when a disk fills, and when it has room again", () => {
  const joining = new Set<string>();
  assert.deepEqual(roleActions({ nodes: views.map(({ nodeId }) => manager(nodeId)), members: views, joining }), [
    { kind: "noteDisk", nodeId: "m3", isFull: true },
  ]);
  assert.deepEqual(roleActions({ nodes, members: views.with(2, view("m3", { isDiskFull: false })), joining }), [
    { kind: "noteDisk", nodeId: "m3", isFull: false },
  ]);
});

test("a fourth voter, which would raise the quorum, waits for it", () => {
  const group = { nodes: [...nodes, manager("m4")], members: [...views, view("m4", { isLearner: true })] };
  assert.deepEqual(roleActions({ ...group, joining: new Set() }), []);
});

test("the Raft group keeps a member without which it could not store changes", async (t) => {
  const group = await LogGroup.of(3, { seed: 23 });
  t.after(() => group.close());
  const [full, working] = group.followers;
  assert.ok(full !== undefined && working !== undefined);
  const { log } = group.lead();
  full.storage.fault = "full";
  assert.equal(await group.write(group.lead()), "committed");
  await group.until("the leader knows", () => log.members().some(({ isDiskFull }) => isDiskFull));
  await assert.rejects(group.settle(log.removeMember(working.self.raftId, group.never)), /the disk is full on/);
  await group.settle(log.removeMember(full.self.raftId, group.never));
  assert.equal(await group.write(group.lead()), "committed");
});
