// The overview, the node pages and the usage charts in a browser, while services change and a worker fails.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Locator } from "playwright-core";
import { DEMO } from "../support/network-probes.ts";
import { openTestLab } from "../support/test-lab.ts";
import { eventually } from "../support/timeouts.ts";
import { checkPage, launchBrowser, openPage, startDashboardOn } from "./support/browser.ts";

const MARKUP = "<img src=x onerror=alert(1)>";

const lab = await openTestLab({ name: "dover", workers: 1, heartbeatPeriodMs: 1_000 });
const { link } = await startDashboardOn(lab, "m1");
const page = await openPage(await launchBrowser(), link);

const region = (name: string): Locator => page.getByRole("region", { name, exact: true });
const card = (name: string): Locator => page.getByRole("article", { name, exact: true });
const tiles = (node: string): Locator => card(node).getByRole("link", { name: /^web\.\d: Running$/ });
const chart = (name: RegExp): Locator => page.getByRole("img", { name });

async function untilCount(locator: Locator, count: number): Promise<void> {
  if (count > 0) await locator.nth(count - 1).waitFor();
  await locator.nth(count).waitFor({ state: "detached" });
}

let healthyAt = "";

test("a new cluster shows its quorum, its usage and how to start", async () => {
  await page.getByText("No services yet").waitFor();
  await page.getByText("Nothing needs attention").waitFor();
  await region("Summary")
    .getByRole("link", { name: /leader m1.*1 of 1 manager.*No manager may fail/ })
    .waitFor();
  await card("w1").getByRole("meter", { name: "Memory" }).waitFor();
  await checkPage(page);
});

test("tiles follow a scale without a reload, and link to their tasks", async () => {
  await lab.create("web", "--replicas", "4", "--reserve-memory", "64M", DEMO);
  await untilCount(tiles("w1"), 2);
  await untilCount(tiles("m1"), 2);
  await lab.run("service", "scale", "-d", "web=2");
  await untilCount(tiles("w1"), 1);
  await untilCount(tiles("m1"), 1);
  await region("Summary")
    .getByRole("link", { name: /Tasks 2 running/ })
    .waitFor();
  const paths = [await tiles("m1").getAttribute("href"), await tiles("w1").getAttribute("href")];
  const running = await lab.untilRunning("web", 2);
  assert.deepEqual(new Set(paths), new Set(running.map(({ id }) => `/tasks/${id}`)));
});

test("a service that cannot be scheduled needs attention until it is removed", async () => {
  await lab.create("huge", "--reserve-memory", "100T", DEMO);
  const item = region("Needs attention").getByRole("link", {
    name: /Cannot be scheduled huge.*insufficient resources/,
  });
  assert.equal(await item.getAttribute("href"), "/services/huge");
  await region("Waiting for a node").getByRole("link", { name: "huge.1: Pending" }).waitFor();
  await checkPage(page);
  await lab.remove("huge");
  await page.getByText("Nothing needs attention").waitFor();
  healthyAt = new Date().toISOString();
});

test("nodes are found by role and label, and a node's page shows what it holds", async () => {
  await lab.run("node", "update", "--label-add", `note=${MARKUP}`, "w1");
  assert.equal((await lab.tsswarm("w1", ["volume", "create", "uploads"])).code, 0);
  const names = page.getByRole("table", { name: "Nodes" }).getByRole("link");
  await page.goto("/nodes?role=manager");
  await page.getByRole("cell", { name: "Manager, leader" }).waitFor();
  assert.deepEqual(await names.allTextContents(), ["m1"]);
  await page.getByRole("combobox", { name: "Role" }).selectOption("");
  await untilCount(names, 2);
  await checkPage(page);
  await page.getByRole("searchbox").fill("note=");
  await untilCount(names, 1);
  await names.click();
  await region("Details").getByText(`note=${MARKUP}`).waitFor();
  await region("Details").getByText(lab.address("w1"), { exact: true }).first().waitFor();
  await region("Capacity")
    .getByText(/^64 MiB of /)
    .waitFor();
  await region("Tasks")
    .getByRole("row", { name: /web\.\d.*Running/ })
    .waitFor();
  await region("Volumes").getByRole("link", { name: "uploads" }).waitFor();
  await chart(/^Memory chart\. Used: latest [1-9].* Limit: latest [1-9]/)
    .locator("canvas")
    .waitFor();
  await checkPage(page);
  await page.getByRole("button", { name: "24h" }).click();
  assert.equal(new URL(page.url()).searchParams.get("range"), "24h");
  await page.goto("/nodes/absent");
  await page.getByText("node absent not found").waitFor();
});

test("a service's charts mark a new deploy, and follow the theme", async () => {
  await page.goto("/services/web/charts");
  const disk = chart(/^Disk I\/O chart/);
  await disk.locator("canvas").waitFor();
  const deploys = page.getByRole("table", { name: "Deploys" }).getByRole("row", { name: /#\d/ });
  await deploys.first().waitFor();
  const before = await deploys.count();
  await page.evaluate(`{
    const { fillText } = CanvasRenderingContext2D.prototype;
    window.drawn = [];
    CanvasRenderingContext2D.prototype.fillText = function (text, ...rest) {
      drawn.push(text + " in " + this.fillStyle);
      fillText.call(this, text, ...rest);
    };
  }`);
  const labelColors = async (count: number): Promise<true | undefined> => {
    const drawn = await page.evaluate<string[]>("drawn");
    return new Set(drawn.filter((text) => text.startsWith(`#${before + 1} update in `))).size === count || undefined;
  };
  await lab.run("service", "update", "-d", "--label-add", "release=2", "web");
  await deploys
    .filter({ hasText: `#${before + 1}` })
    .getByText("root on m1")
    .waitFor();
  await eventually(
    () => labelColors(1),
    () => "the deploy's label is drawn",
  );
  await page.emulateMedia({ colorScheme: "dark" });
  await eventually(
    () => labelColors(2),
    () => "the label is drawn in another color",
  );
  await checkPage(page);
});

test("a failed worker is shown with the reason, its usage is unknown, and its tasks move", async () => {
  await page.goto("/");
  await untilCount(tiles("w1"), 1);
  await lab.powerOff("w1");
  const item = region("Needs attention").getByRole("link", { name: /Node down w1/ });
  await item.waitFor();
  const reason = await lab.until(
    (view) => view.nodes().find((node) => node.description.hostname === "w1")?.status.message || undefined,
  );
  await item.getByText(reason).waitFor();
  await untilCount(tiles("m1"), 2);
  await untilCount(tiles("w1"), 0);
  await untilCount(card("w1").getByText("unknown", { exact: true }), 3);
  await region("Summary")
    .getByRole("link", { name: /1 of 2 ready/ })
    .waitFor();
  await checkPage(page);
  await item.click();
  await page.getByRole("alert").getByText(reason).waitFor();
});

test("the overview shows the worker as it was before the failure", async () => {
  await page.goto(`/?at=${healthyAt}`);
  await card("w1").getByText("Ready").waitFor();
  await page.getByText("Nothing needs attention").waitFor();
  await untilCount(tiles("w1"), 1);
});
