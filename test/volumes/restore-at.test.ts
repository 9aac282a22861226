// `volume restore --at` on real nodes: its speed on a large volume, its undoing, and a snapshot left on another node.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { QUICK } from "../cluster/support/restore-fixture.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { sh } from "./support/sized.ts";

const lab = await openTestLab({ name: "restore-at", workers: 1, heartbeatPeriodMs: 1_000 });
const dataOn = (node: string, name = "data"): string =>
  `${labNodePaths(lab.lab.name, node).stateDir}/volumes/${name}/_data`;
const rowsOn = (node: string, name?: string): string => readFileSync(`${dataOn(node, name)}/rows`, "utf8").trim();
const listed = (): Promise<string> => lab.run("volume", "snapshots", "data", "--format", "{{.Kind}} {{.Node}}");

test("a volume returns to an earlier time in seconds, also after a move", async (t) => {
  // A new home takes its first snapshot at once, which spares the test a minute.
  await lab.run("volume", "create", "-o", "size=2G", "data");
  await eventually(async () => (await listed().catch(() => "")).includes("timed m1") || undefined);
  sh(`cd ${dataOn("m1")}; head -c 500M /dev/zero > large; echo good > rows`);
  await lab.kill("m1");
  await lab.start("m1");
  await eventually(async () => (await listed().catch(() => "")).split("timed").length > 2 || undefined);
  await lab.create("db", ...QUICK, "--mount", "source=data,target=/data,volume-opt=size=2G", "tsswarm/demo:1");
  const good = new Date().toISOString();
  sh(`echo bad > ${dataOn("m1")}/rows`);
  await assert.rejects(lab.run("volume", "restore", "data", "--at", "10m"), /the oldest is snapshot/);

  const startMs = performance.now();
  const output = await lab.run("volume", "restore", "data", "--at", good);
  const tookMs = performance.now() - startMs;
  t.diagnostic(`the restore and the service's start took ${Math.round(tookMs)} ms`);
  assert.match(output, /from snapshot [0-9a-f]{12} of 20/);
  assert.equal(rowsOn("m1"), "good");
  assert.ok(tookMs < 10_000, `${tookMs} ms`);
  assert.match(await listed(), /replaced m1/);

  const item = await lab.run("trash", "ls", "-q");
  await lab.run("volume", "move", "data", "w1");
  await lab.run("trash", "restore", item.trim(), "--as", "rescued");
  assert.equal(rowsOn("m1", "rescued"), "bad");
  sh(`echo worse > ${dataOn("w1")}/rows`);
  await lab.run("volume", "restore", "data", "--at", good);
  assert.equal(rowsOn("w1"), "good");
  await lab.run("volume", "restore", "data", "--at", good, "--as", "old", "--node", "m1");
  assert.equal(rowsOn("m1", "old"), "good");
  await assert.rejects(lab.run("volume", "restore", "data", "--at", good, "--as", "old"), /add --overwrite/);
});
