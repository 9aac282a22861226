// Tests the capsules of finished tasks: lookup by id, name and service, ordering, and retention limits.

import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { CapsuleStore } from "../../../../agent/task/capsule-store.ts";
import { silentLogger } from "../../../../proto/base/log.ts";
import { Capsule, CapsulesOpen } from "../../../../proto/gen/streams.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";

function folder(t: TestContext): {
  readonly capsules: CapsuleStore;
  readonly clock: ManualClock;
  readonly dir: string;
} {
  const dir = mkdtempSync(join(tmpdir(), "tsswarm-capsules-"));
  t.after(() => rmSync(dir, { recursive: true, force: true }));
  const clock = new ManualClock();
  return { capsules: new CapsuleStore({ dir, clock, logger: silentLogger }), clock, dir };
}

function capsule(taskId: string, endedAtMs: number, change: Partial<Capsule> = {}): Capsule {
  const log = [{ atUs: 1, stderr: false, data: Buffer.from("bye"), partial: false }];
  const names = { taskName: `web.${taskId.slice(1)}`, serviceName: "web", serviceId: "s1" };
  return { ...Capsule.create(), taskId, endedAtMs, ...names, exitCode: 3, log, ...change };
}

async function read(capsules: CapsuleStore, wanted: Partial<CapsulesOpen> = {}): Promise<readonly Capsule[]> {
  const found: Capsule[] = [];
  for await (const each of capsules.read({ ...CapsulesOpen.create(), ...wanted })) found.push(each);
  return found;
}

test("lists the newest first, by id, name and service, with logs only on request", async (t) => {
  const { capsules, clock } = folder(t);
  const now = clock.now();
  await capsules.put(capsule("t1", now));
  await capsules.put(capsule("t2", now + 2));
  await capsules.put(capsule("t3", now + 1, { serviceName: "db", serviceId: "s2", taskName: "db.1" }));
  const ids = async (wanted: Partial<CapsulesOpen>): Promise<readonly string[]> =>
    (await read(capsules, wanted)).map(({ taskId }) => taskId);
  assert.deepEqual(await ids({}), ["t2", "t3", "t1"]);
  assert.deepEqual(await ids({ task: "web.1" }), ["t1"]);
  assert.deepEqual(await ids({ task: "t3" }), ["t3"]);
  assert.deepEqual(await ids({ service: "db" }), ["t3"]);
  assert.deepEqual(await ids({ service: "nosuch" }), []);
  assert.equal((await read(capsules, { task: "t1" }))[0]?.log.length, 0);
  assert.equal(
    Buffer.from((await read(capsules, { task: "t1", withLog: true }))[0]?.log[0]?.data ?? []).toString(),
    "bye",
  );
});

test("keeps one capsule per task, expires old ones, and skips a corrupt one", async (t) => {
  const { capsules, clock, dir } = folder(t);
  await capsules.put(capsule("t1", clock.now()));
  await capsules.put(capsule("t1", clock.now() + 5, { exitCode: 4 }));
  assert.deepEqual(
    (await read(capsules)).map(({ exitCode }) => exitCode),
    [4],
  );
  writeFileSync(join(dir, `${"9".repeat(15)}-t9`), Buffer.from([0xff, 0xff]));
  assert.equal((await read(capsules)).length, 1);
  rmSync(join(dir, `${"9".repeat(15)}-t9`));
  await clock.advance(8 * 86_400_000);
  await capsules.put(capsule("t2", clock.now()));
  assert.deepEqual(
    (await read(capsules)).map(({ taskId }) => taskId),
    ["t2"],
  );
});

test("keeps at most a thousand capsules, within the byte limit", async (t) => {
  const { capsules, clock, dir } = folder(t);
  const big = { log: [{ atUs: 1, stderr: false, data: Buffer.alloc(8_388_608), partial: false }] };
  for (let index = 0; index < 10; index += 1) await capsules.put(capsule(`t${index}`, clock.now() + index, big));
  assert.equal(readdirSync(dir).length, 7);
  for (let index = 0; index < 1_010; index += 1) await capsules.put(capsule(`u${index}`, clock.now() + 100 + index));
  assert.equal(readdirSync(dir).length, 1_000);
  assert.equal((await read(capsules))[0]?.taskId, "u1009");
});
