// A container's devices are removed even while something holds its network namespace, such as a connection whose peer
// stopped reading. The next container can use its addresses at once. Tested on every kind of network.

import assert from "node:assert/strict";
import { closeSync, mkdtempSync, openSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, afterEach, before, test } from "node:test";
import type { NetworkEntry } from "../../proto/gen/networks.ts";
import { sh } from "./support/mesh-lab.ts";
import { APP, DIRECT, OverlayLab, type OverlayTask } from "./support/overlay-lab.ts";
import { inOwnNetwork } from "./support/own-network.ts";

const PHYSICAL: NetworkEntry = {
  ...APP,
  id: "lan",
  name: "lan",
  driver: "macvlan",
  vni: 0,
  subnets: ["10.62.0.0/24"],
  options: { parent: "eth0" },
};
const BARE: NetworkEntry = { ...DIRECT, id: "bare", name: "bare", subnets: ["10.61.0.0/24"] };

let lab: OverlayLab;

/** Ends a task while its namespace is held, and passes the remaining devices to `whileHeld`. */
async function end(task: OverlayTask, whileHeld: (devices: string) => Promise<void>): Promise<void> {
  const held = openSync(`/proc/${task.peer.pid}/ns/net`, "r");
  try {
    await lab.endTask(task);
    await whileHeld(
      sh(`nsenter --net=/proc/${process.pid}/fd/${held} ip -o link show | grep -o 'eth[0-9][0-9]*' || :`),
    );
  } finally {
    closeSync(held);
  }
}

function tests(): void {
  const dir = mkdtempSync(join(tmpdir(), "tsswarm-left-"));

  before(async () => {
    lab = await OverlayLab.start(dir, APP, PHYSICAL, BARE);
  });

  afterEach(() => lab.clear());

  after(async () => {
    await lab.stop();
    rmSync(dir, { recursive: true, force: true });
  });

  const kinds: readonly (readonly [string, number, NetworkEntry])[] = [
    ["an overlay network", 0, APP],
    ["an overlay network without macvlan devices", 1, APP],
    ["a macvlan network", 0, PHYSICAL],
    ["a network without encapsulation", 0, BARE],
  ];
  for (const [kind, node, network] of kinds)
    test(`on ${kind}, a container's devices are removed with it, and its replacement gets its address`, async () => {
      const beside = await lab.addTask("web", node, network);
      const task = await lab.addTask("web", node, network);
      await lab.apply();
      assert.equal(await lab.ask(beside, task.v4), task.name);
      await end(task, async (devices) => {
        assert.equal(devices, "");
        const next = await lab.addSuccessor(task, network);
        await lab.apply();
        assert.equal(next.v4, task.v4);
        assert.equal(await lab.ask(beside, next.v4), next.name);
      });
    });

  test("devices are also removed if the container exited while the daemon was down", async () => {
    for (const network of [APP, PHYSICAL]) {
      const beside = await lab.addTask("web", 0, network);
      const task = await lab.addTask("web", 0, network);
      await lab.apply();
      const held = openSync(`/proc/${task.peer.pid}/ns/net`, "r");
      try {
        await lab.kill(0);
        lab.forget(task);
        await task.peer.stop();
        await lab.restart(0);
        await lab.attach(beside);
        const next = await lab.addSuccessor(task, network);
        await lab.apply();
        assert.equal(await lab.ask(beside, next.v4), next.name, network.name);
      } finally {
        closeSync(held);
      }
    }
  });
}

await inOwnNetwork({ url: import.meta.url, mounts: true }, tests);
