// Tasks fill a node whose state directory is a small ext4. The trash makes room for an admin's, but not for a deployer's.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync, readdirSync, renameSync, statfsSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { BIN_DIR } from "../../deploy/lab/process.ts";
import { QUICK } from "../cluster/support/restore-fixture.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";

const lab = await openTestLab({ name: "pressure", workers: 0 });
const IMAGE = "tsswarm/demo:1";
const { stateDir } = labNodePaths(lab.lab.name, "m1");
/** Each is about 5% of the disk, so one purge is enough. */
const VOLUME_BYTES = 20_000_000;
/** Longer than the notice and the interval of the node's reports together. */
const PURGE_DUE_MS = 12_000;
const WRITER = "while head -c 1024 /dev/zero >> /data/log && sync /data/log; do sleep 0.2; done";

const run = (line: string): Promise<string> => lab.run(...line.split(" "));
const lines = async (line: string): Promise<string[]> => (await run(line)).split("\n").filter(Boolean).sort();
const trashed = (): Promise<string[]> => lines("trash ls --format {{.Name}}");
const fileOf = (volume: string, file = "rows"): string => `${stateDir}/volumes/${volume}/_data/${file}`;
const untilAlert = (pattern: RegExp): Promise<unknown> =>
  eventually(async () => pattern.test(await run("alert ls --format json")) || undefined);

/** A command for a task, which fills its writable layer until the disk is this full. */
function filling(percent: number): string[] {
  const { bavail, bfree, blocks, bsize } = statfsSync(stateDir);
  const used = blocks - bfree;
  const bytes = Math.ceil(((used + bavail) * percent) / 100 - used) * bsize;
  return ["sh", "-c", `head -c ${bytes} /dev/zero >> /filler && sync /filler`];
}

async function moveStateToSmallDisk(): Promise<void> {
  const disk = `${lab.scratch}/disk`;
  await lab.stop("m1");
  execFileSync("mkfs.ext4", ["-q", "-m0", "-b4096", disk, "450M"]);
  renameSync(stateDir, `${stateDir}.before`);
  mkdirSync(stateDir);
  execFileSync("mount", ["-o", "loop", disk, stateDir]);
  // The zeros in the manager's log are preallocated space.
  execFileSync("cp", ["-a", "--sparse=never", `${stateDir}.before/.`, stateDir]);
}

async function adminFills(): Promise<void> {
  await lab.create("hog", ...QUICK, IMAGE, "sleep", "1000");
  await lab.untilRunning("hog", 1);
  await lab.run("exec", "hog.1", ...filling(92));
  await untilAlert(/first, second, third will go early/);
  for (const options of [[], ["-o", "size=128M"]]) {
    const { code, stderr } = await lab.tsswarm("m1", ["volume", "create", ...options, "new"]);
    assert.equal(code, 1);
    assert.match(stderr, /the disk is over 90% full.*tsswarm trash purge/);
  }
  assert.deepEqual(await trashed(), ["first", "second", "third"]);

  await lab.run("exec", "hog.1", ...filling(96));
  await untilAlert(/it has purged first early/);
  await eventually(() => readdirSync(`${stateDir}/volumes/.trash`).length === 2 || undefined);
  await sleep(PURGE_DUE_MS);
  assert.deepEqual(await trashed(), ["second", "third"]);
  assert.match(await run("audit"), /purge +trash first .*early/);
  await lab.run("exec", "hog.1", "rm", "/filler");
}

async function deployerFills(context: string): Promise<void> {
  const ci = async (...words: string[]): Promise<void> => {
    const command = ["env", "-u", "TSSWARM_HOST", "-u", "TSSWARM_CONTEXT", `${BIN_DIR}/tsswarm`, ...words];
    const { code, stderr } = await lab.on("m1", command, { env: { TSSWARM_CONTEXT_DATA: context } });
    assert.equal(code, 0, stderr);
  };
  await run(`volume destination add far ${lab.scratch}/repository --passphrase-file ${lab.scratch}/passphrase`);
  await run("trash restore third");
  await run("volume backup third");
  writeFileSync(fileOf("third", "later"), "after the backup");
  await run("volume rm third");

  const service = ["--name", "shop_hog", "--label", "com.docker.stack.namespace=shop", ...QUICK];
  await ci("service", "create", ...service, IMAGE, "sleep", "1000");
  await ci("exec", "shop_hog.1", ...filling(97));
  await untilAlert(/none may go early from a disk that deployers have used/);
  // Revoking the credential leaves the disk as full as it was.
  await run("user rm ci");
  await sleep(PURGE_DUE_MS);
  assert.deepEqual(await trashed(), ["second", "third"]);
  await run("trash restore third");
  assert.equal(readFileSync(fileOf("third", "later"), "utf8"), "after the backup");
}

test("the trash of a disk that fills", async (t) => {
  mkdirSync(`${lab.scratch}/repository`);
  writeFileSync(`${lab.scratch}/passphrase`, "hush");
  await moveStateToSmallDisk();
  try {
    await lab.start("m1");
    const context = await run("user create ci --role deployer --stack shop");
    for (const name of ["first", "second", "third"]) {
      await run(`volume create ${name}`);
      writeFileSync(fileOf(name), Buffer.alloc(VOLUME_BYTES));
      await run(`volume rm ${name}`);
    }
    await lab.create("db", ...QUICK, "--mount", "source=live,target=/data", IMAGE, "sh", "-c", WRITER);
    await lab.untilRunning("db", 1);
    const tasks = await lines("service ps -q db");

    await t.test("an admin's tasks get an alert, then no new volumes, and then the oldest one's space", adminFills);
    await t.test("a deployer's tasks purge no write that only the trash has", () => deployerFills(context));
    await t.test("a service writes throughout", async () => {
      const { length } = readFileSync(fileOf("live", "log"));
      await eventually(() => readFileSync(fileOf("live", "log")).length > length || undefined);
      assert.deepEqual(await lines("service ps -q db"), tasks);
    });
  } finally {
    await lab.powerOff("m1");
    execFileSync("umount", ["--lazy", stateDir]);
  }
});
