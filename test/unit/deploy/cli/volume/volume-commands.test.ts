// Tests CLI output about tasks that are blocked by their volumes, against the real control API and passes.

import assert from "node:assert/strict";
import { test } from "node:test";
import { createControl } from "../../../../../manager/control/create-control.ts";
import { commitEvents } from "../../../../../manager/features/events/commit-events.ts";
import { systemClock } from "../../../../../proto/base/clock.ts";
import { silentLogger } from "../../../../../proto/base/log.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import type { ClusterEvent } from "../../../../../proto/gen/events.ts";
import { VolumePolicy } from "../../../../../proto/gen/specs.ts";
import { clientOf } from "../../../../support/clusters/network-control.ts";
import { type CommandOutcome, runCommand } from "../../../../support/cli/run-command.ts";
import { NFS, VolumeCluster, local } from "../../../../support/clusters/volume-cluster.ts";
import { leaderDefaults } from "../../../../support/clusters/leader-defaults.ts";

/**
 * The service db runs on node a with this mount. The cluster settles after each call, and the CLI's clock runs fast.
 */
function setUp(
  policy: VolumePolicy,
  mount = local("data"),
): { cluster: VolumeCluster; run: (line: string) => Promise<CommandOutcome> } {
  const cluster = new VolumeCluster(policy);
  assert.equal(cluster.start("db", [mount]).nodeId, "a");
  const deps = { clock: systemClock, random: seededRandom(1), logger: silentLogger };
  const control = createControl({
    ...leaderDefaults(),
    ...deps,
    store: cluster.store,
    members: () => [],
    rotateTokens: (rootCa) => rootCa,
    streams: { connect: () => assert.fail("no stream is wanted here") },
  });
  const stage = { control: clientOf(control, () => cluster.settle()), now: () => performance.now() * 20 };
  return { cluster, run: (line) => runCommand(line.split(" "), stage) };
}

test("drain --plan shows what would happen to each task, and changes nothing", async () => {
  const { cluster, run } = setUp(VolumePolicy.WAIT);
  cluster.start("web", [], { replicas: 3 });
  const { version } = cluster.view;
  const plan = await run("node drain --plan a");
  assert.match(plan.out, /^= +db\.1 +host-a +volume data is on host-a, which is drained: activate /m);
  assert.match(plan.out, /^~ +web\.\d +host-a -> host-[bc]$/m);
  assert.match(plan.out, /Tasks: 1 kept, 1 replaced\. Nothing was changed\.\n$/);
  assert.match(plan.err, /^db\.1 keeps running on host-a, .*--force/);
  assert.match(
    (await run("node drain --plan --force host-a")).out,
    /^~ +db\.1 +host-a -> nowhere +volume data is on host-a/m,
  );
  assert.equal(cluster.view.version, version);
});

test("drain --wait changes nothing if a task cannot move, and with --force reports what is not running", async () => {
  const { cluster, run } = setUp(VolumePolicy.WAIT);
  const { version } = cluster.view;
  const drain = await run("node drain --wait host-a");
  assert.deepEqual([drain.code, cluster.view.version], [1, version]);
  assert.match(drain.err, /would leave 1 task behind\n {2}db\.1: volume data is on host-a.*\n.*drain --force host-a"/);
  assert.equal(cluster.first("db").nodeId, "a");
  const forced = await run("node drain --wait --force host-a");
  assert.equal(forced.code, 0);
  assert.match(forced.out, /0 out of 1 tasks moved/);
  assert.match(
    forced.err,
    /stopped and not running anywhere yet: db\.1\n {2}db\.1 stopped on host-a: volume data is on host-a/,
  );
  assert.match((await run("node drain --wait host-a")).err, /1 stopped task is not running elsewhere/);
});

test("service ps and a waiting command give the full reason of a blocked task", async () => {
  const { cluster, run } = setUp(VolumePolicy.WAIT);
  // This gives the service the revision that an undo returns to.
  await run("service update --detach --label-add a=b db");
  assert.match((await run("node update --availability drain a")).err, /^db\.1 keeps running on host-a/);
  const reason = /db\.1: volume data is on host-a, which is drained: .* --on-volume-unavailable empty db"\n/;
  assert.match((await run("service ps db")).err, new RegExp(`${reason.source}$`));
  const whole = await run("service ps --no-trunc db");
  assert.deepEqual([/--on-volume-unavailable empty db/.test(whole.out), whole.err], [true, ""]);
  assert.match((await run("service update --plan --force db")).out, /^= +db\.1 +host-a +volume data is on host-a/m);
  const failsWithReason = async (line: string): Promise<void> => {
    const [before] = cluster.view.services.all();
    const { code, err, out } = await run(line);
    assert.equal(code, 1, line);
    assert.match(err, reason);
    assert.doesNotMatch(out, /converged/);
    assert.deepEqual(cluster.view.services.all()[0]?.spec, before?.spec);
  };
  await failsWithReason("service update --force --update-progress-deadline 0s db");
  // The requested replica runs, and only the drain waits for its successor.
  assert.equal((await run("service scale db=1")).code, 0);
  assert.equal((await run("service scale db=0")).code, 0);
  await failsWithReason("service scale db=1");
});

test("why explains the standby, however many tasks the slot has had", async () => {
  const { cluster, run } = setUp(VolumePolicy.WAIT);
  for (let round = 0; round < 4; round += 1) {
    await run("node update --availability drain a");
    assert.match((await run("why db")).out, /pending.*\n {2}volume data is on host-a, which is drained/);
    await run("node update --availability active a");
    cluster.forceUpdate("db");
    cluster.settle();
  }
});

test("a task on a node that is down does not count as converged", async () => {
  const { cluster, run } = setUp(VolumePolicy.WAIT, NFS);
  cluster.lose("a", true);
  const { code, err } = await run("service scale db=1");
  assert.equal(code, 1);
  assert.match(err, /db\.1: volume share may still be in use on host-a/);
});

test("with the empty policy, the plan, the update, service ps and an event report where the data stayed", async () => {
  const { cluster, run } = setUp(VolumePolicy.EMPTY);
  const events: ClusterEvent[] = [];
  cluster.store.subscribe((commit) => events.push(...commitEvents({ ...commit, view: cluster.view })));
  const warning = /db\.1: the data of volume data stayed on host-a; the task uses a new, empty volume on host-b\n/;
  assert.match((await run("service update --plan --constraint-add node.id==b db")).err, warning);
  const update = await run("service update --quiet --update-monitor 1s --constraint-add node.id==b db");
  assert.equal(update.code, 0, update.err);
  assert.match(update.err, warning);
  assert.match((await run("service ps db")).err, warning);
  const [left, ...again] = events.filter(({ action }) => action === "volume_warning");
  assert.partialDeepStrictEqual(left, { type: "task", attributes: { name: "db.1", node: "host-b" } });
  assert.match(left?.attributes["reason"] ?? "", /stayed on host-a/);
  assert.deepEqual(again, []);
  const copies = events.filter(({ type }) => type === "volume_copy");
  assert.deepEqual(
    copies
      .map(({ action, attributes }) =>
        [attributes["node"], action, attributes["home"] ?? attributes["home.old"]].join(" "),
      )
      .sort(),
    // The update records the new constraint on the copy.
    ["host-a stale db", "host-a update ", "host-b create db"],
  );
});
