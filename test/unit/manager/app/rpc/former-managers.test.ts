// Tests a former manager that still has a manager certificate. Its open streams are closed and its messages are
// ignored.

import assert from "node:assert/strict";
import { test } from "node:test";
import { message } from "raft-ts";
import { checkPeer } from "../../../../../manager/mechanisms/peers/authorization.ts";
import { Store } from "../../../../../manager/persistence/store/store.ts";
import { isSwarmError } from "../../../../../proto/base/errors.ts";
import { Node } from "../../../../../proto/gen/objects.ts";
import { NodeRole, NodeSpec } from "../../../../../proto/gen/specs.ts";
import { normalizeNode } from "../../../../../proto/model/objects.ts";
import { FakeProposer } from "../../../../support/manager/fake-proposer.ts";
import { LogGroup, memberOf } from "../../../../support/raft/log-group.ts";
import { LOCAL, ManagerGroup } from "../../../../support/manager/manager-group.ts";

test("streams of a manager end when it is demoted", async () => {
  const group = await ManagerGroup.of(3, { seed: 61 });
  const [former] = group.followers();
  assert.ok(former !== undefined);
  const watching = group.leader().control.watch({ kinds: [], id: "" } as never, group.asNode(former));
  const seen = (async () => {
    for await (const _ of watching) continue;
  })();
  const ended = assert.rejects(seen, { code: "PermissionDenied", message: /no longer, a manager/ });
  await group.setRole(group.leader(), { nodeId: former.nodeId, role: NodeRole.WORKER });
  await group.settle(ended);
  assert.equal((await group.settle(group.leader().control.getNode({ ref: former.nodeId }, LOCAL))).role, 0);
  await group.close();
});

test("ignores a non-member while there is a leader", async () => {
  const group = await LogGroup.of(3, { seed: 62 });
  const [follower] = group.followers;
  assert.ok(follower !== undefined);
  const { term } = group.lead().log.status();
  // With an id that the group has never known.
  const stranger = { ...memberOf(9), raftId: 999 };
  const transport = group.network.join(stranger, {
    receive: () => undefined,
    unreachable: () => undefined,
    removed: () => undefined,
    isRemoved: () => false,
    isDiskFull: () => false,
    rejection: () => undefined,
    introduced: () => undefined,
    receiveSnapshot: () => Promise.resolve(),
  });
  const { raftId } = follower.self;
  transport.setPeers([follower.self]);
  transport.send([message({ type: "heartbeat", from: stranger.raftId, to: raftId, term: term + 100 })]);
  await group.clock.advance(20);
  assert.equal(follower.log.status().term, term);
  assert.equal(await group.write(group.lead()), "committed");
  await group.close();
});

test("a former manager's certificate grants nothing, and one issued since grants its stated role", async () => {
  const HOUR_MS = 3_600_000;
  const clock = { nowMs: 1_000 * HOUR_MS };
  const store = new Store({ now: () => clock.nowMs });
  store.attach(new FakeProposer());
  const write = (id: string, role: NodeRole): Promise<unknown> =>
    store.update((tx) => {
      const node = normalizeNode(Node.create({ id, role, spec: { ...NodeSpec.create(), role } }));
      const old = tx.nodes.get(id);
      if (old === undefined) tx.nodes.create(node);
      else tx.nodes.update({ ...node, meta: old.meta });
    });
  const isHeard = (nodeId: string, certifiedAtMs: number): boolean => {
    const caller = {
      kind: "node",
      nodeId,
      role: "manager",
      clusterId: "c",
      addr: "10.0.0.2:1",
      certifiedAtMs,
    } as const;
    try {
      checkPeer(store, caller);
      return true;
    } catch (error) {
      assert.ok(isSwarmError(error, "PermissionDenied"));
      return false;
    }
  };
  const joinedMs = clock.nowMs;
  await write("stays", NodeRole.MANAGER);
  await write("demoted", NodeRole.MANAGER);
  await write("removed", NodeRole.MANAGER);
  clock.nowMs += 48 * HOUR_MS;
  await write("demoted", NodeRole.WORKER);
  await store.update((tx) => tx.nodes.remove("removed"));
  const ids = ["stays", "demoted", "removed", "never-heard-of"];
  assert.deepEqual(
    ids.map((id) => isHeard(id, joinedMs)),
    [true, false, false, false],
  );
  // They may have become managers while this one was offline, and a clock may be behind.
  assert.ok(ids.every((id) => isHeard(id, clock.nowMs - HOUR_MS / 2)));
  // A restored state gives the same result.
  const again = new Store({ now: () => 0 });
  again.restore(Buffer.concat([...store.save()]), store.version);
  assert.ok(again.changedAtMs > joinedMs);
});
