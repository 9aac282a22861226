// The trial container of a standby with a host port (agent/task/trial.ts). Wherever the trial is interrupted, nothing of it stays, and
// the task starts in a container that has its ports and networks. Containers and volumes are real; the network only records its calls.

import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { after, afterEach, test } from "node:test";
import type { ContainerNetwork } from "../../agent/container/deps.ts";
import { TaskManager } from "../../agent/task-manager.ts";
import { openCgroups } from "../../native/index.ts";
import { systemClock as clock } from "../../proto/base/clock.ts";
import { SwarmError } from "../../proto/base/errors.ts";
import { silentLogger as logger } from "../../proto/base/log.ts";
import { systemRandom as random } from "../../proto/base/random.ts";
import { containerIdOf } from "../../proto/base/container-id.ts";
import { PortConfig, PortConfig_PublishMode } from "../../proto/gen/specs.ts";
import { newId } from "../../proto/model/ids.ts";
import type { NormalizedTask } from "../../proto/model/objects.ts";
import { TaskState, taskStateName } from "../../proto/model/task/state.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { makeTask } from "../support/fixtures/tasks.ts";
import { openEngine } from "./support/engine.ts";
import { makeExecutor, noNetwork } from "./support/executor.ts";
import { bound } from "./support/harness.ts";
import { makeTestBed } from "./support/tiny-root.ts";

const bed = makeTestBed();
const image = { id: "sha256:1", config: { config: { Volumes: { "/data": {} } } }, layers: [bed.layer] };
const { close, engine, volumes } = await openEngine(bed, "state");
const PORT = PortConfig.create({ targetPort: 80, publishedPort: 8_080, publishMode: PortConfig_PublishMode.HOST });

const daemons: Daemon[] = [];

afterEach(async () => {
  for (const daemon of daemons.splice(0)) {
    daemon.stop();
    await daemon.ended;
  }
  await makeExecutor(bed, { image, volumes }).sweep(new Set(), bound());
});

after(async () => {
  close();
  await openCgroups().removeTree(bed.cgroupParent, bound());
  bed.remove();
});

function standby(): NormalizedTask {
  const task = makeTask("t", { desired: TaskState.READY });
  const container = { ...task.spec.container, command: ["/bin/sleep", "1000"], stopGraceMs: 0 };
  return { ...task, id: newId(random), replaces: "old", ports: [PORT], spec: { ...task.spec, container } };
}

/** One run of a daemon with one task. */
class Daemon {
  readonly manager: TaskManager;
  /** The containers that were connected to the network, each with its number of ports. */
  readonly connected: string[] = [];
  readonly ended: Promise<unknown>;
  readonly #stopping = new AbortController();

  /** `hooks` run when the trial container is complete ("attach"), and when its processes have ended ("detach"). */
  constructor(task: NormalizedTask, hooks: Partial<Record<"attach" | "detach", (daemon: Daemon) => void>> = {}) {
    const pending = new Map(Object.entries(hooks));
    const reach = (point: string): Promise<void> => {
      const hook = pending.get(point);
      pending.delete(point);
      return Promise.try(() => hook?.(this));
    };
    const connect = (call: string): ContainerNetwork["attach"] => {
      return (request) => {
        this.connected.push(`${call} ${request.network.ports.length}`);
        return reach(call);
      };
    };
    const network = {
      ...noNetwork,
      attach: connect("attach"),
      resume: connect("resume"),
      detach: () => reach("detach"),
    };
    const executor = makeExecutor(bed, { image, volumes, network, engine });
    this.manager = new TaskManager({ task, executor, clock, random, logger, onStatus: () => undefined });
    this.ended = this.manager.run(this.#stopping.signal).catch((error: unknown) => error);
    daemons.push(this);
  }

  stop(): void {
    this.#stopping.abort(new SwarmError("Cancelled", "the daemon stops"));
  }

  want(desiredState: TaskState): void {
    this.manager.update({ ...this.manager.task, desiredState });
  }

  async reaches(state: TaskState): Promise<void> {
    await eventually(() => this.manager.task.status.state >= state || undefined);
    const { status } = this.manager.task;
    assert.equal(taskStateName(status.state), taskStateName(state), status.error);
  }

  async removeTask(): Promise<void> {
    this.manager.remove();
    assert.equal(await this.ended, undefined);
    assertNothingLeft();
  }
}

function assertNothingLeft(): void {
  assert.deepEqual(openCgroups().children(bed.cgroupParent), []);
  assert.deepEqual(readdirSync(bed.runDir), []);
  assert.deepEqual(readdirSync(join(bed.base, "containers")), []);
  assert.deepEqual(volumes.list(), []);
}

/** Starts the task, checks it as a Docker client sees it, and removes it. */
async function assertStarts(daemon: Daemon): Promise<void> {
  daemon.want(TaskState.RUNNING);
  await daemon.reaches(TaskState.RUNNING);
  assert.deepEqual(daemon.manager.task.status.ports, [PORT]);
  const container = engine.find(containerIdOf(daemon.manager.task.id));
  const waiting = container.wait("not-running", bound());
  await container.kill(9);
  assert.equal((await waiting).exitCode, 137, "a wait lasts until the container ends");
  await daemon.removeTask();
}

test("after a trial, the task starts in a container that clients can wait for", async () => {
  const daemon = new Daemon(standby());
  await daemon.reaches(TaskState.READY);
  assertNothingLeft();
  await assertStarts(daemon);
  assert.deepEqual(daemon.connected, ["attach 0", "attach 1"]);
});

/** Each leaves a task whose daemon stopped during the trial. */
const INTERRUPTIONS: Readonly<Record<string, () => Promise<NormalizedTask>>> = {
  "while the trial container exists": () => interrupted({ attach: (daemon) => daemon.stop() }),
  "while the trial container is being removed": () =>
    interrupted({
      detach: (daemon) => {
        daemon.stop();
        throw new Error("a killed daemon gets no further");
      },
    }),
  "and the trial container is killed": async () => {
    const task = await interrupted({ attach: (daemon) => daemon.stop() });
    const id = containerIdOf(task.id);
    openCgroups().find(`${bed.cgroupParent}/${id}`)?.kill();
    await eventually(() => readdirSync(join(bed.base, "containers", id)).includes("exit.json") || undefined);
    return task;
  },
};

async function interrupted(hooks: ConstructorParameters<typeof Daemon>[1]): Promise<NormalizedTask> {
  const daemon = new Daemon(standby(), hooks);
  await daemon.ended;
  const { task } = daemon.manager;
  assert.equal(task.status.state, TaskState.PREPARING);
  assert.ok(readdirSync(join(bed.base, "containers")).includes(containerIdOf(task.id)));
  return task;
}

for (const [when, interrupt] of Object.entries(INTERRUPTIONS)) {
  test(`the daemon stops ${when}: the next one repeats the trial`, async () => {
    const daemon = new Daemon(await interrupt());
    await daemon.reaches(TaskState.READY);
    assertNothingLeft();
    await assertStarts(daemon);
    assert.deepEqual(daemon.connected, ["attach 0", "attach 1"]);
  });

  test(`the daemon stops ${when}: the next one starts a task that is due by then`, async () => {
    const daemon = new Daemon({ ...(await interrupt()), desiredState: TaskState.RUNNING });
    await assertStarts(daemon);
    assert.deepEqual(daemon.connected, ["attach 1"]);
  });

  test(`the daemon stops ${when}: the next one removes a task that is no longer wanted`, async () => {
    const daemon = new Daemon({ ...(await interrupt()), desiredState: TaskState.SHUTDOWN });
    await daemon.reaches(TaskState.SHUTDOWN);
    assert.deepEqual(openCgroups().children(bed.cgroupParent), []);
    await daemon.removeTask();
    assert.deepEqual(daemon.connected, []);
  });
}

test("a task that is stopped during its trial leaves nothing", async () => {
  const daemon = new Daemon(standby(), { attach: (each) => each.want(TaskState.SHUTDOWN) });
  await daemon.reaches(TaskState.SHUTDOWN);
  assert.deepEqual(openCgroups().children(bed.cgroupParent), []);
  await daemon.removeTask();
});

test("a trial whose removal fails once is repeated", async () => {
  const daemon = new Daemon(standby(), {
    detach: () => {
      throw new SwarmError("Unavailable", "the network is busy");
    },
  });
  await daemon.reaches(TaskState.READY);
  assertNothingLeft();
  await assertStarts(daemon);
});

test("a daemon that restarts after the trial starts the task", async () => {
  const first = new Daemon(standby());
  await first.reaches(TaskState.READY);
  first.stop();
  await first.ended;
  const daemon = new Daemon(first.manager.task);
  await assertStarts(daemon);
  assert.deepEqual(daemon.connected, ["attach 1"]);
});
