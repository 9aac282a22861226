// Tests which task a sidecar joins and when it stops, with a fake runtime.

import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { setTimeout } from "node:timers/promises";
import type { Controller } from "../../../../agent/exec/executor.ts";
import { ContainerExecutor } from "../../../../agent/task/executor.ts";
import { containerIdOf } from "../../../../proto/base/container-id.ts";
import { preconditionError } from "../../../../proto/base/errors.ts";
import { because } from "../../../../proto/base/reason.ts";
import { NodeDescription } from "../../../../proto/gen/objects.ts";
import { Mount, Mount_Type } from "../../../../proto/gen/specs.ts";
import type { NormalizedTask } from "../../../../proto/model/objects.ts";
import { STACK_LABEL } from "../../../../proto/model/service/stack.ts";
import { FakeTaskHost } from "../../../support/agent/fake-runtime.ts";
import { makeTask } from "../../../support/fixtures/tasks.ts";
import { ManualClock, settled } from "../../../support/time/manual-clock.ts";

const live = new AbortController().signal;
const LOST = { reason: because("network-lost") };
const vpn = (generation: number): NormalizedTask => ({ ...makeTask(`v${generation}`), serviceName: "vpn", generation });
const plain = makeTask("s1");
const SIDECAR = { ...plain, spec: { ...plain.spec, networkOf: { service: "vpn", awaitsHealth: true } } };
const [SIDECAR_ID, VPN_ID] = [containerIdOf(SIDECAR.id), containerIdOf(vpn(1).id)];

class Node {
  readonly clock = new ManualClock();
  readonly host = new FakeTaskHost(this.clock);
  /** The IDs of the tasks that containers have joined. */
  readonly joined: string[] = [];
  readonly #dir: string;
  executor: ContainerExecutor;
  isOnHostNetwork = false;
  /** The container that must change its volume's files, and so needs to be alone on it. */
  refilling = "";

  static async open(t: TestContext): Promise<Node> {
    const dir = await mkdtemp(join(tmpdir(), "tsswarm-sidecars-"));
    t.after(() => rm(dir, { recursive: true, force: true }));
    return new Node(dir);
  }

  constructor(dir: string) {
    this.#dir = dir;
    this.executor = this.newExecutor();
  }

  newExecutor(): ContainerExecutor {
    const deps = this.host.deps(this.#dir);
    const onHost = { namespace: "host", addresses: [], ports: [], hasNames: false } as const;
    return new ContainerExecutor({
      ...deps,
      describe: () => Promise.resolve(NodeDescription.create()),
      volumes: {
        ...deps.volumes,
        hold: (request, signal) =>
          request.containerId === this.refilling && this.host.holding.size > 0
            ? Promise.reject(preconditionError("in use", because("volume-in-use")))
            : deps.volumes.hold(request, signal),
      },
      network: {
        ...deps.network,
        reserve: (...args) => (this.isOnHostNetwork ? Promise.resolve(onHost) : deps.network.reserve(...args)),
      },
      compose: (input) => {
        const taskId = input.request.joins?.network?.taskId;
        if (taskId !== undefined) this.joined.push(taskId);
        return deps.compose(input);
      },
    });
  }

  async start(task: NormalizedTask): Promise<Controller> {
    const controller = await this.executor.controller(task, live);
    await controller.prepare(live);
    await controller.start(live);
    return controller;
  }
}

test("a sidecar waits for a healthy task of its stack that is not on the host's network", async (t) => {
  const node = await Node.open(t);
  const started = node.start(SIDECAR);
  await node.start({ ...vpn(1), serviceLabels: { [STACK_LABEL]: "bank" } });
  node.isOnHostNetwork = true;
  await node.start(vpn(2));
  node.isOnHostNetwork = false;
  node.host.healthcheck = { Test: ["CMD", "true"], Interval: 1e9 };
  node.host.check = () => 0;
  const healthy = node.start(vpn(3));
  while (node.host.processes.get(containerIdOf(vpn(3).id))?.state !== "running") await setTimeout(5);
  await setTimeout(50);
  assert.equal(node.joined.length, 0);
  await node.clock.advance(5_000);
  await Promise.all([healthy, started]);
  assert.deepEqual(node.joined, [vpn(3).id]);
});

test("a target is signalled only after its sidecar has exited", async (t) => {
  const node = await Node.open(t);
  const target = await node.start(vpn(1));
  const lost = assert.rejects((await node.start(SIDECAR)).wait(live), LOST);
  node.host.process(SIDECAR_ID).dies = [];
  const stopped = target.shutdown(live);
  await settled();
  assert.deepEqual([node.host.process(SIDECAR_ID).signals, node.host.process(VPN_ID).signals], [[3], []]);
  node.host.exit(SIDECAR_ID, 0);
  await Promise.all([lost, stopped]);
});

test("a sidecar that crashes with its target has not failed", async (t) => {
  const node = await Node.open(t);
  const ended = (await node.start(vpn(1))).wait(live);
  const lost = assert.rejects((await node.start(SIDECAR)).wait(live), LOST);
  for (const id of [SIDECAR_ID, VPN_ID]) node.host.exit(id, 1);
  await Promise.all([lost, ended]);
});

test("a sidecar that is adopted before its target runs until the target has a successor", async (t) => {
  const node = await Node.open(t);
  for (const task of [vpn(1), SIDECAR]) await node.start(task);
  node.executor = node.newExecutor();
  await node.executor.sweep(new Set([vpn(1).id, SIDECAR.id]), live);
  const lost = assert.rejects((await node.executor.controller(SIDECAR, live)).wait(live), LOST);
  await node.executor.controller(vpn(1), live);
  await settled();
  assert.equal(node.host.process(SIDECAR_ID).state, "running");
  await node.start(vpn(2));
  await lost;
  assert.equal(node.host.process(SIDECAR_ID).state, "exited");
});

function onSharedVolume(id: string, follows: string[]): NormalizedTask {
  const task = makeTask(id);
  const mount = Mount.create({
    type: Mount_Type.VOLUME,
    source: "shop_anon.app.code.1",
    target: "/code",
    volumeLabels: { [STACK_LABEL]: "shop" },
    volumeNoCopy: follows.length > 0,
    volumeSingleCopy: true,
  });
  const { container, placement } = task.spec;
  const spec = { ...task.spec, container: { ...container, mounts: [mount] }, placement: { ...placement, follows } };
  return { ...task, spec };
}

test("a sidecar stops for its volume's new files, and its successor waits until the owner has them", async (t) => {
  const node = await Node.open(t);
  const [web, backup] = [onSharedVolume("w1", ["app"]), onSharedVolume("b1", ["web"])];
  const stopped = [];
  for (const task of [web, backup])
    stopped.push(assert.rejects((await node.start(task)).wait(live), { reason: because("volume-refilled") }));
  const slow = node.host.process(containerIdOf(backup.id));
  slow.dies = [];
  const [owner, next] = [onSharedVolume("a2", []), onSharedVolume("w2", ["app"])];
  node.refilling = containerIdOf(owner.id);
  const started = [node.start(owner)];
  await stopped[0];
  started.push(node.start(next));
  await setTimeout(50);
  assert.deepEqual([...node.host.holding], [containerIdOf(backup.id)]);
  node.host.exit(containerIdOf(backup.id), 0);
  await Promise.all([...stopped, ...started]);
  assert.deepEqual([...node.host.holding], [owner.id, next.id].map(containerIdOf));
});

test("a sidecar that exits during a daemon restart is still reported as stopped for its volume", async (t) => {
  const node = await Node.open(t);
  const [web, owner] = [onSharedVolume("w1", ["app"]), onSharedVolume("a2", [])];
  const daemon = new AbortController();
  const steps = [(await node.start(web)).wait(daemon.signal)];
  const process = node.host.process(containerIdOf(web.id));
  process.dies = [];
  node.refilling = containerIdOf(owner.id);
  steps.push((await node.executor.controller(owner, live)).prepare(daemon.signal));
  while (process.signals.length === 0) await setTimeout(5);
  daemon.abort();
  await Promise.allSettled(steps);
  node.executor = node.newExecutor();
  await node.executor.sweep(new Set([web.id, owner.id]), live);
  const adopted = await node.executor.controller(web, live);
  node.host.exit(containerIdOf(web.id), 0);
  await assert.rejects(adopted.wait(live), { reason: because("volume-refilled") });
});
