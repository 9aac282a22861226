// The dashboard's service and stack pages in a browser.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Locator } from "playwright-core";
import { DEMO } from "../cluster/support/network-probes.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { checkPage, launchBrowser, openPage, startDashboardOn } from "../cluster/dashboard/support/browser.ts";
import { row, untilTexts } from "../cluster/dashboard/support/tables.ts";

const MARKUP = "<img src=x onerror=alert(1)><b>bold</b>";
const STACK = `
services:
  web:
    image: tsswarm/demo:1
    command: [sh, -c, "echo hello from slot $$SLOT; exec sleep 9999"]
    environment: { SLOT: "{{.Task.Slot}}", PASSWORD: hunter2 }
    stop_grace_period: 1ms
    deploy:
      replicas: 3
      labels: { note: "${MARKUP}" }
      update_config: { monitor: 1s }
  db:
    image: tsswarm/demo:1
    command: [sh, -c, "echo database ready; exec sleep 9999"]
    stop_grace_period: 1ms
    volumes: ["data:/data"]
volumes:
  data:
`;

const lab = await openTestLab({ name: "dsvc", workers: 0 });
const deployed = await lab.tsswarm("m1", ["stack", "deploy", "--detach", "-c", "-", "shop"], { input: STACK });
assert.equal(deployed.code, 0, deployed.stderr);
await lab.create("picky", "--constraint", "node.labels.zone==north", "--stop-grace-period", "1ms", DEMO);
await lab.create("crash", "--restart-delay", "100ms", "--restart-max-attempts", "3", DEMO, "sh", "-c", "exit 3");
await lab.create(
  "report",
  ...["--mode", "replicated-job", "--schedule", "0 0 29 2 *", "--restart-condition", "none"],
  ...["--env", "CODE=0", DEMO, "sh", "-c", "exit $CODE"],
);
const browser = await launchBrowser();
const page = await openPage(browser, (await startDashboardOn(lab, "m1")).link);
await lab.untilRunning("shop_web", 3);

const card = (name: string): Locator => page.getByRole("region", { name, exact: true });
const select = (name: string): Locator => page.getByRole("combobox", { name, exact: true });
const tab = (name: string): Locator => page.getByRole("navigation", { name: "Sections" }).getByRole("link", { name });
const column = (table: string, title: string): Locator =>
  page.getByRole("table", { name: table, exact: true }).locator(`td[data-title="${title}"]`);
const listed = column("Services", "Service").getByRole("link");

test("the list of services has its search and filters in the URL", async () => {
  await page.goto("/services");
  await untilTexts(listed, ["crash", "picky", "report", "shop_db", "shop_web"]);
  await row(page, "Services", "shop_web").getByText("3/3").waitFor();
  await checkPage(page);
  await select("State").selectOption("Needs attention");
  await untilTexts(listed, ["crash", "picky"]);
  await page.goto("/services?mode=job");
  await untilTexts(listed, ["report"]);
  await select("Mode").selectOption("All modes");
  await select("Stack").selectOption("shop");
  await untilTexts(listed, ["shop_db", "shop_web"]);
  await page.getByRole("searchbox").fill("onerror");
  await untilTexts(listed, ["shop_web"]);
  assert.equal(new URL(page.url()).search, "?stack=shop&q=onerror");
  await page.reload();
  await untilTexts(listed, ["shop_web"]);
  await page.getByRole("searchbox").fill("picky");
  await page.getByRole("link", { name: "Clear the search and filters" }).click();
  await row(page, "Services", "picky").waitFor();
});

test("a stack shows its services, resources, deployment and merged logs", async () => {
  await page.goto("/stacks");
  await row(page, "Stacks", "shop").getByText("Healthy").waitFor();
  await checkPage(page);
  await page.getByRole("link", { name: "shop", exact: true }).click();
  await untilTexts(listed, ["shop_db", "shop_web"]);
  await untilTexts(card("Resources").getByRole("link"), ["shop_default", "shop_data"]);
  await row(page, "Steps", "Create service shop_web").getByText("Done").waitFor();
  await checkPage(page);
  await tab("Logs").click();
  const lines = page.getByRole("log").locator(".log-text");
  for (const text of ["database ready", "slot 1", "slot 2", "slot 3"]) await lines.getByText(text).waitFor();
  await checkPage(page);
  const second = (await lab.untilRunning("shop_web", 3)).find(({ slot }) => slot === 2);
  await select("Task").selectOption(second?.id ?? "");
  await untilTexts(lines, ["hello from slot 2"]);
  await page.reload();
  await untilTexts(lines, ["hello from slot 2"]);
});

test("markup in a label stays text, and the environment is concealed until it is revealed", async () => {
  await page.goto("/services/shop_web/settings");
  await card("Service").getByText(`note=${MARKUP}`).waitFor();
  assert.equal(await page.locator("main img, main b").count(), 0);
  await card("Environment").getByText("PASSWORD=••••••").waitFor();
  assert.doesNotMatch(await page.content(), /hunter2/);
  await checkPage(page);
  await page.getByRole("button", { name: "Reveal values" }).click();
  await card("Environment").getByText("PASSWORD=hunter2").waitFor();
});

test("a rolling update is shown task by task", async () => {
  await page.goto("/services/shop_web");
  await untilTexts(column("Tasks", "State"), ["Running", "Running", "Running"]);
  assert.equal(await card("Rolling update").count(), 0);
  // The canary and the long delay hold the update at each step.
  const update = ["--image", "tsswarm/demo:2", "--update-delay", "1h", "--canary", "1"];
  await lab.run("service", "update", "--detach", ...update, "shop_web");
  await card("Rolling update").getByText("Canary", { exact: true }).waitFor();
  await card("Rolling update").getByText("1 of 3 tasks up to date").waitFor();
  const progress = column("Update by slot", "Progress");
  assert.deepEqual((await progress.allTextContents()).sort(), ["Up to date", "Waiting", "Waiting"]);
  const replaced = row(page, "Update by slot", "Up to date");
  assert.match((await replaced.textContent()) ?? "", /Shutdown tsswarm\/demo:1 on\sm1.*Running tsswarm\/demo:2 on\sm1/);
  await untilTexts(column("Tasks", "Image").getByText("outdated"), ["outdated", "outdated"]);
  await checkPage(page);
  await lab.run("service", "promote", "--detach", "shop_web");
  await card("Rolling update").getByText("Updating", { exact: true }).waitFor();
  await lab.run("service", "update", "--detach", "--update-delay", "0s", "shop_web");
  await card("Rolling update").getByText("3 of 3 tasks up to date").waitFor();
  await page.getByRole("button", { name: "Task by task" }).click();
  await untilTexts(progress, ["Up to date", "Up to date", "Up to date"]);
  await row(page, "Tasks", "shop_web.1").getByRole("button", { name: "1 earlier" }).click();
  await untilTexts(column("Tasks", "State"), ["Running", "Shutdown", "Running", "Running"]);
});

test("revisions have their author and differences, and are marked in the charts", async () => {
  await page.goto("/services/shop_web/revisions");
  await untilTexts(column("Revisions", "Action"), ["update", "update", "stack deploy"]);
  await row(page, "Revisions", "Revision 3").getByText("root on m1").waitFor();
  const lines = card("Differences").getByRole("listitem");
  await lines.getByText(/delay/).waitFor();
  assert.equal(await lines.count(), 1);
  await select("From revision").selectOption("1");
  await untilTexts(lines, ["~ task.container.image: tsswarm/demo:1 -> tsswarm/demo:2"]);
  await card("Differences").getByRole("button", { name: "Reveal values" }).click();
  await card("Differences").getByRole("button", { name: "Conceal values" }).waitFor();
  assert.equal(new URL(page.url()).search, "?from=1&to=3");
  await checkPage(page);
  await page.goto("/services/shop_web/revisions?from=99");
  await page.getByText("One of these revisions is not stored").waitFor();
  await tab("Charts").click();
  await untilTexts(card("Deploys in this range").getByRole("link"), ["#3", "#2", "#1"]);
  await checkPage(page);
});

test("a failed update shows the failed task, and then its rollback", async () => {
  await page.goto("/services/shop_db");
  const broken = ["--args", "sh -c 'exit 5'", "--restart-condition", "none"];
  await lab.run("service", "update", "--detach", ...broken, "shop_db");
  await card("Rolling update").getByText("Update paused", { exact: true }).waitFor();
  await untilTexts(column("Update by slot", "Progress"), ["Failed"]);
  await card("Rolling update").getByText("non-zero exit (5)").first().waitFor();
  await checkPage(page);
  await lab.run("service", "rollback", "--detach", "shop_db");
  await card("Rollback").getByText("1 of 1 tasks up to date").waitFor();
});

test("a waiting task has its explanation until it runs", async () => {
  await page.goto("/services/picky");
  const task = row(page, "Tasks", "picky.1");
  await task.getByText("To place it:").waitFor();
  await task.getByText("Verdict of 1 node").click();
  await task
    .getByRole("listitem")
    .filter({ hasText: /^m1: .*zone/ })
    .waitFor();
  await checkPage(page);
  await lab.run("node", "update", "--label-add", "zone=north", "m1");
  await task.getByText("Running").waitFor();
  await untilTexts(column("Tasks", "Details"), [""]);
});

test("a crash loop is named, and links to the failed task", async () => {
  await page.goto("/services");
  await row(page, "Services", "Crash loop").getByRole("link", { name: "crash" }).click();
  const notice = page.getByRole("alert").filter({ hasText: "Its tasks keep failing" });
  await notice.getByText("non-zero exit (3)").waitFor();
  await checkPage(page);
  await notice.getByRole("link").click();
  await card("Capsule").getByText("The task exited with code 3").waitFor();
});

test("a job shows its next run and the result of each run", async () => {
  await page.goto("/services/report");
  await page.getByText("The job has not run yet").waitFor();
  const next = page.locator(".service-summary > div").filter({ hasText: "Next run" }).locator("time");
  assert.match((await next.getAttribute("datetime")) ?? "", /^\d{4}-02-29T00:00:00/);
  await lab.run("service", "update", "--detach", "--force", "report");
  await untilTexts(column("Runs", "Result"), ["Complete"]);
  await lab.run("service", "update", "--detach", "--force", "--env-add", "CODE=7", "report");
  await untilTexts(column("Runs", "Result"), ["Failed", "Complete"]);
  await untilTexts(column("Runs", "Tasks"), ["report.1 exit code 7", "report.1 exit code 0"]);
  await checkPage(page);
});

test("the page of a removed service or an unknown stack says so", async () => {
  await page.goto("/services/picky");
  await row(page, "Tasks", "picky.1").waitFor();
  await lab.remove("picky");
  await page.getByText("There is no service picky").waitFor();
  await checkPage(page);
  await page.goto("/stacks/other");
  await page.getByText("There is no stack other").waitFor();
});
