// Risks, automatic actions, a node's predicted failure and an upgrade, in the dashboard.

import assert from "node:assert/strict";
import { test } from "node:test";
import { checkPage, launchBrowser, openPage, startDashboardOn } from "../cluster/dashboard/support/browser.ts";
import { untilTexts } from "../cluster/dashboard/support/tables.ts";
import { openHostLab } from "../maintenance/support/host-lab.ts";
import { buildArchive } from "../maintenance/support/packages.ts";

const { lab } = await openHostLab({ name: "dready", workers: 0 });
const page = await openPage(await launchBrowser(), (await startDashboardOn(lab, "m1")).link);

test("the page follows the settings, and lists the doctor's risks", async () => {
  await page.getByRole("link", { name: "Readiness" }).click();
  const states = page.getByRole("table", { name: "Settings" }).locator(".badge");
  await untilTexts(states, ["Off", "Off", "Off", "Off"]);
  await lab.run("swarm", "update", "--cluster-check", "--reboot-window", "Sun 03:00-05:00");
  await lab.run("swarm", "update", "--managers=3", "--manager-constraint-add=node.labels.trusted==true");
  await lab.run("doctor", "--cluster", "--accept", "no-webhook");
  await page.getByRole("button", { name: "Check the cluster" }).click();
  await untilTexts(page.getByRole("row", { name: "no-webhook" }).locator(".badge"), ["Accepted"]);
  await untilTexts(states, ["On", "Off", "Waiting", "On"]);
});

test("a failed upgrade shows its installer's output as text, and appears in the timeline", async () => {
  const [previous, broken] = [
    await buildArchive(lab.lab, { revision: 1 }),
    await buildArchive(lab.lab, { revision: 2, patch: "echo '<img src=x>'; exit 1" }),
  ];
  await lab.run("system", "upgrade", "--detach", "--no-backup", "--force", "--previous", previous, broken);
  const card = page.getByRole("region", { name: "Latest upgrade or reboot" });
  await untilTexts(card.locator(".badge"), ["Rolled back"]);
  assert.match(await card.innerText(), /was rolled back: node m1: .*<img src=x>/s);
  await checkPage(page);
  await page.getByRole("link", { name: "Timeline" }).click();
  await page.getByText("Cluster upgrade rolled back on m1").getByRole("link", { name: "m1" }).click();
});

test("a node's page predicts its failure", async () => {
  const card = page.getByRole("region", { name: "What if this node fails?" });
  await card.getByRole("button", { name: "Predict" }).click();
  await card.getByText(/Lost quorum/).waitFor();
  await checkPage(page);
});
