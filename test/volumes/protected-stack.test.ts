// A deployer works on a protected stack through a manager that is not the leader, and its backups go through the trash.

import assert from "node:assert/strict";
import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { BIN_DIR } from "../../deploy/lab/process.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";

const lab = await openTestLab({ name: "protect", managers: 2, workers: 0 });
const context = JSON.parse(await lab.run(..."user create ci --role deployer --stack shop".split(" "))) as object;
const follower = (await lab.run("node", "inspect", "-f", "{{.ManagerStatus.Addr}}", "m2")).trim();
const env = { TSSWARM_CONTEXT_DATA: JSON.stringify({ ...context, endpoints: [`tcp://${follower}`] }) };
const [APP, REPOSITORY] = [`${lab.scratch}/shop`, `${lab.scratch}/repository`];
const NEEDS_NAME = /stack shop is protected, so .* needs its name: .*--confirm shop/;

async function shell(script: string, expected: number): Promise<string> {
  const words = ["env", "-u", "TSSWARM_HOST", "-u", "TSSWARM_CONTEXT", "-C", APP, "sh", "-c"];
  const { code, stderr, stdout } = await lab.on("m2", [...words, `PATH=${BIN_DIR}:$PATH; ${script}`], { env });
  assert.equal(code, expected, `${script}: ${stdout}${stderr}`);
  return code === 0 ? stdout : stdout + stderr;
}

const ci = (line: string): Promise<string> => shell(`tsswarm ${line}`, 0);
const needsName = async (line: string): Promise<void> => assert.match(await shell(`tsswarm ${line}`, 1), NEEDS_NAME);
/** Runs the command on a terminal. */
const typing = (answer: string, line: string): string => `echo ${answer} | script -qec "tsswarm ${line}" /dev/null`;

test("overwriting the data of a protected stack needs its name", async () => {
  const db = { image: "tsswarm/demo:1", stop_grace_period: "0s", volumes: ["data:/data", "./files:/files", "/cache"] };
  for (const dir of [`${APP}/files`, REPOSITORY]) mkdirSync(dir, { recursive: true });
  writeFileSync(`${APP}/files/a`, "1");
  const file = { "x-tsswarm": { protected: true }, services: { db }, volumes: { data: {} } };
  writeFileSync(`${APP}/compose.yml`, JSON.stringify(file));
  writeFileSync(`${lab.scratch}/passphrase`, "hush");
  await lab.run("volume", "destination", "add", "disk", REPOSITORY, "--passphrase-file", `${lab.scratch}/passphrase`);
  await ci("up");
  assert.match(await ci("stack ls"), /PROTECTED\nshop +1 +yes/);
  await ci("volume backup shop_data");
  await needsName("volume restore shop_data --overwrite --stop");
  await needsName("volume restore shop_data --at 0s");
  await needsName("up -V --yes");
  writeFileSync(`${APP}/files/a`, "2");
  await needsName("up --replace ./files --yes");
  await shell(typing("shop", "up --replace ./files --yes"), 0);
  // The spec still has that replacement.
  await ci("up");
});

test("a removed backup stays in its repository until an admin purges it", async () => {
  const id = (await ci("volume backups shop_data -q")).trim();
  const remove = `volume destination rm-backup --force disk ${id}`;
  await needsName(remove);
  await shell(typing("shop", remove), 0);
  await lab.run("volume", "destination", "prune");
  assert.equal(await ci("volume backups shop_data -q"), "");
  await ci(`trash restore ${(await ci("trash ls -q -f kind=backups")).trim()}`);
  await ci(`volume restore shop_data --backup ${id} --as shop_copy`);
  await lab.run(...remove.split(" "));
  assert.equal(readdirSync(`${REPOSITORY}/snapshots`).length, 1);
  await lab.run("trash", "purge", "--all", "--yes");
  assert.deepEqual(readdirSync(`${REPOSITORY}/snapshots`), []);
});

test("the protection outlasts the stack's removal", async () => {
  await needsName("down -v --yes");
  await needsName("stack rm --confirm bank shop");
  assert.match(await shell(typing("y", "stack unprotect shop"), 1), NEEDS_NAME);
  await ci("down --confirm shop");
  await needsName("volume rm --force shop_data");
  await ci("volume rm --confirm shop shop_data");
  await ci("stack unprotect --confirm shop shop");
  await ci("volume rm shop_copy");
  assert.match(await lab.run("audit"), /ci .*remove +protection shop/);
});
