// Tests overlapping role changes and promoted nodes that never join. The last requested role wins, and nothing is left
// behind.

import assert from "node:assert/strict";
import { test } from "node:test";
import { isSwarmError } from "../../../../../proto/base/errors.ts";
import { type Node, NodeDescription } from "../../../../../proto/gen/objects.ts";
import { RaftMembershipService } from "../../../../../proto/gen/raft.ts";
import { NodeRole } from "../../../../../proto/gen/specs.ts";
import { THIS_RELEASE, VERSION } from "../../../../../proto/model/levels.ts";
import { collectPages } from "../../../../../proto/rpc/pages.ts";
import { LOCAL, type Machine, ManagerGroup } from "../../../../support/manager/manager-group.ts";
import { SimDisk } from "../../../../support/sim-disk.ts";

/** Advances the clock one millisecond at a time, so that a call does not end up to 20 ms late. */
async function finely<T>(group: ManagerGroup, promise: Promise<T>): Promise<T> {
  let isOver = false;
  const watched = promise.finally(() => {
    isOver = true;
  });
  watched.catch(() => undefined);
  for (let ms = 0; !isOver; ms += 1) {
    assert.ok(ms < 30_000, "a call ends");
    await group.clock.advance(1);
  }
  return watched;
}

/** Requests a role for the node at its last seen version, and returns the updated node. */
async function ask(group: ManagerGroup, seen: Node, role: NodeRole): Promise<Node> {
  const { id, meta, spec } = seen;
  assert.ok(spec !== undefined);
  const change = { id, version: meta?.version ?? 0, spec: { ...spec, role } };
  return finely(group, group.leader().control.updateNode(change, LOCAL));
}

/** Rejoins as the daemon does when its manager was removed from the group but the node should still be a manager. */
async function joinAgain(group: ManagerGroup, machine: Machine): Promise<void> {
  group.kill(machine);
  Object.assign(machine, { disk: new SimDisk() });
  await group.join(machine);
}

test("a manager that is demoted and at once promoted again is a manager in the end", async () => {
  const group = await ManagerGroup.of(3, { seed: 41 });
  const machine = group.machine("m3");
  let removals = 0;
  const find = (): Promise<Node> => group.settle(group.leader().control.getNode({ ref: machine.nodeId }, LOCAL));
  for (let laterMs = 0; laterMs <= 4; laterMs += 1) {
    const demoted = await ask(group, await find(), NodeRole.WORKER);
    await group.clock.advance(laterMs);
    try {
      await ask(group, demoted, NodeRole.MANAGER);
    } catch (error) {
      // The node was updated in the meantime, so the command reads it again and retries.
      assert.ok(isSwarmError(error, "OutOfSequence"));
      await ask(group, await find(), NodeRole.MANAGER);
    }
    await group.clock.advance(1_000);
    const node = await find();
    assert.deepEqual([node.spec?.role, node.role], [NodeRole.MANAGER, NodeRole.MANAGER], `${laterMs} ms later`);
    if (group.managerOf("m3").removed.aborted) {
      removals += 1;
      await joinAgain(group, machine);
    }
    await group.untilVoter(machine);
  }
  assert.ok(removals > 0, "the second change came while the first was under way");
  await group.close();
});

test("a prospective manager that gave up leaves nothing behind, or stays a worker if it was one", async () => {
  const group = await ManagerGroup.of(1, { seed: 42 });
  const cluster = await group.settle(group.leader().control.getCluster({}, LOCAL));
  const membership = group.handlers(group.machine("m1"), RaftMembershipService);
  const [wrong, known] = [group.addMachine(), group.addMachine()];
  for (const machine of [wrong, known]) await group.certify(machine, cluster.rootCa?.joinTokenManager ?? "");
  const description = { ...NodeDescription.create(), hostname: "known", engineVersion: VERSION };
  const session = group.dispatcher(group.machine("m1")).session({ description, sessionId: "" }, group.asNode(known));
  await group.settle(session[Symbol.asyncIterator]().next());
  for (const machine of [wrong, known]) {
    const joining = membership.join({ addr: machine.addr, raftId: 0, program: THIS_RELEASE }, group.asNode(machine));
    await assert.rejects(group.settle(joining), { code: "FailedPrecondition", message: /cannot reach this node/ });
    await group.settle(membership.leave({}, group.asNode(machine)));
  }
  const { nodes } = await group.settle(collectPages(group.leader().control.listNodes({ filters: [] }, LOCAL)));
  assert.deepEqual(
    nodes.map((node) => [node.id, node.role]).filter(([id]) => id !== group.machine("m1").nodeId),
    [[known.nodeId, NodeRole.WORKER]],
  );
  await group.close();
});

test("a new leader shows neither its predecessor nor a manager that is silent for a second as reachable", async () => {
  const shown = (group: ManagerGroup, { nodeId }: Machine): boolean | undefined =>
    group
      .leader()
      .status()
      .members.find((member) => member.nodeId === nodeId)?.isReachable;
  for (let seed = 43; seed < 53; seed += 1) {
    const group = await ManagerGroup.of(3, { seed });
    const lost = group.machine("m1");
    group.kill(lost);
    while (group.leading === undefined) await group.clock.advance(1);
    assert.equal(shown(group, lost), false, `seed ${seed}`);
    const [other] = group.followers();
    assert.ok(other !== undefined);
    assert.equal(shown(group, other), true);
    await group.restart(lost);
    await group.until("it answers again", () => shown(group, lost) === true);
    const cut = group.followers().find((machine) => machine !== lost);
    assert.ok(cut !== undefined);
    group.cutOff(cut);
    await group.clock.advance(1_000);
    assert.equal(shown(group, cut), false);
    await group.close();
  }
});
