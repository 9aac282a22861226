// Tests the warnings of node commands about services that could no longer start, against the real control API.

import assert from "node:assert/strict";
import { test } from "node:test";
import { createControl } from "../../../../../manager/control/create-control.ts";
import { systemClock } from "../../../../../proto/base/clock.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import { NodeRole, NodeSpec_Availability, VolumePolicy } from "../../../../../proto/gen/specs.ts";
import { MoveCluster } from "../../../../support/clusters/move-cluster.ts";
import { clientOf } from "../../../../support/clusters/network-control.ts";
import { runCommand } from "../../../../support/cli/run-command.ts";
import { local, specOf } from "../../../../support/clusters/volume-cluster.ts";
import { leaderDefaults } from "../../../../support/clusters/leader-defaults.ts";

const WORKERS = { constraints: ["node.role==worker"] };

/** Returns the standard error of a node command. */
async function run(cluster: MoveCluster, line: string, { code = 0, overrides = {} } = {}): Promise<string> {
  const control = createControl({
    ...leaderDefaults(),
    clock: systemClock,
    random: seededRandom(1),
    store: cluster.store,
    members: () => [],
    rotateTokens: (rootCa) => rootCa,
    streams: { connect: () => assert.fail("no stream is needed") },
  });
  const stage = { control: { ...clientOf(control, () => cluster.settle()), ...overrides } };
  const outcome = await runCommand(["node", ...line.split(" ")], stage);
  assert.equal(outcome.code, code, outcome.err);
  return outcome.err;
}

test("promoting or pausing a volume's home names the move, also for a service scaled to zero", async () => {
  for (const line of ["promote a", "update --role manager a", "update --availability pause a"])
    for (const replicas of [1, 0]) {
      const cluster = new MoveCluster();
      cluster.start("db", [local("data")], WORKERS);
      cluster.start("web", [], { ...WORKERS, replicas: 3 });
      cluster.scale("db", replicas);
      assert.equal(await run(cluster, "promote c"), "");
      assert.match(
        await run(cluster, line),
        /^WARNING: new tasks of service db will wait, .*volume move data host-b".*\n$/,
      );
      assert.equal(await run(cluster, "update --label-add x=y a"), "");
    }
});

test("with the empty policy, the warning says that the data stays behind", async () => {
  const cluster = new MoveCluster(VolumePolicy.EMPTY);
  cluster.start("db", [local("data")], WORKERS);
  assert.match(await run(cluster, "promote a"), /service db may start without it/);
});

test("every command that takes away a service's last node warns once about it", async () => {
  const lines = [
    "update --label-rm ssd a",
    "update --label-add ssd=no a",
    "update --availability drain a",
    "drain --force a",
    "rm --force a",
    "demote a",
  ];
  for (const line of lines) {
    const cluster = new MoveCluster();
    const role = NodeRole.MANAGER;
    for (const id of ["a", "b"]) cluster.changeNode(id, (node) => ({ ...node, role, spec: { ...node.spec, role } }));
    await run(cluster, "update --label-add ssd=yes a");
    const constraints = ["node.labels.ssd==yes", "node.role==manager"];
    cluster.start("web", [], { constraints, replicas: 2 });
    cluster.start("agent", [], { constraints, mode: { $case: "global", value: {} } });
    cluster.start("anywhere", [], { mode: { $case: "global", value: {} } });
    cluster.createService("idle", specOf("idle", [], { constraints, replicas: 0 }));
    const err = await run(cluster, line);
    const named = [...err.matchAll(/service (\w+) will wait.*label node host-b with ssd=yes/g)].map(([, name]) => name);
    assert.deepEqual(named, ["agent", "idle", "web"], `${line}: ${err}`);
    assert.doesNotMatch(err, /anywhere/);
  }
});

test("promotions count before the nodes have changed their roles", async () => {
  const cluster = new MoveCluster();
  cluster.start("web", [], WORKERS);
  assert.match(await run(cluster, "promote a b c"), /^WARNING: .* web .*drop constraint node\.role==worker\n$/);
});

test("displaced tasks compete for the remaining room", async () => {
  const cluster = new MoveCluster();
  const { task } = specOf("", []);
  for (const name of ["one", "two"])
    cluster.start(name, [], { task: { ...task, reservations: { ...task.reservations, nanoCpus: 5e9 } } });
  assert.match(await run(cluster, "drain --force a b"), /^new tasks of service two .*free or add 2 cpu on host-c.*\n$/);
});

test("a drain with an unknown node drains none", async () => {
  const cluster = new MoveCluster();
  assert.match(await run(cluster, "drain a nowhere", { code: 1 }), /nowhere/);
  assert.equal(cluster.view.nodes.get("a")?.spec.availability, NodeSpec_Availability.ACTIVE);
});
