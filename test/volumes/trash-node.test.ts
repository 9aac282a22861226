// The trash on a real node: tasks' volumes, a volume with a size, and a disk that fills.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync, readdirSync, rmSync, statfsSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { QUICK } from "../cluster/support/restore-fixture.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { sh } from "./support/sized.ts";

const lab = await openTestLab({ name: "ntrash", workers: 0 });
const IMAGE = "tsswarm/demo:1";
const VOLUMES = `${labNodePaths(lab.lab.name, "m1").stateDir}/volumes`;

const run = (line: string): Promise<string> => lab.run(...line.split(" "));
const trashed = async (): Promise<readonly string[]> =>
  (await run("trash ls --format {{.Name}}")).split("\n").filter(Boolean).sort();
const read = (name: string): string => readFileSync(`${VOLUMES}/${name}/_data/file`, "utf8");

async function fill(name: string, content: string | Buffer, ...options: string[]): Promise<void> {
  await lab.run("volume", "create", ...options, name);
  writeFileSync(`${VOLUMES}/${name}/_data/file`, content);
}

test("a removed volume is listed at once, and is restored with its size", async () => {
  await fill("plain", "one");
  await fill("sized", "two", "-o", "size=128M");
  await run("volume rm plain");
  await run("volume rm --cluster sized");
  assert.deepEqual(await trashed(), ["plain", "sized"]);
  assert.match(await run("system df"), /^Trash +2 +0 +134\.\dMB/m);
  await eventually(() => !sh("losetup --list").includes(VOLUMES) || undefined);
  await lab.kill("m1");
  await lab.start("m1");
  await run("trash restore sized");
  await run("trash restore plain --as other");
  assert.deepEqual([read("sized"), read("other"), await trashed()], ["two", "one", []]);
  assert.equal(await run("volume inspect -f {{.Options.size}} sized"), "128M\n");
  assert.match(await run("volume prune -af"), /Total reclaimed space: 0B/);
  await run("trash purge --all --yes");
  await eventually(() => readdirSync(`${VOLUMES}/.trash`).length === 0 || undefined);
});

test("only the anonymous volumes that tasks wrote to are kept", async () => {
  const mount = ["--mount", "type=volume,target=/bin", "--anonymous-volumes", "discard"];
  await lab.create("reader", ...QUICK, ...mount, IMAGE, "sleep", "1000");
  await lab.create("writer", ...QUICK, ...mount, IMAGE, "sh", "-c", "echo mine > /bin/file; exec sleep 1000");
  for (const name of ["reader", "writer"]) await lab.untilRunning(name, 1);
  await run(`run --rm -v /data ${IMAGE} touch /data/file`);
  await lab.remove("reader", "writer");
  await eventually(async () => ((await run("volume ls -q")) === "" && (await trashed()).length > 0 ? true : undefined));
  const [name = "", ...others] = await trashed();
  assert.deepEqual(others, []);
  await run(`trash restore ${name} --as rescued`);
  assert.equal(read("rescued"), "mine\n");
});

test("as the disk fills, new volumes are rejected first, and then only the oldest entry goes", async () => {
  await lab.stop("m1");
  rmSync(VOLUMES, { recursive: true });
  mkdirSync(VOLUMES);
  execFileSync("mount", ["-t", "tmpfs", "-o", "size=100m", "tmpfs", VOLUMES]);
  const fillTo = (percent: number): void => {
    const { bfree, blocks, bsize } = statfsSync(VOLUMES);
    const bytes = Math.ceil((blocks * percent) / 100 - (blocks - bfree)) * bsize;
    writeFileSync(`${VOLUMES}/.filler${percent}`, Buffer.alloc(bytes));
  };
  try {
    await lab.start("m1");
    for (const name of ["first", "second"]) {
      await fill(name, Buffer.alloc(5_000_000));
      await run(`volume rm ${name}`);
    }
    fillTo(92);
    for (const words of [["new"], ["-o", "size=128M", "new"]])
      assert.match((await lab.tsswarm("m1", ["volume", "create", ...words])).stderr, /tsswarm trash purge/);
    await lab.until((view) => view.nodes().find(({ description }) => description.diskNearlyFull));
    assert.deepEqual(await trashed(), ["first", "second"]);
    fillTo(96);
    await eventually(() => readdirSync(`${VOLUMES}/.trash`).length < 2 || undefined);
    await run("trash restore second");
    assert.equal(read("second").length, 5_000_000);
  } finally {
    await lab.powerOff("m1");
    execFileSync("umount", ["--lazy", VOLUMES]);
  }
});
