// Rolling updates of a service on two virtual machines, under traffic: one that succeeds, one that is rolled back, and two
// during which a machine loses power. Requests enter by each machine's published port, and by a proxy that calls the service by name.

import assert from "node:assert/strict";
import { type TestContext, afterEach, before, test } from "node:test";
import { eventually } from "../cluster/support/timeouts.ts";
import { PATIENCE_MS } from "./support/machine.ts";
import { bootPair, formCluster, install } from "./support/pair.ts";
import { type Task, isRunning, runOnBoth, tasksOf, untilTasks } from "./support/tasks.ts";
import { type Route, Traffic } from "./support/traffic.ts";

const REPLICAS = 4;
const PORT = 8080;
const PROXY_PORT = 8081;
/** The fewest answers on each route while two versions serve side by side. */
const OVERLAP_MIN = 10;
const SERVICE = [
  ...["--replicas", `${REPLICAS}`, "--network", "app", "--publish", `${PORT}:80`, "--hostname", "{{.Node.Hostname}}"],
  ...["--update-order", "start-first", "--rollback-order", "start-first", "--update-failure-action", "rollback"],
  ...["--env", "SLOT={{.Task.Slot}}", "--health-interval", "3s", "--update-delay", "2s"],
  ...["--health-cmd", 'test "$SLOT" != "$BROKEN_SLOT" && wget -qO- http://127.0.0.1/health'],
];
/** Looks the name up for each connection. */
const PROXY = ["nc", "-ll", "-p", "80", "-e", "nc", "web", "80"];
const SLOWLY = { boundMs: PATIENCE_MS, stepMs: 1000 };

const pair = await bootPair();
const { net, first: manager, second: worker, both } = pair;
const ROUTES: readonly Route[] = [
  { url: `http://${manager.address}:${PORT}/`, perSecond: 10 },
  { url: `http://${worker.address}:${PORT}/`, perSecond: 10 },
  { url: `http://${worker.address}:${PROXY_PORT}/`, perSecond: 3 },
];

const imageOf = (version: string): string => `tsswarm/demo:${version}`;
const distinct = (values: readonly string[]): readonly string[] => [...new Set(values)].sort();
const idsOf = (tasks: readonly Task[]): readonly string[] => distinct(tasks.map(({ ID }) => ID));
const inspect = async (format: string): Promise<string> =>
  (await manager.tsswarm("service", "inspect", "--format", format, "web")).trim();
const update = (version: string, ...flags: readonly string[]): Promise<string> =>
  manager.tsswarm("service", "update", "--quiet", "--image", imageOf(version), ...flags, "web");

/** The version that the service has now, and the other one. */
async function versions(): Promise<{ readonly from: string; readonly to: string }> {
  const image = await inspect("{{.Spec.TaskTemplate.ContainerSpec.Image}}");
  return image.startsWith(imageOf("1")) ? { from: "1", to: "2" } : { from: "2", to: "1" };
}

/** Waits until all replicas, and no other tasks, run this version and answer on every route. Returns them. */
async function untilServing(traffic: Traffic, version: string): Promise<readonly Task[]> {
  const tasks = await untilTasks(manager, "web", (all) => {
    const running = all.filter(isRunning);
    return running.length === REPLICAS && running.every(({ Image }) => Image.startsWith(imageOf(version)));
  });
  const running = tasks.filter(isRunning);
  const start = traffic.answers.length;
  const answering = (route: Route): string => {
    const answers = traffic.answers.slice(start).filter(({ url }) => url === route.url);
    return distinct(answers.slice(-3 * REPLICAS).map((answer) => `${answer.taskId}:${answer.version}`)).join();
  };
  const wanted = idsOf(running).map((id) => `${id}:${version}`);
  await eventually(
    () => ROUTES.every((route) => answering(route) === wanted.join()) || undefined,
    () => [`answers from ${wanted.join()}`, ...ROUTES.map(answering), ...traffic.failures.slice(-5)].join("\n"),
    SLOWLY,
  );
  return running;
}

/** No request failed, and on every route both versions answered side by side, from both machines. */
function assertNoLoss(t: TestContext, traffic: Traffic, { from, to }: { from: string; to: string }): void {
  assert.deepEqual(traffic.failures, []);
  for (const route of ROUTES) {
    const answers = traffic.answers.filter(({ url }) => url === route.url);
    const seen = answers.map(({ version }) => version);
    assert.deepEqual(distinct(seen), ["1", "2"], route.url);
    const overlap = answers.slice(seen.indexOf(to), Math.min(seen.lastIndexOf(from), seen.lastIndexOf(to)));
    t.diagnostic(`${route.url}: ${answers.length} answers, ${overlap.length} while both versions served`);
    assert.ok(overlap.length >= OVERLAP_MIN, `${route.url}: ${seen.join("")}`);
    assert.deepEqual(distinct(overlap.map(({ hostname }) => hostname)), [manager.name, worker.name], route.url);
  }
}

before(async () => {
  await both(async (machine) => {
    await install(machine);
    // The installation is not what the power cuts test. All that the daemon writes later is.
    await machine.must("sync && tsswarm image load --demo");
  });
  await formCluster(pair);
  await manager.tsswarm("network", "create", "app");
  await manager.tsswarm("service", "create", "-d", "--name", "web", ...SERVICE, imageOf("1"));
  const proxy = ["--network", "app", "--publish", `${PROXY_PORT}:80`, "--constraint", "node.role==worker", "--init"];
  await manager.tsswarm("service", "create", "-d", "--name", "proxy", ...proxy, imageOf("1"), ...PROXY);
  await untilTasks(manager, "web", runOnBoth);
  await Traffic.during(net, ROUTES, (traffic) => untilServing(traffic, "1"));
});

afterEach(async (t) => {
  if (t.passed) return;
  const log = "journalctl --unit 'tsswarm*' --output cat --lines 100";
  for (const lines of await both((machine) => machine.must(log))) console.log(lines);
  console.log(await manager.tsswarm("service", "ps", "--no-trunc", "web"));
});

test("a rolling update loses no request", async (t) => {
  const { from, to } = await versions();
  const traffic = await Traffic.during(net, ROUTES, async (traffic) => {
    await untilServing(traffic, from);
    await update(to);
    await untilServing(traffic, to);
  });
  assert.equal(await inspect("{{.UpdateStatus.State}}"), "completed");
  assertNoLoss(t, traffic, { from, to });
});

test("an update that fails in its third task is rolled back and loses no request", async (t) => {
  const { from, to } = await versions();
  const traffic = await Traffic.during(net, ROUTES, async (traffic) => {
    const earlier = await untilServing(traffic, from);
    await assert.rejects(update(to, "--env-add", "BROKEN_SLOT=3"), /rolled back/);
    const later = await untilServing(traffic, from);
    const kept = later.filter(({ ID }) => idsOf(earlier).includes(ID)).map(({ Name }) => Name.split(" ").at(-1));
    assert.deepEqual(kept, ["web.3", "web.4"], "the tasks that the update did not replace still run");
  });
  assert.equal(await inspect("{{.UpdateStatus.State}}"), "rollback_completed");
  assertNoLoss(t, traffic, { from, to });
  const unhealthy = idsOf((await tasksOf(manager, "web")).filter((task) => task.Error.includes("unhealthy")));
  assert.notDeepEqual(unhealthy, []);
  assert.ok(!traffic.answers.some(({ taskId }) => unhealthy.includes(taskId)), "an unhealthy task got a request");
});

for (const [role, machine] of Object.entries({ worker, manager }))
  test(`an update completes after the ${role} loses power in the middle of it`, async (t) => {
    const { from, to } = await versions();
    const bootId = await machine.must("cat /proc/sys/kernel/random/boot_id");
    const traffic = await Traffic.during(net, ROUTES, async (traffic) => {
      await untilServing(traffic, from);
      await update(to, "--detach");
      // The first new task on this machine has just begun to serve, so the update still monitors it.
      await eventually(
        () => traffic.answers.find(({ hostname, version }) => hostname === machine.name && version === to),
        () => `version ${to} answers on ${machine.name}`,
        { boundMs: PATIENCE_MS },
      );
      assert.deepEqual(traffic.failures, [], "requests failed before the power cut");
      await machine.powerOff();
      const updated = distinct(traffic.answers.filter(({ version }) => version === to).map(({ taskId }) => taskId));
      assert.ok(updated.length < REPLICAS, "the power cut came after the last task was replaced");
      await machine.powerOn();
      const status = await eventually(
        async () => {
          // The manager's daemon may still be starting.
          const now = await inspect("{{.UpdateStatus.State}}: {{.UpdateStatus.Message}}").catch(() => "updating");
          return now.startsWith("updating") ? undefined : now;
        },
        () => "the update ends",
        SLOWLY,
      );
      assert.match(status, /^completed/, `${status}\n${await manager.tsswarm("service", "ps", "--no-trunc", "web")}`);
      await untilServing(traffic, to);
    });
    t.diagnostic(`${traffic.answers.length} requests were answered, ${traffic.failures.length} failed`);
    assert.notEqual(await machine.must("cat /proc/sys/kernel/random/boot_id"), bootId);
    const afterwards = await Traffic.during(net, ROUTES, (traffic) => untilServing(traffic, to));
    assert.deepEqual(afterwards.failures, []);
  });
