// Tests how a routed task's controller waits for its ports, with a fake runtime and probe.

import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import type { Controller } from "../../../../agent/exec/executor.ts";
import { ContainerExecutor } from "../../../../agent/task/executor.ts";
import { containerIdOf } from "../../../../proto/base/container-id.ts";
import { SwarmError } from "../../../../proto/base/errors.ts";
import { NodeDescription } from "../../../../proto/gen/objects.ts";
import { type ClosedPorts, RouteTarget } from "../../../../proto/gen/route-specs.ts";
import { TaskState } from "../../../../proto/model/task/state.ts";
import { FakeTaskHost } from "../../../support/agent/fake-runtime.ts";
import { ManualClock, settled } from "../../../support/time/manual-clock.ts";
import { makeTask, taskId } from "../../../support/fixtures/tasks.ts";

const live = new AbortController().signal;
const routeTargets = { targets: [80, 81, 80].map((port) => RouteTarget.create({ port })) };

class Bench {
  readonly clock = new ManualClock();
  readonly host = new FakeTaskHost(this.clock);
  readonly reports: (readonly number[] | undefined)[] = [];
  readonly report = (closed: ClosedPorts | undefined): void => void this.reports.push(closed?.ports);
  readonly stop = new AbortController();
  open: readonly number[] = [];
  dir = "";

  /** As a new daemon opens it. */
  controller(state: TaskState): Promise<Controller> {
    const describe = (): Promise<NodeDescription> => Promise.resolve(NodeDescription.create());
    const executor = new ContainerExecutor({ ...this.host.deps(this.dir), describe });
    return executor.controller({ ...makeTask("t1", { state }), routeTargets }, live);
  }
}

/** Returns after the first probe. */
async function starting(t: TestContext): Promise<{ bench: Bench; controller: Controller; started: Promise<void> }> {
  const bench = new Bench();
  bench.dir = await mkdtemp(join(tmpdir(), "tsswarm-ports-"));
  t.after(() => rm(bench.dir, { recursive: true, force: true }));
  const probed = Promise.withResolvers<undefined>();
  bench.host.checkPorts = (ports) => {
    probed.resolve(undefined);
    return Promise.resolve({ ports: ports.filter((port) => !bench.open.includes(port)), listeners: [] });
  };
  const controller = await bench.controller(TaskState.STARTING);
  await controller.prepare(live);
  const started = controller.start(bench.stop.signal, bench.report);
  await probed.promise;
  await settled();
  return { bench, controller, started };
}

test("a program that listens quickly starts within 10 ms of that, without a report", async (t) => {
  const { bench, started } = await starting(t);
  await bench.clock.advance(50);
  bench.open = [80, 81];
  await bench.clock.advance(10);
  await started;
  assert.deepEqual(bench.reports, []);
});

test("an exit ends the wait", async (t) => {
  const { bench, controller, started } = await starting(t);
  bench.host.exit(containerIdOf(taskId("t1")), 3);
  await started;
  assert.equal(controller.status().container?.exitCode, 3);
});

test("a restarted daemon goes on waiting for every port", async (t) => {
  const { bench, started } = await starting(t);
  bench.stop.abort(new SwarmError("Cancelled", "stopping"));
  await assert.rejects(started, /stopping/);
  bench.open = [80];
  const resumed = (await bench.controller(TaskState.STARTING)).start(live, bench.report);
  await settled();
  await bench.clock.advance(5_000);
  assert.deepEqual(bench.reports, [[81]]);
  bench.open = [80, 81];
  await bench.clock.advance(500);
  await resumed;
});

test("an adopted running task outlasts closed ports and failed probes", async (t) => {
  const { bench, started } = await starting(t);
  bench.stop.abort(new SwarmError("Cancelled", "stopping"));
  await assert.rejects(started, /stopping/);
  const controller = await bench.controller(TaskState.RUNNING);
  const ended = controller.wait(live, bench.report);
  await bench.clock.advance(10_000);
  bench.open = [80, 81];
  await bench.clock.advance(10_000);
  bench.host.checkPorts = () => Promise.reject(new SwarmError("Internal", "no nftables"));
  await bench.clock.advance(60_000);
  assert.deepEqual(bench.reports, [[80, 81], undefined]);
  bench.host.exit(containerIdOf(taskId("t1")), 7);
  await ended;
  assert.equal(controller.status().container?.exitCode, 7);
});
