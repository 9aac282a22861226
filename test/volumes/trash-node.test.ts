// The trash on a real node: tasks' volumes, and a volume with a size.

import assert from "node:assert/strict";
import { globSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { LONGEST_KEPT, NEWEST_KEPT } from "../../agent/volume/trash/anonymous.ts";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { QUICK } from "../cluster/support/restore-fixture.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { sh } from "./support/sized.ts";

const lab = await openTestLab({ name: "ntrash", workers: 0 });
const IMAGE = "tsswarm/demo:1";
const VOLUMES = `${labNodePaths(lab.lab.name, "m1").stateDir}/volumes`;
const KEPT = NEWEST_KEPT + LONGEST_KEPT;
const STOPPED = KEPT + 1;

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

test("a crash loop leaves only a few, and every task that a command stopped leaves its own", async () => {
  const flags = [...QUICK, "--mount", "type=volume,target=/data", "--anonymous-volumes", "discard"];
  const writing = (text: string, then: string): string[] => [IMAGE, "sh", "-c", `echo ${text} > /data/file; ${then}`];
  const countOf = (text: string): number =>
    globSync(`${VOLUMES}/.trash/*/_data/file`).filter((path) => readFileSync(path, "utf8") === `${text}\n`).length;
  await lab.create("churn", ...flags, ...writing("stopped", "exec sleep 1000"));
  for (let round = 0; round < STOPPED; round += 1) {
    await run("service scale --detach churn=1");
    await lab.untilRunning("churn", 1);
    await run("service scale --detach churn=0");
    await eventually(() => countOf("stopped") > round || undefined);
  }
  const attempts = ["--restart-max-delay", "100ms"];
  await lab.create("crash", ...flags, ...attempts, ...writing("crashed", "exit 1"));
  await eventually(async () => (await trashed()).length >= STOPPED + KEPT || undefined);
  await lab.remove("churn", "crash");
  await eventually(async () => (await run("volume ls -q")) === "rescued\n" || undefined);
  await eventually(async () => (await trashed()).length <= STOPPED + KEPT || undefined);
  assert.equal(countOf("stopped"), STOPPED);
});

test("the data from before up --renew-anon-volumes can be restored", async () => {
  const file = `${lab.scratch}/compose.yml`;
  writeFileSync(
    file,
    JSON.stringify({ services: { db: { image: IMAGE, stop_grace_period: "0s", volumes: ["/data"] } } }),
  );
  await run(`up -p shop -f ${file}`);
  await lab.run("exec", "shop_db.1", "sh", "-c", "echo old > /data/file");
  await run(`up -p shop -f ${file} -V --yes`);
  const name = await eventually(async () => (await trashed()).find((each) => each.startsWith("shop_anon.")));
  await run(`trash restore ${name} --as shop_old`);
  assert.equal(read("shop_old"), "old\n");
});
