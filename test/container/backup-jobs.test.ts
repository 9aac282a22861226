// Backups with real containers and restic, in a copy of the repository that 0.3.0 wrote.

import assert from "node:assert/strict";
import { linkSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, after, test } from "node:test";
import { backupJobs } from "../../agent/volume/backup/jobs.ts";
import { survey } from "../../agent/volume/backup/losses.ts";
import { openCgroups } from "../../native/index.ts";
import { systemClock as clock } from "../../proto/base/clock.ts";
import { containerIdOf } from "../../proto/base/container-id.ts";
import { Mount, Mount_Type } from "../../proto/gen/specs.ts";
import { ActivateWork, BackupWork, RestoreWork } from "../../proto/gen/volume-jobs.ts";
import { PASSPHRASE, copyRepository } from "../releases/fixture.ts";
import { testJobRun } from "../volumes/support/jobs.ts";
import { createVolume, openVolumes, shell, temporaryDir } from "../volumes/support/plain-volumes.ts";
import { resticRig } from "../volumes/support/restic.ts";
import { NEVER, openEngine } from "./support/engine.ts";
import { makeTestBed } from "./support/tiny-root.ts";

const bed = makeTestBed();
const node = await openEngine(bed, "state");

after(async () => {
  node.close();
  await openCgroups().removeTree(bed.cgroupParent, NEVER);
  bed.remove();
});

async function open(t: TestContext, { volumes = node.volumes, containers = () => node.engine.list() } = {}) {
  const { location, repositories, restic } = resticRig(t);
  await copyRepository("c0a5cdb4", location.url);
  const repository = { ...location, password: PASSPHRASE };
  const jobs = await backupJobs({ volumes, containers, clock, restic: () => Promise.resolve(restic) });
  const list = async (volume: string) => (await repositories.list(repository, volume, t.signal)).backups;
  const backUp = (volume: string, { work = {}, progress = () => {} } = {}) => {
    const run = testJobRun({ volume, work: { $case: "backup", value: BackupWork.create(work) } }, { repository });
    return jobs.backup.run({ ...run, progress });
  };
  /** Restores the volume's newest backup, and returns its file "table". */
  const restored = async (name: string): Promise<string> => {
    const volume = `${name}copy`;
    const value = RestoreWork.create({ snapshotId: (await list(name))[0]?.id, stagedId: volume });
    await jobs.restore.run(testJobRun({ volume, work: { $case: "restore", value } }, { repository }));
    await volumes.copies.activate(volume, ActivateWork.create({ lineage: "l", epoch: 1, stagedId: volume }), t.signal);
    return readFileSync(join(volumes.dirOf(volume), "table"), "utf8");
  };
  return { backUp, list, restored };
}

async function runOn(t: TestContext, source: string) {
  const mounts = [Mount.create({ type: Mount_Type.VOLUME, source, target: "/v" })];
  const container = await node.create("exec sleep 600", { container: { mounts } });
  t.after(() => container.remove({ force: true, volumes: false }));
  await container.start();
  return container;
}

test("the backups of 0.3.0 are listed and restored", async (t) => {
  const { list, restored } = await open(t);
  assert.deepEqual([(await list("tables")).length, (await list("")).length], [2, 1]);
  assert.equal(await restored("tables"), "a row\n");
});

test("an idle volume that fills most of its disk is backed up, with warnings about what is lost", async (t) => {
  const volumes = await openVolumes(join(temporaryDir(t, "tmpfs"), "volumes"));
  shell("head -c 40M /dev/urandom >table; mkfifo pipe; ln pipe again", await createVolume(volumes, "data"));
  const { totalBytes, warnings } = await (await open(t, { volumes })).backUp("data");
  assert.equal(totalBytes, 40 * 2 ** 20);
  assert.match(String(warnings), /^hard links to .* pipes/);
});

test("a write from the host discards what was read in place, and a copy is backed up", async (t) => {
  const { backUp, list, restored } = await open(t);
  const table = join(await createVolume(node.volumes, "written"), "table");
  writeFileSync(table, "old");
  const writes = ["much newer"];
  await backUp("written", { progress: () => writes.splice(0).forEach((text) => writeFileSync(table, text)) });
  assert.equal((await list("written")).length, 1);
  assert.equal(await restored("written"), "much newer");
});

test("an idle volume with a hard link from outside can be restored", async (t) => {
  const { backUp, restored } = await open(t);
  const dir = await createVolume(node.volumes, "linked");
  writeFileSync(join(dir, "table"), "rows");
  linkSync(join(dir, "table"), join(dir, "../outside"));
  await backUp("linked");
  assert.equal(await restored("linked"), "rows");
});

test("a container ends a read in place, and starts only after it", async (t) => {
  await createVolume(node.volumes, "wanted");
  const order: string[] = [];
  const read = async (signal: AbortSignal) => {
    await assert.rejects(clock.sleep(60_000, signal));
    // Stands for restic's exit, and is long enough for a container that does not wait.
    await clock.sleep(1_000, t.signal);
    order.push("read");
    signal.throwIfAborted();
  };
  const reading = node.volumes.copies.whileIdle("wanted", read, t.signal);
  await runOn(t, "wanted");
  order.push("started");
  assert.deepEqual([await reading, order], [undefined, ["read", "started"]]);
  assert.equal(await node.volumes.copies.whileIdle("wanted", () => assert.fail("it is in use"), t.signal), undefined);
});

test("a backup has what its command wrote, and none is made if the command fails or hangs", async (t) => {
  const container = await runOn(t, "dumped");
  const running = container.running();
  const asTask = {
    view: () => ({ mounts: [] }),
    running: () => ({ id: containerIdOf("t1"), exec: running.exec.bind(running) }),
  };
  const { backUp, list, restored } = await open(t, { containers: () => [container, asTask] });
  const run = (script: string, { taskId = "t1", timeoutMs = 60_000 } = {}) =>
    backUp("dumped", { work: { preCommand: { taskId, timeoutMs, args: ["/bin/sh", "-c", script] } } });
  await assert.rejects(run("echo no such role >&2; exit 3"), /exited with code 3: no such role$/);
  await assert.rejects(run("sleep 600", { timeoutMs: 200 }), /pre-backup command failed: it /);
  await assert.rejects(run("true", { taskId: "t2" }), /its task has stopped/);
  assert.deepEqual(await list("dumped"), []);
  await run("echo dump >/v/table");
  assert.equal(await restored("dumped"), "dump\n");
});

test("the warnings depend on restic's version", async (t) => {
  const dir = temporaryDir(t);
  shell(`ln -s "$(printf 'caf\\351')" latin; ln -s café utf8; truncate -s 2G sparse`, dir);
  const named = async (minor: number) =>
    (await survey(dir, minor, t.signal)).warnings.map((text) => text.split('"')[1]).sort();
  assert.deepEqual([await named(14), await named(15), await named(16)], [["latin", "sparse"], ["latin"], []]);
});
