// Tests health checks: configuration, health status, and the state transitions of a task that has one.

import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { test } from "node:test";
import { fc } from "../../../support/fast-check.ts";
import { ContainerController } from "../../../../agent/task/controller.ts";
import { ContainerExecutor } from "../../../../agent/task/executor.ts";
import { type HealthCheck, healthCheckOf } from "../../../../agent/container/health/config.ts";
import { HEALTH_OUTPUT_BYTES_MAX, HealthLog } from "../../../../agent/container/health/log.ts";
import { runHealthCheck } from "../../../../agent/container/health/probe.ts";
import { HEALTHY, type HealthState, afterCheck, untilNextMs } from "../../../../agent/container/health/state.ts";
import type { Executor } from "../../../../agent/exec/executor.ts";
import { TaskManager } from "../../../../agent/task-manager.ts";
import { containerIdOf } from "../../../../proto/base/container-id.ts";
import { silentLogger } from "../../../../proto/base/log.ts";
import { systemRandom } from "../../../../proto/base/random.ts";
import { ContainerStatus_Health as Health, NodeDescription } from "../../../../proto/gen/objects.ts";
import type { HealthConfig } from "../../../../proto/gen/specs.ts";
import type { NormalizedTask } from "../../../../proto/model/objects.ts";
import { UPDATE_CAUSE } from "../../../../proto/model/service/update-plan.ts";
import { TaskState } from "../../../../proto/model/task/state.ts";
import { spinUntil } from "../../../support/time/spin-until.ts";
import { FakeTaskHost } from "../../../support/agent/fake-runtime.ts";
import { ManualClock, settled } from "../../../support/time/manual-clock.ts";
import { makeTask, taskId } from "../../../support/fixtures/tasks.ts";

const STARTING: HealthState = { health: Health.STARTING, failures: 0 };
const NS = 1_000_000;
const id = containerIdOf(taskId("t1"));

test("the service's check overrides the image's and the defaults, and NONE disables it", () => {
  const image = { Test: ["CMD-SHELL", "wget -q localhost"], Interval: 2_000 * NS, Retries: 5 };
  assert.deepEqual(healthCheckOf({ Healthcheck: image }, undefined), {
    args: ["/bin/sh", "-c", "wget -q localhost"],
    intervalMs: 2_000,
    timeoutMs: 30_000,
    retries: 5,
    startPeriodMs: 2_000,
    startIntervalMs: 2_000,
  });
  const own: HealthConfig = { test: ["CMD", "true", "x"], intervalMs: 0, timeoutMs: 7, startPeriodMs: 60_000 };
  assert.deepEqual(healthCheckOf({ Healthcheck: image }, own), {
    args: ["true", "x"],
    intervalMs: 2_000,
    timeoutMs: 7,
    retries: 5,
    startPeriodMs: 60_000,
    startIntervalMs: 2_000,
  });
  assert.equal(healthCheckOf({ Healthcheck: image }, { test: ["NONE"] }), undefined);
  assert.equal(healthCheckOf({ Healthcheck: { Test: ["NONE"] } }, { test: [], intervalMs: 5 }), undefined);
  assert.equal(healthCheckOf(undefined, undefined), undefined);
  assert.equal(healthCheckOf({ Healthcheck: null }, own)?.intervalMs, 30_000);
});

test("a shell-form check runs in the image's shell", () => {
  const line = { Test: ["CMD-SHELL", "[[ -f /ready ]]"] };
  const argsOf = (Shell: unknown, own?: HealthConfig): readonly string[] | undefined =>
    healthCheckOf({ Healthcheck: line, Shell }, own)?.args;
  assert.deepEqual(argsOf(["/bin/bash", "-eo", "pipefail", "-c"]), [
    ...["/bin/bash", "-eo", "pipefail", "-c"],
    "[[ -f /ready ]]",
  ]);
  assert.deepEqual(argsOf(["/bin/bash", "-c"], { test: ["CMD-SHELL", "mine"] }), ["/bin/bash", "-c", "mine"]);
  assert.deepEqual(argsOf(["/bin/bash", "-c"], { test: ["CMD", "mine"] }), ["mine"]);
  for (const none of [undefined, null, [], "/bin/bash", [1]])
    assert.deepEqual(argsOf(none), ["/bin/sh", "-c", "[[ -f /ready ]]"]);
});

const outcomes = fc.array(fc.record({ ok: fc.boolean(), afterMs: fc.integer({ min: 1, max: 400 }) }), {
  maxLength: 40,
});
const checks: fc.Arbitrary<HealthCheck> = fc.record({
  args: fc.constant(["true"]),
  intervalMs: fc.integer({ min: 1, max: 300 }),
  timeoutMs: fc.integer({ min: 1, max: 300 }),
  retries: fc.integer({ min: 1, max: 5 }),
  startPeriodMs: fc.integer({ min: 1, max: 2_000 }),
  startIntervalMs: fc.integer({ min: 1, max: 300 }),
});

test("is unhealthy after exactly the set failures in a row, ignoring those in the start period before a success", async () => {
  await fc.assert(
    fc.property(checks, outcomes, (check, seen) => {
      let state = STARTING;
      let sinceStartMs = 0;
      let everOk = false;
      let row = 0;
      for (const { ok, afterMs } of seen) {
        sinceStartMs += afterMs;
        state = afterCheck(state, check, { ok, sinceStartMs });
        everOk ||= ok;
        if (ok) row = 0;
        else if (everOk || sinceStartMs >= check.startPeriodMs) row += 1;
        const expected: Health = row >= check.retries ? Health.UNHEALTHY : everOk ? Health.HEALTHY : Health.STARTING;
        assert.equal(state.health, expected);
        if (state.health === Health.UNHEALTHY) break;
      }
    }),
  );
});

test("checks use the start interval during the start period, then the interval, and never run immediately", async () => {
  await fc.assert(
    fc.property(checks, fc.nat(4_000), (check, sinceStartMs) => {
      assert.equal(untilNextMs(HEALTHY, check, sinceStartMs), check.intervalMs);
      const starting = untilNextMs(STARTING, check, sinceStartMs);
      assert.ok(starting >= 1);
      if (sinceStartMs >= check.startPeriodMs) assert.equal(starting, check.intervalMs);
      else assert.ok(starting <= check.startIntervalMs && sinceStartMs + starting <= check.startPeriodMs + 1);
    }),
  );
});

test("the health log keeps the last five checks", () => {
  const log = new HealthLog();
  for (let code = 0; code < 9; code += 1) log.add({ startedAtMs: 1, endedAtMs: 2, exitCode: code, output: "" });
  assert.deepEqual(
    log.results.map(({ exitCode }) => exitCode),
    [4, 5, 6, 7, 8],
  );
});

interface Bench {
  readonly clock: ManualClock;
  readonly ground: FakeTaskHost;
  readonly statuses: NormalizedTask[];
  /** Restarts the daemon from its journal. */
  readonly restart: () => Promise<void>;
  readonly last: () => NormalizedTask;
  readonly stop: () => void;
  readonly controller: () => ContainerController | undefined;
}

const CHECK = { Test: ["CMD", "ask"], Interval: 1_000 * NS, Timeout: 500 * NS, Retries: 3, StartPeriod: 10_000 * NS };

async function withTask(body: (bench: Bench) => Promise<void>, change: Partial<NormalizedTask> = {}): Promise<void> {
  const dir = await mkdtemp(join(tmpdir(), "tsswarm-health-"));
  const clock = new ManualClock();
  const ground = new FakeTaskHost(clock);
  ground.healthcheck = { ...CHECK, StartInterval: 1_000 * NS };
  const statuses: NormalizedTask[] = [];
  let newest = { ...makeTask("t1", { state: TaskState.ASSIGNED }), ...change };
  let abort = new AbortController();
  let running: Promise<unknown> = Promise.resolve();
  let manager: TaskManager | undefined;
  let controller: ContainerController | undefined;
  const begin = (): void => {
    const real = new ContainerExecutor({
      ...ground.deps(dir),
      describe: () => Promise.resolve(NodeDescription.create()),
    });
    const executor: Executor = {
      describe: () => real.describe(),
      sweep: () => Promise.resolve(),
      controller: async (task, signal) => {
        const made = await real.controller(task, signal);
        if (made instanceof ContainerController) controller = made;
        return made;
      },
    };
    abort = new AbortController();
    const onStatus = (task: NormalizedTask): void => {
      newest = task;
      statuses.push(task);
    };
    manager = new TaskManager({ task: newest, executor, clock, random: systemRandom, logger: silentLogger, onStatus });
    running = manager.run(abort.signal).catch(() => undefined);
  };
  const end = async (): Promise<void> => {
    abort.abort();
    await running;
  };
  begin();
  try {
    await body({
      clock,
      ground,
      statuses,
      restart: async () => {
        await end();
        begin();
        await spinUntil(() => clock.pending > 0);
      },
      last: () => newest,
      stop: () => void manager?.update({ ...newest, desiredState: TaskState.SHUTDOWN }),
      controller: () => controller,
    });
  } finally {
    await end();
    await rm(dir, { recursive: true, force: true });
  }
}

async function until(bench: Bench, what: (task: NormalizedTask) => boolean): Promise<void> {
  await spinUntil(
    () => what(bench.last()),
    () => JSON.stringify(bench.last().status),
  );
}

/** Waits until the container is running and its next check is scheduled. */
async function begun(bench: Bench): Promise<void> {
  await until(bench, ({ status }) => status.state >= TaskState.STARTING);
  await spinUntil(() => bench.ground.processes.get(id)?.state === "running" && bench.clock.pending > 0);
}

const healthOf = (task: NormalizedTask): Health | undefined => task.status.container?.health;
const states = (bench: Bench): TaskState[] => bench.statuses.map(({ status }) => status.state);

test("a task reports starting until it is healthy, then running", async () => {
  await withTask(async (bench) => {
    let code = 1;
    bench.ground.check = () => code;
    await begun(bench);
    await bench.clock.advance(5_000);
    assert.equal(bench.last().status.state, TaskState.STARTING);
    assert.equal(healthOf(bench.last()), Health.STARTING);
    code = 0;
    await bench.clock.advance(1_100);
    await until(bench, ({ status }) => status.state === TaskState.RUNNING);
    assert.equal(healthOf(bench.last()), Health.HEALTHY);
  });
});

test("a task without a check is running immediately", async () => {
  await withTask(async (bench) => {
    bench.ground.healthcheck = undefined;
    await until(bench, ({ status }) => status.state === TaskState.RUNNING);
    assert.equal(healthOf(bench.last()), Health.NONE);
  });
});

test("failures in the start period do not count, and later ones stop the task with the reason", async () => {
  await withTask(async (bench) => {
    bench.ground.check = () => 7;
    await begun(bench);
    await bench.clock.advance(11_900);
    assert.equal(bench.last().status.state, TaskState.STARTING);
    await bench.clock.advance(4_000);
    await until(bench, ({ status }) => status.state === TaskState.FAILED);
    assert.equal(
      bench.last().status.error,
      "task: unhealthy container: health check failed 3 times in a row, last exit code 7: code 7",
    );
    assert.equal(healthOf(bench.last()), Health.UNHEALTHY);
    assert.deepEqual(bench.ground.process(id).signals, [3], "stopped by its own stop signal");
    assert.ok(bench.ground.calls.includes("withdraw"), "out of load balancing before the stop");
    assert.equal(bench.controller()?.healthResults.length, 5);
    assert.ok(!states(bench).includes(TaskState.RUNNING));
  });
});

for (const [title, change, slowMs, state] of [
  ["a slow start outlasts its check", {}, 500_000, TaskState.RUNNING],
  ["a hopeless start is stopped", {}, 630_000, TaskState.FAILED],
  ["an update gets no more time", { cause: UPDATE_CAUSE }, 16_000, TaskState.FAILED],
  ["a job has no limit", { jobIteration: 1 }, 630_000, TaskState.RUNNING],
] as const)
  test(`with Compose's lifecycle, ${title}`, async () => {
    const spec = { ...makeTask("t1", {}).spec, composeLifecycle: true };
    await withTask(
      async (bench) => {
        bench.ground.check = () => 7;
        await begun(bench);
        await bench.clock.advance(slowMs);
        bench.ground.check = () => 0;
        await bench.clock.advance(5_000);
        await until(bench, ({ status }) => status.state === state);
        assert.equal(bench.last().status.error === "", state === TaskState.RUNNING);
        const isExplained = bench.statuses.some(({ status }) => /code 7.*start_period/.test(status.error));
        assert.equal(isExplained, !("jobIteration" in change));
      },
      { ...change, spec },
    );
  });

test("the update of a task with exclusive data waits as long as it takes, and says why", async () => {
  await withTask(
    async (bench) => {
      bench.ground.check = () => 7;
      await begun(bench);
      await bench.clock.advance(700_000);
      assert.deepEqual(bench.ground.process(id).signals, []);
      assert.match(bench.last().status.error, /code 7; it may be migrating .*"tsswarm service rollback /);
      bench.ground.check = () => 0;
      await bench.clock.advance(5_000);
      await until(bench, ({ status }) => status.state === TaskState.RUNNING && status.error === "");
    },
    { cause: UPDATE_CAUSE, hasExclusiveData: true },
  );
});

test("an unhealthy container that survives SIGKILL is reported as failed only after it exits", async () => {
  await withTask(async (bench) => {
    const exit = bench.ground.exit.bind(bench.ground);
    bench.ground.check = () => 7;
    bench.ground.exit = () => undefined;
    await begun(bench);
    await bench.clock.advance(120_000);
    assert.ok(bench.ground.process(id).signals.includes(9));
    assert.equal(bench.last().status.state, TaskState.STARTING);
    exit(id, 137, 9);
    await until(bench, ({ status }) => status.state === TaskState.FAILED);
    assert.match(bench.last().status.error, /^task: unhealthy container/);
  });
});

test("a check that times out is a failure, and a success resets the failure count", async () => {
  await withTask(async (bench) => {
    const codes: (number | Promise<number>)[] = [0, 1, new Promise(() => undefined), 0, 1, 1];
    bench.ground.check = () => codes.shift() ?? 0;
    await begun(bench);
    await bench.clock.advance(20_000);
    assert.equal(bench.last().status.state, TaskState.RUNNING);
    assert.equal(healthOf(bench.last()), Health.HEALTHY);
    assert.equal(codes.length, 0);
  });
});

for (const state of ["isPaused", "isFenced"] as const)
  test(`a task that ${state} is not checked, and a check that this interrupts does not count`, async () => {
    await withTask(async (bench) => {
      let checks = 0;
      bench.ground.check = () => 0;
      await begun(bench);
      await bench.clock.advance(1_100);
      await until(bench, ({ status }) => status.state === TaskState.RUNNING);
      bench.ground.check = () => {
        checks += 1;
        bench.ground[state] = true;
        return new Promise(() => undefined);
      };
      await bench.clock.advance(60_000);
      assert.equal(checks, 1);
      assert.deepEqual([bench.last().status.state, healthOf(bench.last())], [TaskState.RUNNING, Health.HEALTHY]);
      assert.deepEqual(
        bench.controller()?.healthResults.map(({ exitCode }) => exitCode),
        [0],
      );
      bench.ground.check = () => 1;
      bench.ground[state] = false;
      await bench.clock.advance(5_000);
      await until(bench, ({ status }) => status.state === TaskState.FAILED);
    });
  });

test("a check that fails after a short pause does not count", async () => {
  await withTask(async (bench) => {
    let checks = 0;
    bench.ground.check = () => 0;
    await begun(bench);
    await bench.clock.advance(1_100);
    await until(bench, ({ status }) => status.state === TaskState.RUNNING);
    bench.ground.check = () => {
      checks += 1;
      bench.ground.pauseCount += 1;
      return 1;
    };
    await bench.clock.advance(20_000);
    assert.ok(checks > 5);
    assert.deepEqual([bench.last().status.state, healthOf(bench.last())], [TaskState.RUNNING, Health.HEALTHY]);
  });
});

test("a task that exits before it is healthy ends by its exit code and is never reported running", async () => {
  await withTask(async (bench) => {
    bench.ground.check = () => 1;
    await begun(bench);
    bench.ground.exit(id, 5);
    await until(bench, ({ status }) => status.state === TaskState.FAILED);
    assert.equal(bench.last().status.error, "task: non-zero exit (5)");
    assert.ok(!states(bench).includes(TaskState.RUNNING));
  });
});

test("a task can be stopped during a check", async () => {
  await withTask(async (bench) => {
    bench.ground.check = () => new Promise(() => undefined);
    await begun(bench);
    await bench.clock.advance(1_100);
    bench.stop();
    await until(bench, ({ status }) => status.state === TaskState.SHUTDOWN);
    assert.equal(bench.clock.pending, 0, "no check goes on");
  });
});

test("a restarted daemon keeps waiting for a starting task and keeps checking a healthy one", async () => {
  await withTask(async (bench) => {
    let code = 1;
    bench.ground.check = () => code;
    await begun(bench);
    await bench.clock.advance(2_000);
    await bench.restart();
    await bench.clock.advance(2_000);
    assert.equal(bench.last().status.state, TaskState.STARTING);
    code = 0;
    await bench.clock.advance(1_100);
    await until(bench, ({ status }) => status.state === TaskState.RUNNING);
    await bench.restart();
    assert.equal(bench.last().status.state, TaskState.RUNNING);
    code = 1;
    await bench.clock.advance(5_000);
    await until(bench, ({ status }) => status.state === TaskState.FAILED);
    assert.equal(healthOf(bench.last()), Health.UNHEALTHY);
  });
});

test("the start period continues across a daemon restart", async () => {
  await withTask(async (bench) => {
    bench.ground.check = () => 1;
    await begun(bench);
    await bench.clock.advance(9_000);
    await bench.restart();
    await bench.clock.advance(7_000);
    await until(bench, ({ status }) => status.state === TaskState.FAILED);
  });
});

test("truncates the output of a check", async () => {
  const stdout = new PassThrough();
  const stderr = new PassThrough();
  stdout.end(Buffer.alloc(10 * HEALTH_OUTPUT_BYTES_MAX, "x"));
  stderr.end("never seen");
  const nothing = { resize: () => undefined, kill: () => undefined, close: () => undefined, endInput: () => undefined };
  const wait = async (): Promise<number> => {
    await settled();
    return 0;
  };
  const session = { pid: 1, stdout, stderr, write: () => Promise.resolve(), wait, ...nothing };
  const options = {
    container: { exec: () => Promise.resolve(session) },
    check: { args: ["true"], timeoutMs: 1_000 },
    clock: new ManualClock(),
  };
  const result = await runHealthCheck(options, new AbortController().signal);
  assert.equal(result.output, "x".repeat(HEALTH_OUTPUT_BYTES_MAX));
});
