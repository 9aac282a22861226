// Moves, replicas and backups on real nodes, as the dashboard, the metrics and `node inspect` show them.

import assert from "node:assert/strict";
import { mkdir, rename } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { checkPage, launchBrowser, openPage, startDashboardOn } from "../cluster/dashboard/support/browser.ts";
import { row } from "../cluster/dashboard/support/tables.ts";
import { openViewer } from "../cluster/dashboard/support/viewer.ts";
import { DEMO } from "../cluster/support/network-probes.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { DOCUMENTED, valuesOf } from "../support/docs/metrics.ts";
import { untilPasses } from "../support/time/until-passes.ts";

const lab = await openTestLab({ name: "vmon", workers: 1, metrics: true });
const WRITER = [
  "--stop-grace-period",
  "1ms",
  DEMO,
  "sh",
  "-c",
  "head -c 9000000 /dev/urandom >/data/f; exec sleep 9999",
];
const SIZED = "volume-opt=size=128m,volume-opt=replicas=2,volume-opt=replica-interval=10s";

await lab.create("db", "--mount", `source=rows,target=/data,${SIZED}`, ...WRITER);
await lab.create("web", "--mount", "source=files,target=/data", ...WRITER);
const browser = await launchBrowser();
const page = await openPage(browser, (await startDashboardOn(lab, "m1")).link);
await Promise.all([lab.untilRunning("db", 1), lab.untilRunning("web", 1), page.goto("/volumes/rows")]);

test("a node lists its engines", async () => {
  assert.match(await lab.run("node", "inspect", "--pretty", "w1"), /Volume Engines:\s+btrfs, restic, rsync\n/);
});

test("an open page shows a replica and a move as they happen", async () => {
  await row(page, "Replicas", "Current").waitFor();
  await page.goto("/volumes/files");
  const home = await lab.run("volume", "ls", "--cluster", "-f", "name=files", "--format", "{{.Node}}");
  await lab.run("volume", "move", "--detach", "files", home.trim() === "m1" ? "w1" : "m1");
  await row(page, "Moves and restores", "Move from").getByText("Complete").waitFor();
});

test("an open page shows a backup that succeeds and one that fails", async () => {
  const dir = join(lab.scratch, "backups");
  await mkdir(dir);
  const add = ["volume", "destination", "add", "disk", dir, "--passphrase-file", "-"];
  const added = await lab.tsswarm("m1", add, { input: "a long enough passphrase\n" });
  assert.equal(added.code, 0, added.stderr);
  await lab.run("volume", "backup", "files");
  await row(page, "Backup destinations", "disk").getByText("Backed up").waitFor();
  await page.goto("/volumes/rows");
  await rename(dir, `${dir}-gone`);
  await lab.run("volume", "backup", "--detach", "rows");
  await row(page, "Backup destinations", "disk").getByText("Failed", { exact: true }).waitFor();
  await checkPage(page);
});

test("a viewer sees them too", async () => {
  const viewer = await openViewer(browser, lab);
  await viewer.goto("/volumes/files");
  await row(viewer, "Moves and restores", "Move from").getByText("Complete").waitFor();
  await viewer.goto("/volumes/rows");
  await row(viewer, "Replicas", "Current").waitFor();
  await row(viewer, "Backup destinations", "disk").getByText("Failed", { exact: true }).waitFor();
});

test("the leader exports the documented metrics", async () => {
  const text = (await lab.http("m1", `http://${lab.address("m1")}:9323/metrics`)) ?? "";
  // These need three managers, and automatic-failover.test.ts checks them.
  const ofFailover = ["tsswarm_volume_protected", "tsswarm_volume_failover_timestamp_seconds"];
  assert.deepEqual(
    new Set(text.match(/(?<=^# TYPE )tsswarm_(volume|backup)_\w+/gm)),
    new Set(DOCUMENTED.filter((name) => /^tsswarm_(volume|backup)_/.test(name) && !ofFailover.includes(name))),
  );
  assert.deepEqual(valuesOf(text, "tsswarm_volume_moves", "complete"), [1]);
  assert.deepEqual(valuesOf(text, "tsswarm_backup_failed", "rows"), [1]);
});

test("a full volume has an alert until space is freed", async () => {
  const full = (): Promise<string> => lab.run("alert", "ls", "-q", "--filter", "event=volume-full");
  const write = (script: string): Promise<string> =>
    lab.run("run", "--rm", "-v", "small:/data", DEMO, "sh", "-c", script);
  await lab.run("volume", "create", "-o", "size=128m", "small");
  assert.equal(await full(), "");
  await write("cat /dev/zero >/data/f; true");
  await untilPasses(async () => assert.equal((await full()).trim(), "volume-full/small"));
  await write("rm /data/f; sync");
  await untilPasses(async () => assert.equal(await full(), ""));
});
