// Searching stored logs in a browser and with the CLI, for each role.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Page } from "playwright-core";
import { checkPage, launchBrowser, openPage, startDashboardOn } from "../cluster/dashboard/support/browser.ts";
import { openUser, openViewer } from "../cluster/dashboard/support/viewer.ts";
import { DEMO } from "../cluster/support/network-probes.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";

const NEEDLE = "Needle <img src=x onerror=alert(1)>";

const lab = await openTestLab({ name: "dlogs", workers: 1 });
const browser = await launchBrowser();
const page = await openPage(browser, (await startDashboardOn(lab, "m1")).link, { timezoneId: "Asia/Tokyo" });
page.setDefaultTimeout(15_000);

for (const [name, role] of [
  ["shop_web", "manager"],
  ["shop_db", "worker"],
  ["blog_web", "manager"],
] as const) {
  await lab.create(
    name,
    ...["--label", `com.docker.stack.namespace=${name.slice(0, 4)}`, "--constraint", `node.role==${role}`],
    ...["--log-driver", "json-file", "--log-opt", "max-size=200k", "--stop-grace-period", "1ms", DEMO, "sh", "-c"],
    `echo '${NEEDLE}'; for i in $(seq 0 100 5900); do seq $((i + 1)) $((i + 100)); sleep 0.02; done; sleep 999`,
  );
}
const [task] = await lab.untilRunning("shop_web", 1);
for (const name of ["shop_db", "shop_web"]) {
  await page.goto(`/services/${name}/logs`);
  await page.getByRole("log").getByText("6000", { exact: true }).waitFor();
}

const texts = (on: Page): Promise<string[]> => on.locator(".log-text").allTextContents();

test("finds a rotated line that the live log lacks, for a service, a task and a stack", async () => {
  await page.goto("/services/shop_web/logs");
  await page.getByRole("searchbox", { name: "Search logs" }).fill("needle <");
  await page.getByText("No line matches").waitFor();
  await page.getByRole("button", { name: "Search stored logs" }).click();
  await page.getByText("1 line found").waitFor();
  const { search } = new URL(page.url());
  await page.goto(`/tasks/${task?.id}/logs${search}`);
  await page.getByText("1 line found").waitFor();
  await page.goto(`/stacks/shop/logs${search}`);
  await page.getByText("2 lines found").waitFor();
  assert.deepEqual(await texts(page), [NEEDLE, NEEDLE]);
  await checkPage(page);
});

test("a time range shows its newest lines, and leads to earlier ones", async () => {
  await page.goto("/services/shop_web/logs");
  await page.getByRole("combobox", { name: "Time range" }).selectOption("Last hour");
  await page.getByText("Only the newest 1,000 lines").waitFor();
  assert.equal((await texts(page))[0], "5001");
  await page.getByRole("button", { name: "Earlier lines" }).click();
  await page.getByRole("log").getByText("5000", { exact: true }).waitFor();
  await page.getByLabel("To", { exact: true }).fill("2020-01-01T09:00");
  await page.getByText("must start before it ends").waitFor();
  assert.equal(new URL(page.url()).searchParams.get("until"), "2020-01-01T00:00:00.000Z");
  await page.getByLabel("From", { exact: true }).fill("");
  await page.getByText("0 lines found").waitFor();
});

test("service logs runs the same search", async () => {
  const logs = (...flags: string[]) => lab.tsswarm("m1", ["service", "logs", "--raw", ...flags, "shop_db"]);
  assert.equal((await logs("--grep", "NEEDLE")).stdout, `${NEEDLE}\n`);
  assert.equal((await logs("--grep", "999", "--tail", "2")).stdout, "4999\n5999\n");
  assert.equal((await logs("--until", "1h")).stdout, "");
  assert.match((await logs("--until", "now")).stderr, /only the newest 1000 lines are shown: .* --until \d{4}-/);
  assert.match((await logs("--grep", "x", "--follow")).stderr, /cannot be used with/);
});

test("a deployer searches only its own stacks, and other users see the reason", async () => {
  const deployer = await openUser(browser, lab, ["dana", "--role", "deployer", "--stack", "shop"]);
  await deployer.goto("/stacks/shop/logs?range=all&q=needle");
  await deployer.getByText("2 lines found").waitFor();
  await deployer.goto("/services/blog_web/logs?range=all");
  await deployer.getByText("There is no service blog_web").waitFor();
  await checkPage(deployer);
  const viewer = await openViewer(browser, lab);
  await viewer.goto("/stacks/shop/logs");
  await viewer.getByText("You cannot read these logs").waitFor();
});

test("a node that fails is named beside the other nodes' lines", async () => {
  await lab.kill("w1");
  await page.goto("/stacks/shop/logs?range=custom&q=needle");
  await page.getByText(/logs of task shop_db\.1 were not searched.* w1/).waitFor();
  assert.deepEqual(await texts(page), [NEEDLE]);
  await checkPage(page);
});
