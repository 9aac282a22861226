// Kills the daemon while it sets up its node's mesh. The next daemon must complete the setup from any partial state.
// Runs in its own network namespace.

import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { systemClock } from "../../proto/base/clock.ts";
import { MeshLab } from "./support/mesh-lab.ts";
import { inOwnNetwork } from "./support/own-network.ts";
import { numberInEnv } from "../support/whole-number.ts";

const CLIENT = "192.168.77.10";
/** Each run tests every nth step, from a different offset. */
const STEPS_APART = 7;
const STEPS_MAX = 500;

function tests(): void {
  test("the daemon recovers from a crash at any step", async (t) => {
    const dir = mkdtempSync(join(tmpdir(), "tsswarm-crash-"));
    const lab = await MeshLab.start({ nodes: 2, dir });
    t.after(async () => {
      await lab.stop();
      rmSync(dir, { recursive: true, force: true });
    });
    lab.publish("web", "8080");
    const node = lab.node(2);
    const task = await lab.addTask("web", node);
    await lab.apply();
    const first = (numberInEnv("TSSWARM_TEST_SEED") ?? Math.floor(systemClock.now())) % STEPS_APART;
    let died = true;
    for (let dieAt = 1 + first; died; dieAt += STEPS_APART) {
      assert.ok(dieAt < STEPS_MAX, "a start has an end");
      await node.mesh.ask("stop", { remove: true });
      died = await lab
        .startMesh(node, dieAt)
        .then(() => lab.attach(task))
        .then(
          () => false,
          () => true,
        );
      if (died) {
        await lab.startMesh(node);
        await lab.attach(task);
      }
      await node.mesh.ask("live");
      assert.deepEqual(await lab.repair(node), [], `after ${dieAt} requests`);
      const said = await lab.client.call({ host: lab.node(1).address.v4, port: 8080 });
      assert.equal(said.split(" ").slice(0, 2).join(" "), `${task.name} ${CLIENT}`, `after ${dieAt} requests`);
    }
  });
}

await inOwnNetwork({ url: import.meta.url, mounts: true }, tests);
