// `service run` of a job and a forced update wait for the run, and return its result.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { SwarmError, unavailable } from "../../../../../proto/base/errors.ts";
import { LogsMessage } from "../../../../../proto/gen/control.ts";
import { wantsToRun } from "../../../../../proto/model/task/state.ts";
import { type CommandSetup, runCommand } from "../../../../support/cli/run-command.ts";
import { StackCluster } from "../../../../support/clusters/stack-cluster.ts";

const YEARLY = "--schedule @yearly";
const WAYS = ["service run nightly", "service update --force nightly"];

/** The image decides how its tasks end: see StackCluster. */
async function job(t: TestContext, flags: string) {
  const cluster = new StackCluster();
  const { client, fake } = cluster;
  const timer = setInterval(() => {
    if (!fake.run() && !fake.step()) fake.nowMs += 1_000;
  }, 2);
  t.after(() => clearInterval(timer));
  const control: CommandSetup["control"] = {
    ...client,
    logs: ({ taskRefs: [taskId] }) => {
      const data = Buffer.from(`run ${fake.view.tasks.get(taskId ?? "")?.jobIteration}`);
      return ReadableStream.from([LogsMessage.create({ lines: [{ taskId: taskId ?? "", line: { data } }] })]);
    },
  };
  const run = (line: string, setup: CommandSetup = {}) => runCommand(line.split(" "), { control, ...setup });
  const created = await run(`service create -d --no-resolve-image --name nightly --mode replicated-job ${flags}`);
  assert.equal(created.code, 0, created.err);
  await setTimeout(100);
  const active = () =>
    fake.tasksOf(cluster.service("nightly").id).filter(({ desiredState }) => wantsToRun(desiredState));
  return { active, cluster, control, run };
}

for (const way of WAYS) {
  test(`${way} prints the output of its own run`, async (t) => {
    for (const [flags, first] of [
      [`${YEARLY} once:1`, 1],
      ["once:1", 2],
    ] as const) {
      const { run } = await job(t, flags);
      for (const number of [first, first + 1]) {
        const { code, err, out } = await run(way);
        assert.equal(code, 0, err);
        assert.deepEqual(out.match(/^run \d$/gm), [`run ${number}`]);
        if (way === WAYS[0]) assert.equal(out, `run ${number}\n`);
      }
    }
  });

  test(`${way} fails with the run, which is not retried later`, async (t) => {
    for (const restart of ["none", "on-failure"]) {
      const { active, cluster, run } = await job(t, `${YEARLY} --restart-condition ${restart} crash:1`);
      const { code, err, out } = await run(way);
      assert.equal(code, 1);
      assert.match(err, /task nightly\.1: /);
      assert.match(out, /run 1$/m);
      await setTimeout(200);
      assert.deepEqual(active(), []);
      cluster.fake.nowMs = (cluster.service("nightly").jobStatus?.nextRunAtMs ?? 0) - 1_000;
      cluster.until(() => active().some(({ jobIteration }) => jobIteration === 2));
    }
  });

  test(`${way} says with --detach that it has started a run`, async (t) => {
    const { active, cluster, run } = await job(t, `${YEARLY} stuck:1`);
    const { code, err } = await run(way.replace(" nightly", " -d nightly"));
    assert.deepEqual([code, err], [0, "Started a run of job nightly. Follow it with: tsswarm logs -f nightly\n"]);
    cluster.until(() => active().length === 1);
  });

  test(`${way} does not succeed if it is interrupted, or its run is replaced`, async (t) => {
    const { active, run } = await job(t, `${YEARLY} --concurrency-policy replace stuck:1`);
    const untilRun = async (number: number) => {
      while (!active().some(({ jobIteration }) => jobIteration === number)) await setTimeout(5);
      await setTimeout(50);
    };
    const first = run(way);
    await untilRun(1);
    const stop = new AbortController();
    const second = run(way, { signal: stop.signal });
    assert.partialDeepStrictEqual(await first, { code: 1 });
    assert.match((await first).err, /another run has replaced this one/);
    await untilRun(2);
    stop.abort(new SwarmError("Cancelled", "interrupted"));
    assert.notEqual((await second).code, 0);
    assert.equal(active().length, 1);
  });
}

test("service run does not end a run in progress, and detaches only from a job as it is", async (t) => {
  const { active, cluster, run } = await job(t, "stuck:1");
  cluster.until(() => active().length === 1);
  assert.match((await run("service run nightly")).err, /job nightly is already running/);
  assert.match((await run("service run -d nightly ls")).err, /--detach is only for running a job/);
  assert.equal(cluster.service("nightly").jobStatus?.iteration, 1);
});

test("a leader change at the end of a run does not change its result", async (t) => {
  const { cluster, control, run } = await job(t, `${YEARLY} once:1`);
  let calls = 0;
  const listTasks: typeof cluster.client.listTasks = (...call) => {
    if (calls++ === 0) throw unavailable("the leader changed");
    return cluster.client.listTasks(...call);
  };
  const { code, out } = await run("service update -q --force nightly", { control: { ...control, listTasks } });
  assert.deepEqual([code, out, calls], [0, "nightly\n", 2]);
});
