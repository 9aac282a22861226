// Complete managers do not resume an upgrade from a backup, or from a log that may be incomplete.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Readable } from "node:stream";
import { newKeyAndRequest } from "../../../../../agent/identity/csr.ts";
import { Manager } from "../../../../../manager/app/manager.ts";
import { HostReport, Maintenance_State, StartUpgradeRequest } from "../../../../../proto/gen/maintenance.ts";
import { NodeDescription } from "../../../../../proto/gen/objects.ts";
import { NodeSpec_Availability } from "../../../../../proto/gen/specs.ts";
import { NEW, OLD, packageOf } from "../../../../support/clusters/fake-host.ts";
import { LOCAL, ManagerGroup, never } from "../../../../support/manager/manager-group.ts";

test("a forced new cluster and a restore stop an upgrade and withdraw its orders", async (t) => {
  const group = await ManagerGroup.of(2, { seed: 1 });
  t.after(() => group.close());
  const first = group.machine("m1");
  const dispatcher = group.dispatcher(first);
  const report = HostReport.create({ installed: packageOf(OLD).info, hasPackage: true, hasSystemd: true });
  for (const machine of group.machines) {
    const description = NodeDescription.create({ hostname: machine.name, engineVersion: OLD });
    const session = dispatcher.session({ sessionId: "", description }, group.asNode(machine));
    const message = await group.settle(session[Symbol.asyncIterator]().next());
    assert.ok(message.done !== true);
    await group.settle(dispatcher.reportHost({ sessionId: message.value.sessionId, report }, group.asNode(machine)));
  }
  const stateOf = async (of: ManagerGroup): Promise<unknown> => {
    const { control } = of.managerOf("m1");
    await of.clock.advance(1_000);
    const { maintenance } = await of.settle(control.getMaintenance({}, LOCAL));
    const { hostOrder } = await of.settle(control.getNode({ ref: first.nodeId }, LOCAL));
    return [maintenance?.state, hostOrder !== undefined];
  };
  await group.settle(
    group
      .leader()
      .control.startUpgrade(StartUpgradeRequest.create({ version: NEW, packages: [packageOf(NEW)] }), LOCAL),
  );
  assert.deepEqual(await stateOf(group), [Maintenance_State.RUNNING, true]);
  // The quorum responds in simulated time, and the key is derived in real time.
  const [chunks] = await Promise.all([
    Array.fromAsync(group.leader().backup(never, "sesame")),
    group.clock.advance(200),
  ]);
  const backup = Readable.from(chunks);

  for (const machine of group.machines) group.kill(machine);
  group.run(first, await group.settle(Manager.forceNewCluster(group.options(first), never)));
  assert.deepEqual(await stateOf(group), [Maintenance_State.STOPPED, false]);

  const restored = new ManagerGroup({ seed: 2 });
  t.after(() => restored.close());
  const fresh = Object.assign(restored.addMachine(), { nodeId: "fresh".padEnd(25, "0") });
  const { csrPem } = await newKeyAndRequest();
  const request = {
    backup,
    passphrase: "sesame",
    csrPem,
    nodeId: fresh.nodeId,
    availability: NodeSpec_Availability.ACTIVE,
  };
  restored.run(fresh, (await Manager.restore(restored.options(fresh), request, never)).manager);
  assert.deepEqual(await stateOf(restored), [Maintenance_State.STOPPED, false]);
});
