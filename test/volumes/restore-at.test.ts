// `volume restore --at` on real nodes: its speed on a large volume, its undoing, another node's snapshot, and a backup.

import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { QUICK } from "../cluster/support/restore-fixture.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { sh } from "./support/sized.ts";

const lab = await openTestLab({ name: "at", workers: 1, heartbeatPeriodMs: 1_000 });
const IMAGE = "tsswarm/demo:1";
const dataOn = (node: string, name = "data"): string =>
  `${labNodePaths(lab.lab.name, node).stateDir}/volumes/${name}/_data`;

/** A container waits until a restored volume is mounted, which a reader of its host path does not. */
async function rowsOn(node: string, name = "data"): Promise<string> {
  const { stderr, stdout } = await lab.tsswarm(node, ["run", "--rm", "-v", `${name}:/d`, IMAGE, "cat", "/d/rows"]);
  return (stdout + stderr).trim();
}

const listed = (): Promise<string> => lab.run("volume", "snapshots", "data", "--format", "{{.Kind}} {{.Node}}");

test("a volume returns to an earlier time in seconds, also after a move", async (t) => {
  // A new home takes its first snapshot at once, which spares the test a minute.
  await lab.run("volume", "create", "-o", "size=2G", "data");
  await eventually(async () => (await listed().catch(() => "")).includes("timed m1") || undefined);
  sh(`cd ${dataOn("m1")}; head -c 200M /dev/zero > large; echo good > rows`);
  await lab.kill("m1");
  await lab.start("m1");
  await eventually(async () => (await listed().catch(() => "")).split("timed").length > 2 || undefined);
  await lab.create("db", ...QUICK, "--mount", "source=data,target=/data,volume-opt=size=2G", IMAGE);
  const good = new Date().toISOString();
  sh(`echo bad > ${dataOn("m1")}/rows`);
  await assert.rejects(lab.run("volume", "restore", "data", "--at", "10m"), /the oldest is snapshot/);

  const startMs = performance.now();
  const output = await lab.run("volume", "restore", "data", "--at", good);
  const tookMs = performance.now() - startMs;
  t.diagnostic(`the restore and the service's start took ${Math.round(tookMs)} ms`);
  assert.match(output, /from snapshot [0-9a-f]{12} of 20/);
  assert.equal(await rowsOn("m1"), "good");
  assert.ok(tookMs < 5_000, `${tookMs} ms`);
  assert.match(await listed(), /replaced m1/);

  const item = await lab.run("trash", "ls", "-q");
  await lab.run("volume", "move", "data", "w1");
  await lab.run("trash", "restore", item.trim(), "--as", "rescued");
  assert.equal(await rowsOn("m1", "rescued"), "bad");
  sh(`echo worse > ${dataOn("w1")}/rows`);
  await lab.run("volume", "restore", "data", "--at", good);
  assert.equal(await rowsOn("w1"), "good");
  await lab.run("volume", "restore", "data", "--at", good, "--as", "old", "--node", "m1");
  assert.equal(await rowsOn("m1", "old"), "good");
  await assert.rejects(lab.run("volume", "restore", "data", "--at", good, "--as", "old"), /add --overwrite/);
});

test("a backup that is nearer than any snapshot is restored, and the snapshots stay", async () => {
  const disk = `${lab.scratch}/disk`;
  mkdirSync(disk);
  const add = ["volume", "destination", "add", "disk", disk, "--passphrase-file", "-"];
  assert.equal((await lab.tsswarm("m1", add, { input: "a long enough passphrase\n" })).code, 0);
  sh(`cd ${dataOn("w1")}; rm large; echo saved > rows`);
  await lab.run("volume", "backup", "data");
  const savedAt = await lab.run("volume", "backups", "data", "--format", "{{.CreatedAt}}");
  sh(`echo lost > ${dataOn("w1")}/rows`);
  const before = (await lab.run("volume", "snapshots", "data", "-q")).trim().split("\n");
  const at = new Date(Date.parse(savedAt.trim()) + 1_000).toISOString();
  assert.match(await lab.run("volume", "restore", "data", "--at", at), /from backup/);
  assert.equal(await rowsOn("w1"), "saved");
  const after = await lab.run("volume", "snapshots", "data", "-q");
  assert.ok(before.length > 2 && before.every((id) => after.includes(id)), after);
});
