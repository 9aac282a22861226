// Tests that a node gives a deployer's task only the volumes of its stack.

import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { LocalVolumes } from "../../../../agent/index.ts";
import { systemClock } from "../../../../proto/base/clock.ts";
import { silentLogger } from "../../../../proto/base/log.ts";
import { systemRandom } from "../../../../proto/base/random.ts";
import { STACK_LABEL } from "../../../../proto/model/service/stack.ts";

async function open(t: TestContext) {
  const dir = await mkdtemp(join(tmpdir(), "tsswarm-volume-stack-"));
  t.after(() => rm(dir, { recursive: true, force: true }));
  const volumes = new LocalVolumes({ dir, clock: systemClock, random: systemRandom, logger: silentLogger });
  await volumes.open();
  const hold = (name: string, stack?: string): Promise<unknown> => {
    const use = { name, stack, driver: "", labels: {}, options: {}, target: "/data", image: undefined };
    return volumes.hold({ containerId: "c1", task: "web.1", uses: [use] }, t.signal);
  };
  return { dir, hold, volumes };
}

test("a new volume gets the stack's label, and an existing one must have it", async (t) => {
  const { dir, hold, volumes } = await open(t);
  await hold("a_b_data", "a_b");
  await hold("a_b_data", "a_b");
  assert.deepEqual(volumes.get("a_b_data").labels, { [STACK_LABEL]: "a_b" });
  await hold("a_b_data");
  await hold("a_unlabelled");
  const options = { type: "none", o: "bind", device: dir };
  await volumes.create({ name: "a_bound", driver: "", labels: { [STACK_LABEL]: "a" }, options }, t.signal);
  await assert.rejects(hold("a_bound", "a"), /has driver options/);
  for (const name of ["a_b_data", "a_unlabelled"])
    await assert.rejects(hold(name, "a"), new RegExp(`does not belong to stack a: .* grant volume=${name}`));
});

test("a denied task does not count as a user, interrupt a backup or block a removal", async (t) => {
  const { hold, volumes } = await open(t);
  await volumes.create({ name: "a_admin", driver: "", labels: {}, options: {} }, t.signal);
  let denied: Promise<void> | undefined;
  const backup = (signal: AbortSignal) => {
    denied = assert.rejects(hold("a_admin", "a"), { code: "PermissionDenied" });
    return Promise.resolve({ containers: volumes.get("a_admin").containers, isInterrupted: signal.aborted });
  };
  const seen = await volumes.copies.whileIdle("a_admin", backup, t.signal);
  await denied;
  assert.deepEqual(seen, { containers: 0, isInterrupted: false });
  await volumes.remove("a_admin", t.signal);
});

test("a task is denied a volume that another owner creates at the same time", async (t) => {
  const { hold, volumes } = await open(t);
  await Promise.all([
    volumes.create({ name: "a_admin", driver: "", labels: {}, options: {} }, t.signal),
    assert.rejects(hold("a_admin", "a"), { code: "PermissionDenied" }),
  ]);
});
