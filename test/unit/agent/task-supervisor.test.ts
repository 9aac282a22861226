// Tests a node's task supervisor: assignment sets, and recovery from the journal and running containers after a
// restart.

import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { Journal } from "../../../agent/journal.ts";
import { StatusReporter } from "../../../agent/status-reporter.ts";
import { TaskSupervisor } from "../../../agent/task-supervisor.ts";
import { SwarmError, isSwarmError } from "../../../proto/base/errors.ts";
import { silentLogger } from "../../../proto/base/log.ts";
import { seededRandom } from "../../../proto/base/random.ts";
import type { NormalizedTask } from "../../../proto/model/objects.ts";
import { TaskState, taskStateName } from "../../../proto/model/task/state.ts";
import { spinUntil } from "../../support/time/spin-until.ts";
import { FakeExecutor, FakeMachine } from "../../support/agent/fake-executor.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";
import { makeTask, taskId } from "../../support/fixtures/tasks.ts";
import { local } from "../../support/clusters/volume-cluster.ts";

interface Node {
  readonly machine: FakeMachine;
  readonly worker: () => TaskSupervisor;
  readonly clock: ManualClock;
  /** Waits, with a timeout, until the tasks have these states by name. */
  readonly reach: (states: Readonly<Record<string, string>>) => Promise<void>;
  /** Restarts the agent on the same disk and host. */
  readonly restart: (meanwhile?: () => void) => Promise<void>;
}

async function withNode(body: (node: Node) => Promise<void>): Promise<void> {
  const dir = await mkdtemp(join(tmpdir(), "tsswarm-worker-"));
  const machine = new FakeMachine();
  const clock = new ManualClock();
  let worker: TaskSupervisor;
  let abort = new AbortController();
  const begin = async (): Promise<void> => {
    abort = new AbortController();
    const journal = new Journal({ dir: join(dir, "journal"), logger: silentLogger });
    const reporter = new StatusReporter({ clock });
    const executor = new FakeExecutor(machine);
    worker = new TaskSupervisor({ executor, journal, reporter, clock, random: seededRandom(1), logger: silentLogger });
    await worker.start(abort.signal);
  };
  const end = async (): Promise<void> => {
    abort.abort(new SwarmError("Cancelled", "the agent stops"));
    await worker.join();
  };
  const states = (): Record<string, string> =>
    Object.fromEntries(worker.tasks().map((task) => [task.id.replace(/^0+/, ""), taskStateName(task.status.state)]));
  await begin();
  try {
    await body({
      machine,
      clock,
      worker: () => worker,
      reach: (wanted) =>
        spinUntil(
          () => JSON.stringify(sorted(states())) === JSON.stringify(sorted(wanted)),
          () => JSON.stringify({ states: states(), wanted }),
        ),
      restart: async (meanwhile) => {
        await end();
        meanwhile?.();
        await begin();
      },
    });
  } finally {
    await end();
    await rm(dir, { recursive: true, force: true });
  }
}

function sorted(record: Readonly<Record<string, string>>): [string, string][] {
  return Object.entries(record).sort(([a], [b]) => a.localeCompare(b));
}

const complete = (...updated: NormalizedTask[]): Parameters<TaskSupervisor["assign"]>[0] => ({
  complete: true,
  updated,
  removed: [],
});

test("a complete set starts what is new and removes what is not in it", async () => {
  await withNode(async (node) => {
    await node.worker().assign(complete(makeTask("t1"), makeTask("t2")));
    await node.reach({ t1: "running", t2: "running" });
    await node.worker().assign(complete(makeTask("t2"), makeTask("t3")));
    await node.reach({ t2: "running", t3: "running" });
    assert.deepEqual([...node.machine.containers.keys()].sort(), [taskId("t2"), taskId("t3")]);
    assert.deepEqual(node.worker().counts(), { tasks: 2, running: 2, unreported: 2 });
  });
});

test("an incremental set leaves the others alone", async () => {
  await withNode(async (node) => {
    await node.worker().assign(complete(makeTask("t1"), makeTask("t2")));
    await node.reach({ t1: "running", t2: "running" });
    const updated = [makeTask("t2", { desired: TaskState.SHUTDOWN }), makeTask("t3")];
    await node.worker().assign({ complete: false, updated, removed: [] });
    await node.reach({ t1: "running", t2: "shutdown", t3: "running" });
    await node.worker().assign({ complete: false, updated: [], removed: [taskId("t2"), taskId("t9")] });
    await node.reach({ t1: "running", t3: "running" });
  });
});

test("a task does not start while an abandoned one is still stopping on the same volume", async () => {
  const withData = (name: string): NormalizedTask => {
    const task = makeTask(name);
    return { ...task, spec: { ...task.spec, container: { ...task.spec.container, mounts: [local("data")] } } };
  };
  await withNode(async (node) => {
    await node.worker().assign(complete(withData("t1")));
    await node.reach({ t1: "running" });
    const { promise, resolve } = Promise.withResolvers<undefined>();
    node.machine.script("shutdown", taskId("t1"), promise.then());
    await node.worker().assign(complete(withData("t2"), makeTask("t3")));
    await node.reach({ t1: "running", t2: "ready", t3: "running" });
    await node.clock.advance(60_000);
    await node.reach({ t1: "running", t2: "ready", t3: "running" });
    resolve(undefined);
    await node.reach({ t2: "ready", t3: "running" });
    await node.clock.advance(1_000);
    await node.reach({ t2: "running", t3: "running" });
  });
});

test("a task that is reassigned during its removal starts again afterwards", async () => {
  await withNode(async (node) => {
    await node.worker().assign(complete(makeTask("t1")));
    await node.reach({ t1: "running" });
    const { promise, resolve } = Promise.withResolvers<undefined>();
    node.machine.script("remove", taskId("t1"), promise.then());
    await node.worker().assign(complete());
    await node.worker().assign(complete(makeTask("t1")));
    resolve(undefined);
    const starts = (): number => node.machine.callsOf(taskId("t1")).filter((call) => call === "start").length;
    await spinUntil(() => starts() === 2);
    await node.reach({ t1: "running" });
  });
});

test("a restarted agent adopts running containers before any manager responds", async () => {
  await withNode(async (node) => {
    await node.worker().assign(complete(makeTask("t1"), makeTask("t2"), makeTask("t3")));
    await node.reach({ t1: "running", t2: "running", t3: "running" });
    node.machine.calls.length = 0;
    await node.restart(() => {
      node.machine.exit(taskId("t2"), { code: 3 });
      node.machine.lose(taskId("t3"));
    });
    await node.reach({ t1: "running", t2: "failed", t3: "failed" });
    const errors = node
      .worker()
      .tasks()
      .map((task) => [task.id, task.status.error] as const);
    assert.deepEqual(new Map(errors).get(taskId("t2")), "task: non-zero exit (3)");
    assert.match(new Map(errors).get(taskId("t3")) ?? "", /^container was lost \(the node may have rebooted\)$/);
    assert.equal(
      node.machine.calls.some((call) => call.startsWith("start") || call.startsWith("prepare")),
      false,
    );
    node.machine.exit(taskId("t1"), { code: 0 });
    await node.reach({ t1: "complete", t2: "failed", t3: "failed" });
    await node.restart();
    await node.reach({ t1: "complete", t2: "failed", t3: "failed" });
    assert.equal(node.worker().counts().unreported, 3);
  });
});

for (const step of ["prepare", "start", "shutdown"] as const) {
  test(`recovers from a restart in the middle of ${step}`, async () => {
    await withNode(async (node) => {
      node.machine.script(step, taskId("t1"), new Promise<void>(() => undefined));
      await node.worker().assign(complete(makeTask("t1")));
      if (step === "shutdown") {
        await node.reach({ t1: "running" });
        await node.worker().assign(complete(makeTask("t1", { desired: TaskState.SHUTDOWN })));
      }
      await spinUntil(() => node.machine.callsOf(taskId("t1")).includes(step));
      await node.restart();
      await node.reach({ t1: step === "shutdown" ? "shutdown" : "running" });
    });
  });
}

test("a container without a journal entry is removed, and the manager's task fails as lost", async () => {
  await withNode(async (node) => {
    node.machine.make(taskId("t1"), "running");
    await node.restart();
    assert.equal(node.machine.containers.size, 0);
    await node.worker().assign(complete(makeTask("t1", { state: TaskState.RUNNING })));
    await node.reach({ t1: "failed" });
  });
});

test("leaving removes every task", async () => {
  await withNode(async (node) => {
    await node.worker().assign(complete(makeTask("t1"), makeTask("t2")));
    await node.reach({ t1: "running", t2: "running" });
    await node.worker().removeAll(AbortSignal.timeout(5_000));
    assert.equal(node.machine.containers.size, 0);
    await node.reach({});
  });
});

test("leaving waits for the longest grace period, and then returns the tasks that are stuck", async (t) => {
  await withNode(async (node) => {
    const slow = makeTask("t1");
    const container = { ...slow.spec.container, stopGraceMs: 3_600_000 };
    await node.worker().assign(complete({ ...slow, spec: { ...slow.spec, container } }, makeTask("t2")));
    await node.reach({ t1: "running", t2: "running" });
    node.machine.script("shutdown", slow.id, new Promise(() => undefined));
    const stuck = node.worker().removeAll(t.signal);
    await node.reach({ t1: "running" });
    await node.clock.advance(3_600_000);
    assert.equal(await Promise.race([stuck, Promise.resolve("waiting")]), "waiting");
    await node.clock.advance(120_000);
    assert.deepEqual(
      (await stuck).map(({ id }) => id),
      [slow.id],
    );
  });
});

test("rejects a stream for an unknown task", async () => {
  await withNode(async (node) => {
    await Promise.resolve();
    const open = { taskId: taskId("t1"), kind: undefined };
    const none = (async function* () {
      yield* await Promise.resolve([]);
    })();
    assert.throws(
      () => node.worker().stream(open, none, new AbortController().signal),
      (error) => isSwarmError(error, "NotFound"),
    );
  });
});

const NEVER = new AbortController().signal;

test("a host shutdown stops running and prepared tasks, and holds new ones until the next start", async () => {
  await withNode(async ({ machine, reach, restart, worker }) => {
    const updated = [makeTask("t1"), makeTask("t2", { desired: TaskState.READY })];
    await worker().assign({ complete: true, updated, removed: [] });
    await reach({ t1: "running", t2: "ready" });
    await worker().stopAll(NEVER);
    assert.deepEqual(
      worker()
        .tasks()
        .map(({ status }) => `${taskStateName(status.state)}: ${status.message}`),
      ["shutdown: node shutdown", "shutdown: node shutdown"],
    );
    await worker().assign({ complete: false, updated: [makeTask("t3")], removed: [] });
    await restart(() =>
      assert.deepEqual(
        machine.callsOf(taskId("t3")).filter((call) => call === "prepare"),
        [],
      ),
    );
    await reach({ t1: "shutdown", t2: "shutdown", t3: "running" });
  });
});

test("a task that exits with 0 after its daemon died in a host shutdown is not complete", async () => {
  await withNode(async ({ machine, reach, restart, worker }) => {
    await worker().assign({ complete: true, updated: [makeTask("t1")], removed: [] });
    await reach({ t1: "running" });
    machine.script("shutdown", taskId("t1"), new Promise<void>(() => undefined));
    void worker().stopAll(NEVER);
    await spinUntil(
      () => machine.callsOf(taskId("t1")).includes("shutdown"),
      () => machine.calls.join(),
    );
    await restart(() => machine.exit(taskId("t1"), { code: 0 }));
    await reach({ t1: "shutdown" });
    assert.equal(worker().tasks()[0]?.status.message, "node shutdown");
  });
});

test("a task that the leader stops during a host shutdown gets its grace period only once", async () => {
  await withNode(async ({ machine, reach, worker }) => {
    await worker().assign({ complete: true, updated: [makeTask("t1")], removed: [] });
    await reach({ t1: "running" });
    const grace = Promise.withResolvers<undefined>();
    machine.script("shutdown", taskId("t1"), grace.promise);
    const stopped = worker().stopAll(NEVER);
    const stops = (): number => machine.callsOf(taskId("t1")).filter((call) => call === "shutdown").length;
    await spinUntil(
      () => stops() === 1,
      () => machine.calls.join(),
    );
    await worker().assign({ complete: true, updated: [makeTask("t1", { desired: TaskState.SHUTDOWN })], removed: [] });
    grace.resolve(undefined);
    await stopped;
    assert.equal(stops(), 1);
  });
});
