// A new cluster's next steps, and the URL of its first routed service.

import assert from "node:assert/strict";
import { mkdir, writeFile } from "node:fs/promises";
import { test } from "node:test";
import { checkPage, launchBrowser, openPage, startDashboardOn } from "../cluster/dashboard/support/browser.ts";
import { untilTexts } from "../cluster/dashboard/support/tables.ts";
import { DEMO } from "../cluster/support/network-probes.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";

const lab = await openTestLab({ name: "dnew", workers: 0 });
const page = await openPage(await launchBrowser(), (await startDashboardOn(lab, "m1")).link);
const steps = page.getByRole("region", { name: "Next steps" });
const remaining = steps.locator("summary").filter({ hasNotText: "Done" });

test("each step is done once the cluster has it, and the list can be hidden", async () => {
  const all = ["Add a node", "Deploy an example", "Set up certificates", "Set up backups", "Set up alerts"];
  await untilTexts(remaining, all);
  await steps.getByText("Set up backups").click();
  await checkPage(page);
  await mkdir(`${lab.scratch}/backups`);
  const passphrase = `${lab.scratch}/passphrase`;
  await writeFile(passphrase, "a passphrase that is long enough");
  await lab.run("volume", "destination", "add", "--passphrase-file", passphrase, "offsite", `${lab.scratch}/backups`);
  await lab.create("plain", DEMO);
  await untilTexts(remaining, all.toSpliced(1, 1));
  await lab.run("volume", "backup", "--cluster-state", "--schedule", "@daily", "--keep-daily", "7");
  await lab.run(
    "swarm",
    "update",
    "--acme-email=ops@example.test",
    "--acme-agree-tos",
    "--acme-directory=https://127.0.0.1:1",
  );
  await lab.run("swarm", "update", "--webhook", "http://127.0.0.1:1");
  await untilTexts(remaining, ["Add a node"]);
  await steps.getByRole("button", { name: "Hide" }).click();
  await steps.waitFor({ state: "detached" });
});

test("a routed service is found by its host, and links to its URL", async () => {
  await lab.create("web", "--route", "host=shop.example.test,port=80,tls=internal", DEMO);
  await page.goto("/services?q=shop.example");
  await untilTexts(page.getByRole("table").getByRole("link"), ["web", "https://shop.example.test"]);
  await checkPage(page);
  await page.goto("/services/web");
  const link = page.getByRole("link", { name: "shop.example.test" });
  assert.equal(await link.getAttribute("href"), "https://shop.example.test");
  await checkPage(page);
});
