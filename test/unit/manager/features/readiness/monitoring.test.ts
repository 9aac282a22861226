// The daily cluster check and the heartbeat.

import assert from "node:assert/strict";
import { mock, test } from "node:test";
import { Alerts } from "../../../../../manager/features/alerts/alerts.ts";
import { listAlerts } from "../../../../../manager/features/alerts/list.ts";
import { checkClusterDaily } from "../../../../../manager/features/readiness/daily.ts";
import { sendHeartbeats } from "../../../../../manager/features/readiness/heartbeat.ts";
import { storedCheck } from "../../../../../manager/features/readiness/stored.ts";
import { listedAlerts } from "../../../../../manager/control/view/alerts.ts";
import { silentLogger } from "../../../../../proto/base/log.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import { Maintenance, Maintenance_State } from "../../../../../proto/gen/maintenance.ts";
import { NodeStatus, NodeStatus_State } from "../../../../../proto/gen/objects.ts";
import { User } from "../../../../../proto/gen/users.ts";
import { normalizeUser } from "../../../../../proto/model/users/user.ts";
import { addNode } from "../../../../support/manager/cluster-state.ts";
import { LOCAL, ManagerGroup } from "../../../../support/manager/manager-group.ts";
import { BASELINE, NO_BTRFS, openWorld } from "./world.ts";
import { StallClock } from "../../../../../manager/operations/stall-clock.ts";

async function openDaily(duringCheck?: () => Promise<void>) {
  let runs = 0;
  const world = await openWorld({
    predictEach: async () => {
      runs += 1;
      await duringCheck?.();
      return [];
    },
  });
  const alerts = () => [...listAlerts(world.deps)].flatMap((page) => page.alerts);
  /** Runs one leader's term. Returns its number of checks, and the risks that have an alert. */
  const lead = async (hours: number) => {
    runs = 0;
    const term = new AbortController();
    const running = checkClusterDaily(
      { ...world.deps, stallClock: new StallClock(), logger: silentLogger },
      term.signal,
    );
    await world.clock.advance(hours * 3_600_000);
    term.abort();
    await running;
    return [runs, ...alerts().flatMap(({ event, objectId }) => (event === "risk" ? objectId : []))];
  };
  const maintain = (state: Maintenance_State) =>
    world.store.update((tx) => {
      for (const each of tx.clusters.all()) tx.clusters.update({ ...each, maintenance: Maintenance.create({ state }) });
    });
  await world.run(`doctor --cluster --accept ${BASELINE.join(" --accept ")}`);
  world.hosts.set("a", [NO_BTRFS]);
  return { ...world, alerts, lead, maintain };
}

test("the daily check is opt-in, and its alerts outlast leaders and silent nodes until a fix", async () => {
  const { alerts, hosts, lead, run, store } = await openDaily();
  assert.deepEqual(await lead(48), [0]);
  await run("swarm update --cluster-check");
  assert.deepEqual(await lead(1), [1, "host/btrfs"]);
  const viewer = { user: normalizeUser(User.create()), view: store.view(), nowMs: 0 };
  assert.deepEqual(listedAlerts(viewer)({ alerts: alerts() }).alerts, []);
  assert.deepEqual(await lead(22), [0, "host/btrfs"]);
  hosts.set("a", "silent");
  assert.deepEqual(await lead(2), [1, "unchecked/node/host-a", "host/btrfs"]);
  hosts.clear();
  await run("doctor --cluster");
  assert.deepEqual(await lead(1), [0]);
  await addNode(store, "down", { status: NodeStatus.create({ state: NodeStatus_State.DOWN }) });
  await run("doctor --cluster --unaccept no-webhook");
  assert.deepEqual(await lead(24), [1, "no-webhook"]);
  await run("swarm update --cluster-check=false");
  assert.deepEqual(await lead(48), [0]);
});

test("the daily check waits for maintenance, and discards a run during which it began", async () => {
  const interruptions: (() => Promise<void>)[] = [];
  const { lead, maintain, run } = await openDaily(async () => interruptions.pop()?.());
  interruptions.push(() => maintain(Maintenance_State.RUNNING));
  await run("swarm update --cluster-check");
  assert.deepEqual([await lead(48), await lead(48)], [[1], [0]]);
  await maintain(Maintenance_State.UPGRADED);
  assert.deepEqual(await lead(1), [1, "host/btrfs"]);
});

test("a heartbeat that an unencrypted backup restored without its URL is a risk", async () => {
  const { run, store } = await openWorld();
  await run("swarm update --heartbeat-url https://me:hush@monitor.test/hush");
  await store.update((tx) => {
    for (const check of tx.clusterChecks.all()) tx.clusterChecks.update({ ...check, heartbeatUrl: "" });
  });
  assert.match((await run("doctor --cluster")).out, /heartbeat-failing: .*not in the backup/);
});

test("only a leader with a quorum sends the heartbeat, and its failure is a risk", async (t) => {
  const group = new ManagerGroup({ seed: 3 });
  t.after(() => group.close());
  const heartbeatUrl = "https://monitor.test/hush";
  const sentAtMs: number[] = [];
  let status = 404;
  group.postWebhook = ({ url }) => {
    if (url === heartbeatUrl) sentAtMs.push(group.clock.now());
    return Promise.resolve({ status });
  };
  const m1 = await group.init();
  await group.addManager();
  await group.settle(group.leader().control.setMonitoring({ heartbeatUrl, heartbeatCaPem: "" }, LOCAL));
  const { risks } = await group.settle(group.leader().control.checkCluster({ acceptedOnly: false }, LOCAL));
  assert.match(risks.find(({ id }) => id === "heartbeat-failing")?.detail ?? "", /monitor.test: HTTP 404$/);
  status = 200;
  await group.clock.advance((sentAtMs[0] ?? 0) + 59_900 - group.clock.now());
  group.cutOff(m1);
  await group.clock.advance(150);
  assert.equal(group.leading, m1);
  await group.clock.advance(5_000);
  assert.equal(sentAtMs.length, 1);
  group.heal();
  await group.until("the heartbeat resumes", () => sentAtMs.length === 2);
  await group.clock.advance(1_000);
  const settings = await group.settle(group.leader().control.checkCluster({ acceptedOnly: true }, LOCAL));
  assert.partialDeepStrictEqual(settings, { heartbeatOrigin: "https://monitor.test", heartbeatError: "" });
});

test("the heartbeat is sent once a minute until it is removed", async () => {
  const { clock, run, store } = await openWorld();
  const post = mock.fn(() => Promise.resolve({ status: 500 }));
  const deps = { clock, store, post, logger: silentLogger, random: seededRandom(1) };
  const term = new AbortController();
  const log = { readBarrier: () => Promise.resolve() };
  const running = sendHeartbeats({ ...deps, log, alerts: new Alerts(deps) }, term.signal);
  for (const url of ["https://monitor.test/", "none"]) {
    await run(`swarm update --heartbeat-url ${url}`);
    await clock.advance(150_000);
    assert.equal(post.mock.callCount(), 3);
  }
  assert.equal(storedCheck(store.view()).heartbeatError, "");
  term.abort();
  await running;
});
