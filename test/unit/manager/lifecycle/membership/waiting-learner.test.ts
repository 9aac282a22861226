// Tests a fourth manager that waits for its vote because one of three is dead.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Manager } from "../../../../../manager/app/manager.ts";
import { LOCAL, ManagerGroup } from "../../../../support/manager/manager-group.ts";

async function open(): Promise<ManagerGroup> {
  const group = await ManagerGroup.of(3, { seed: 61 });
  group.kill(group.machine("m3"));
  await group.clock.advance(1_000);
  const added = group.addMachine();
  const cluster = await group.settle(group.leader().control.getCluster({}, LOCAL));
  await group.certify(added, cluster.rootCa?.joinTokenManager ?? "");
  await group.join(added);
  await group.clock.advance(1_000);
  assert.equal(votersOf(group), "m1 m2 m3");
  return group;
}

function votersOf(group: ManagerGroup): string {
  const { members } = group.leader().status();
  return group.machines
    .filter(({ nodeId }) => members.some((member) => member.nodeId === nodeId && !member.isLearner))
    .map(({ name }) => name)
    .join(" ");
}

for (const [name, voters] of Object.entries({ m1: "m2 m3 m4", m2: "m1 m3 m4" }))
  test(`it takes the vote of ${name}, which leaves`, async () => {
    const group = await open();
    await group.settle(group.managerOf(name).leave(LOCAL.signal));
    group.kill(group.machine(name));
    await group.settle(group.managerOf("m4").control.getCluster({}, LOCAL));
    assert.equal(votersOf(group), voters);
    await group.close();
  });

test("no working manager can leave while it is down", async () => {
  const group = await open();
  group.kill(group.machine("m4"));
  await group.clock.advance(1_000);
  await assert.rejects(group.settle(group.managerOf("m2").leave(LOCAL.signal)), /loss of quorum/);
  await group.close();
});

test("as the last manager, it can force a new cluster", async () => {
  const group = await open();
  const last = group.machine("m4");
  for (const name of ["m1", "m2"]) group.kill(group.machine(name));
  assert.equal(await group.settle(group.managerOf("m4").hasMajority(LOCAL.signal)), false);
  await assert.rejects(group.settle(group.managerOf("m4").control.getCluster({}, LOCAL)), /has no vote yet/);
  group.kill(last);
  group.run(last, await group.settle(Manager.forceNewCluster(group.options(last), LOCAL.signal)));
  await group.settle(group.managerOf("m4").control.getCluster({}, LOCAL));
  assert.equal(votersOf(group), "m4");
  await group.close();
});
