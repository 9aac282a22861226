// The lifecycle of standalone containers on the real kernel.

import assert from "node:assert/strict";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { after, test } from "node:test";
import { openCgroups } from "../../native/index.ts";
import { RestartRule_Condition as Condition } from "../../proto/gen/containers.ts";
import { HealthConfig, Mount, Mount_Type, Resources } from "../../proto/gen/specs.ts";
import { RestoreTestCommand } from "../../proto/gen/volume-jobs.ts";
import { testCommandRunner } from "../../agent/engine/test-command.ts";
import { systemClock } from "../../proto/base/clock.ts";
import type { LimitKind } from "../../proto/base/limit-kinds.ts";
import { WRITTEN } from "../support/storage-driver.ts";
import { spinUntil } from "../support/time/spin-until.ts";
import { NEVER, exec, execOf, logOf, openEngine } from "./support/engine.ts";
import { makeTestBed } from "./support/tiny-root.ts";

const bed = makeTestBed();
let missing: readonly LimitKind[] = [];
const { close, create, engine, run, volumes } = await openEngine(bed, "state", {
  isCgroupV2: true,
  missingLimits: () => missing,
});
const FORCE = { force: true, volumes: true };
const IDLE = "exec sleep 600";

after(async () => {
  await Promise.all(engine.list().map((container) => container.remove(FORCE)));
  close();
  await openCgroups().removeTree(bed.cgroupParent, NEVER);
  bed.remove();
  assert.deepEqual([...engine.imagesInUse()], []);
});

function actionsOf({ id }: { readonly id: string }): string {
  return engine.events
    .recent()
    .filter((event) => event.id === id)
    .map(({ action }) => action)
    .join(" ");
}

test("a client that attaches and waits before start misses nothing of an auto-removed container", async () => {
  const options = { openStdin: true, stdinOnce: true };
  const container = await create("echo $FROM; cat; echo bad >&2; exit 3", { autoRemove: true, options });
  const attached = await container.attach({ stdin: true }, NEVER);
  const written = attached.write(Buffer.from("in")).then(() => attached.endInput());
  const removed = container.wait("removed", NEVER);
  await Promise.all([container.start(), written]);
  assert.deepEqual(await Promise.all([text(attached.stdout), text(attached.stderr)]), ["image\nin", "bad\n"]);
  assert.deepEqual(await removed, { exitCode: 3, error: "" });
  assert.throws(() => engine.find(container.id), /No such container/);
  assert.equal(actionsOf(container), "create attach start die destroy");
  assert.equal(existsSync(container.view().dir), false);
});

test("files and log persist across runs, and the image stays in use", async () => {
  const container = await run("echo x >> /runs; wc -l < /runs");
  await container.wait("not-running", NEVER);
  assert.deepEqual(await Promise.all([container.start(), container.start()]), [true, false]);
  assert.deepEqual(await logOf(container), ["1", "2"]);
  assert.equal(await container.stop({}), false);
  assert.equal(container.view(), container.view());
  assert.equal(engine.imagesInUse().get("sha256:1"), engine.list().length);
});

test("a failed start reports the reason and releases attached clients", async () => {
  const container = await create("", { container: { args: ["nothing"] } });
  const { stdout } = await container.attach({ stdin: false }, NEVER);
  await assert.rejects(container.start(), { code: "InvalidArgument", message: /executable file not found/ });
  assert.equal(await text(stdout), "");
  assert.partialDeepStrictEqual(container.view().state, { status: "created", exitCode: 127 });
});

test("a name is unique, and is released by a failed create, a rename and a removal", async () => {
  const mounts = [
    Mount.create({ type: Mount_Type.VOLUME, target: "/v" }),
    Mount.create({ source: join(bed.base, "none"), target: "/b" }),
  ];
  await assert.rejects(create("", { name: "one", container: { mounts } }), /bind source path does not exist/);
  assert.deepEqual(volumes.list(), []);
  const [first] = await Promise.all([
    create("", { name: "/one" }),
    assert.rejects(create("", { name: "one" }), /already in use/),
  ]);
  await assert.rejects(first.rename("a b"), /Invalid container name/);
  await first.rename("two");
  const second = await create("", { name: "one" });
  await assert.rejects(second.rename("two"), /already in use/);
  await first.remove(FORCE);
  await second.rename("two");
  for (const ref of ["two", "/two", second.id.slice(0, 12)]) assert.equal(engine.find(ref), second);
});

test("a kill overrides a stop without timeout, and a paused container can be stopped", async () => {
  const container = await run(IDLE);
  await assert.rejects(container.remove({ force: false, volumes: false }), /container is running/);
  await Promise.all([container.stop({ graceMs: -1 }), container.kill(9)]);
  await assert.rejects(container.kill(9), /is not running/);
  await container.start();
  await container.pause();
  assert.throws(() => container.createExec(execOf("true")), /is paused/);
  await container.stop({ graceMs: 0 });
  assert.partialDeepStrictEqual(container.view().state, { status: "exited", exitCode: 137, pid: 0 });
});

test("a restart does not trigger auto-removal", async () => {
  const container = await run(IDLE, { autoRemove: true });
  assert.equal(await exec(container, "sh", "-c", "echo kept > /note; exit 4"), "4");
  await container.restart({ graceMs: 0 });
  assert.equal(await exec(container, "cat", "/note"), "0 kept");
  assert.match(await exec(container, "nothing"), /^127 exec failed: .*not found/);
});

test("on-failure gives up after its retries, and a stop ends the restarts of always", async () => {
  const failing = await run("echo ran; exit 1", { restart: { condition: Condition.ON_FAILURE, maxRetries: 2 } });
  const always = await run("true", { restart: { condition: Condition.ALWAYS, maxRetries: 0 } });
  await spinUntil(() => failing.view().state.status === "exited" && always.view().state.restarts > 1);
  assert.deepEqual(await logOf(failing), ["ran", "ran", "ran"]);
  assert.equal(await always.stop({}), true);
  assert.equal(always.view().state.status, "exited");
});

test("TERM counts as a stop only if the container has no other stop signal", async () => {
  const script = "trap 'exit 1' TERM; touch /ready; sleep 100 & wait";
  const restart = { condition: Condition.ALWAYS, maxRetries: 0 };
  const [plain, quits] = [
    await run(script, { restart }),
    await run(script, { restart, container: { stopSignal: "QUIT" } }),
  ];
  for (const container of [plain, quits]) {
    await exec(container, "sh", "-c", "until [ -e /ready ]; do sleep 0.02; done");
    await Promise.all([container.wait("next-exit", NEVER), container.kill(15)]);
  }
  await spinUntil(() => quits.view().state.restarts === 1);
  assert.equal(plain.view().state.status, "exited");
  await quits.remove(FORCE);
});

test("an unhealthy container runs on and recovers", async () => {
  const healthcheck = HealthConfig.create({
    test: ["CMD", "cat", "/well"] as readonly string[],
    intervalMs: 20,
    retries: 2,
  });
  const container = await run(IDLE, { container: { healthcheck } });
  await spinUntil(() => container.view().state.health?.status === "unhealthy");
  await exec(container, "touch", "/well");
  await spinUntil(() => container.view().state.health?.status === "healthy");
  assert.match(actionsOf(container), /health_status: unhealthy .* health_status: healthy/);
  await container.remove(FORCE);
});

test("an anonymous volume is removed with its last container, and only on request", async () => {
  const mounts = [{ target: "/own" }, { source: "named", target: "/named" }].map((each) =>
    Mount.create({ ...each, type: Mount_Type.VOLUME }),
  );
  const first = await run("echo data > /own/file", { container: { mounts } });
  await first.wait("not-running", NEVER);
  await volumes.reconcile(new Set(), NEVER);
  await assert.rejects(volumes.remove("named", NEVER), /in use/);
  const second = await create("cat /own/file; touch /own/file", { volumesFrom: [`${first.id}:ro`] });
  await first.remove(FORCE);
  await second.start();
  assert.deepEqual((await logOf(second)).toSorted(), ["data", "touch: /own/file: Read-only file system"]);
  await second.remove(FORCE);
  assert.deepEqual(
    volumes.list().map(({ name }) => name),
    ["named"],
  );
  await (await create("", { container: { mounts } })).remove({ force: false, volumes: false });
  assert.equal(volumes.list().length, 2);
});

test("removal waits until the container's files are released", async () => {
  const container = await run("echo here > /file");
  await container.wait("not-running", NEVER);
  const held = await container.hold(NEVER);
  const removing = container.remove(FORCE);
  await spinUntil(() => container.view().state.status === "removing");
  assert.equal(readFileSync(join(held.dir, WRITTEN, "file"), "utf8"), "here\n");
  await held.release();
  await removing;
  await assert.rejects(container.start(), /No such container/);
});

test("the next daemon removes build containers and keeps the files of a damaged record", async () => {
  const first = await openEngine(bed, "again");
  const [damaged, sound] = [await first.run("echo mine > /file"), await first.create("")];
  const built = await first.run(IDLE, { owner: "build" });
  await damaged.wait("not-running", NEVER);
  first.close();
  writeFileSync(join(damaged.view().dir, "container.pb"), "damage");
  const next = await openEngine(bed, "again");
  next.close();
  assert.deepEqual(
    next.engine.list().map((container) => container.view().name),
    [sound.view().name],
  );
  assert.equal(existsSync(built.view().dir), false);
  assert.equal(readFileSync(join(damaged.view().dir, WRITTEN, "file"), "utf8"), "mine\n");
});

test("a new limit that the kernel cannot enforce is rejected, and a container that has one still works", async (t) => {
  const limits = Resources.create({ memoryBytes: 2 ** 26 });
  const existing = await create(IDLE, { limits });
  await assert.rejects(create(IDLE, { limits, options: { oomKillDisable: true } }), /cannot be disabled on cgroup v2/);
  t.after(() => (missing = []));
  missing = ["swap"];
  await create(IDLE, { limits });
  await assert.rejects(create(IDLE, { limits: { ...limits, memorySwapBytes: 2 ** 26 } }), /add swapaccount=1/);
  missing = ["memory", "cpuset"];
  const rejection = /memory limit cannot be enforced.* cgroup_enable=memory/;
  await assert.rejects(create(IDLE, { limits }), rejection);
  await assert.rejects(create(IDLE, { options: { memoryReservationBytes: 2 ** 26 } }), rejection);
  await assert.rejects(create(IDLE, { options: { cpus: "0" } }), /cpuset limit cannot be enforced/);
  await assert.rejects(create(IDLE, { limits, owner: "build" }), rejection);
  await create(IDLE, { owner: "build" }).then((container) => container.remove(FORCE));
  // The managers let a service of 0.4.0 run here without its limit, so its backups can be tested here too.
  const images = { provide: () => Promise.resolve({ id: "sha256:1", config: {}, layers: [] }) };
  const command = RestoreTestCommand.create({ container: { command: ["sh", "-c", ":"] }, limits, timeoutMs: 60_000 });
  await testCommandRunner({ clock: systemClock, engine, images })(command, bed.base, NEVER);
  await existing.start();
  await existing.update((config) => ({ ...config, limits: { ...limits, pids: 50 } }));
  const raised = existing.update((config) => ({ ...config, limits: { ...limits, memoryBytes: 2 ** 27 } }));
  await assert.rejects(raised, rejection);
});
