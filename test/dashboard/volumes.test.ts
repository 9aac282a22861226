// The pages and actions of volumes on real nodes, for each role.

import assert from "node:assert/strict";
import { test } from "node:test";
import { checkPage, launchBrowser, openPage, startDashboardOn } from "../cluster/dashboard/support/browser.ts";
import { row, untilTexts } from "../cluster/dashboard/support/tables.ts";
import { openUser, openViewer } from "../cluster/dashboard/support/viewer.ts";
import { DEMO } from "../cluster/support/network-probes.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { untilPasses } from "../support/time/until-passes.ts";
import { addDestination, button, finish, review } from "./support/database.ts";

const HOSTILE = "<img/src=x/onerror=alert(1)>";
const SIZED = "volume-opt=size=128m,volume-opt=replicas=2,volume-opt=replica-interval=10s";

const lab = await openTestLab({ name: "dvol", workers: 1, heartbeatPeriodMs: 2_000 });
async function run(line: string, node = "m1"): Promise<string> {
  const { code, stderr, stdout } = await lab.tsswarm(node, line.split(" "));
  assert.equal(code, 0, stderr);
  return stdout.trim();
}
const inVolume = (volume: string, command: string, node?: string): Promise<string> =>
  run(`run --rm -v ${volume}:/d ${DEMO} ${command}`, node);

await run("volume create --label com.docker.stack.namespace=shop shop_files");
await run("node update --availability pause w1");
await lab.create("db", "--stop-grace-period=1ms", `--mount=src=rows,dst=/d,${SIZED}`, DEMO);
const [browser] = await Promise.all([
  launchBrowser(),
  addDestination(lab),
  inVolume("shop_files", "touch /d/file"),
  ...["m1", "w1"].map((node) => inVolume("cache", `touch /d/${node}`, node)),
  lab.untilRunning("db", 1),
]);
await run("node update --availability active w1");
await run("exec db.1 touch /d/saved");
await Promise.all([run("volume backup rows"), run("volume backup shop_files")]);
const page = await openPage(browser, (await startDashboardOn(lab, "m1")).link);
const dialog = page.getByRole("dialog");
const restore = button(row(page, "Backups", "disk"), "Restore");

test("volumes that share only a name are backed up and restored one at a time", async () => {
  await page.goto("/volumes");
  await row(page, "Volumes", "Separate data on 2 nodes").getByRole("link", { name: "cache" }).click();
  await button(page, "Back up").click();
  await dialog.getByLabel("Node").selectOption("w1");
  assert.match(await review(page), /backup of cache on w1/);
  await checkPage(page);
  await finish(page, "Back up");
  await inVolume("cache", "rm /d/w1", "w1");
  await restore.click();
  await checkPage(page);
  assert.match(await review(page), /current data of cache on w1/);
  await dialog.getByLabel("Type cache").fill("cache");
  await finish(page, "Restore");
  for (const node of ["m1", "w1"]) assert.equal(await inVolume("cache", "ls /d", node), node);
});

test("a backup becomes a new volume, never an existing one, and hostile text stays text", async () => {
  await page.goto(`/volumes/${encodeURIComponent(HOSTILE)}`);
  await page.getByRole("alert").getByText(HOSTILE).waitFor();
  await page.goto(`/volumes?node=${encodeURIComponent(HOSTILE)}`);
  await page.getByText("Nothing matches").waitFor();
  await page.goto("/volumes/rows");
  await restore.click();
  await dialog.getByLabel("Restore to").selectOption("A new volume");
  for (const [name, error] of [
    [HOSTILE, HOSTILE],
    ["cache", "already exists"],
  ] as const) {
    await dialog.getByLabel("Name").fill(name);
    await review(page);
    await dialog.getByRole("alert").getByText(error).waitFor();
    await button(dialog, "Back").click();
  }
  await dialog.getByLabel("Name").fill("copy");
  assert.doesNotMatch(await review(page), /What is lost/);
  await finish(page, "Restore");
  assert.equal(
    await inVolume("copy", "ls /d", await run("volume ls --cluster -f name=copy -f status=local --format {{.Node}}")),
    "saved",
  );
  await checkPage(page);
});

test("a deployer brings back their removed volume, and sees no others, on which a viewer cannot act", async () => {
  await run("volume rm --local shop_files");
  const deployer = await openUser(browser, lab, ["dana", "--role", "deployer", "--stack", "shop"]);
  await deployer.goto("/volumes");
  await row(deployer, "Volumes", "shop_files").getByText("Backup only").waitFor();
  await checkPage(deployer);
  const links = deployer.getByRole("table").getByRole("link");
  await untilTexts(links, ["shop_files"]);
  await links.click();
  await button(deployer, "Restore").click();
  await review(deployer);
  await finish(deployer, "Restore");
  assert.equal(
    await inVolume("shop_files", "ls /d", await run("volume ls --cluster -f name=shop --format {{.Node}}")),
    "file",
  );
  await deployer.goto("/volumes/rows");
  await deployer.getByText("No node has this volume").waitFor();
  await deployer.close();
  const viewer = await openViewer(browser, lab);
  await viewer.goto("/volumes/rows");
  await viewer.getByText("You cannot list or restore these backups").waitFor();
  for (const name of ["Back up", "Move", "Fail over"]) assert.ok(await button(viewer, name).isDisabled(), name);
  await checkPage(viewer);
  await viewer.close();
});

test("a restore completes, and its service returns, after the page is closed", async () => {
  await run("exec db.1 touch /d/later");
  await page.goto("/volumes/rows");
  await restore.click();
  await review(page);
  await dialog.getByLabel("Type rows").fill("rows");
  await button(dialog, "Restore").click();
  await dialog.getByText("Accepted, in progress").waitFor();
  await page.goto("about:blank");
  await untilPasses(async () => assert.equal(await run("exec db.1 ls /d"), "saved"));
});

test("a volume moves with its task", async () => {
  await page.goto("/volumes/rows");
  await button(page, "Move").click();
  assert.match(await review(page), /volume rows: m1 → w1/);
  await checkPage(page);
  await finish(page, "Move");
  assert.equal(await run("volume ls --cluster -f status=home --format {{.Node}}"), "w1");
  assert.equal(await run("exec db.1 ls /d"), "saved");
});

test("a failover needs the old node to be off, and names the time of the last sync", async () => {
  await row(page, "Replicas", "m1").getByText("Current").waitFor();
  await lab.powerOff("w1");
  await row(page, "Copies", "w1").getByText("Node down").waitFor();
  await checkPage(page);
  await button(page, "Fail over").click();
  assert.match(await review(page), /make sure that w1 is off/);
  await button(dialog, "Back").click();
  await dialog.getByLabel("the old node is off").check();
  assert.match(await review(page), /Everything written to rows since its last sync, 20\d\d-/);
  await checkPage(page);
  await dialog.getByLabel("Type rows").fill("rows");
  await finish(page, "Fail over");
  assert.equal(await run("exec db.1 ls /d"), "saved");
});
