// The dashboard's task page in a browser: capsules, logs, health checks and the terminal.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import type { Locator } from "playwright-core";
import { DEMO } from "../cluster/support/network-probes.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { checkPage, launchBrowser, openPage, startDashboardOn } from "../cluster/dashboard/support/browser.ts";
import { openViewer } from "../cluster/dashboard/support/viewer.ts";

const MARKUP = "<img src=x onerror=alert(1)><b>bold</b>";
const QUICK = ["--stop-grace-period", "1ms"];

const lab = await openTestLab({ name: "dtask", workers: 0 });
const browser = await launchBrowser();
const page = await openPage(browser, (await startDashboardOn(lab, "m1")).link);

const fatal = "echo starting; echo FATAL: no database >&2; exit 3";
await lab.create("crash", "--restart-delay", "1s", "--restart-max-attempts", "2", DEMO, "sh", "-c", fatal);
await lab.create(
  "talk",
  ...[...QUICK, "--replicas", "2", "--env", "SLOT={{.Task.Slot}}"],
  ...["--health-cmd", "echo queue depth $((6 * 7))", "--health-interval", "1s", DEMO, "sh", "-c"],
  `echo '${MARKUP}'; echo oops >&2; for i in $(seq 9999); do echo slot $SLOT tick $i; sleep 0.5; done`,
);
const [first, second] = (await lab.untilRunning("talk", 2)).toSorted((a, b) => a.slot - b.slot);
assert.ok(first !== undefined && second !== undefined);

const log = page.getByRole("log");
const line = (text: string | RegExp): Locator => log.locator(".log-text").filter({ hasText: text });
const screen = page.locator(".xterm-rows");

async function enter(command: string): Promise<void> {
  await page.locator(".xterm textarea").focus();
  await page.keyboard.insertText(command);
  await page.keyboard.press("Enter");
}

async function connect(button: "Connect" | "Reconnect"): Promise<void> {
  await page.getByRole("button", { name: button, exact: true }).click();
  await screen.getByText("/ #").waitFor();
}

async function ticks(): Promise<readonly number[]> {
  return (await line(/tick/).allTextContents()).map((text) => Number(text.split(" ").at(-1)));
}

test("a crash loop is diagnosed from the service's page, and the capsule outlives the task", async () => {
  await lab.until((view) => view.tasks("crash").find(({ restarts, endedAtMs }) => restarts === 2 && endedAtMs > 0));
  await page.goto("/services/crash");
  await page.getByRole("table", { name: "Tasks" }).getByRole("link", { name: "crash.1", exact: true }).click();
  const capsule = page.getByRole("region", { name: "Capsule" });
  await capsule.getByText("The task exited with code 3").waitFor();
  assert.deepEqual((await capsule.locator(".log-text").allTextContents()).sort(), [
    "starting",
    "stderrFATAL: no database",
  ]);
  assert.equal(await page.getByRole("table", { name: "Tasks of this slot" }).getByText("Failed").count(), 3);
  await checkPage(page);
  await lab.remove("crash");
  await page.getByText("only its capsule remains").waitFor();
  await capsule.getByText("FATAL: no database").waitFor();
  await checkPage(page);
});

test("a running task shows its health check and the results", async () => {
  await page.goto(`/tasks/${first.id}`);
  const health = page.getByRole("region", { name: "Health checks" });
  await health.getByRole("listitem").filter({ hasText: "Passed" }).getByText("queue depth 42").first().waitFor();
  await health.getByText("Healthy", { exact: true }).waitFor();
  await health.getByText(/every 1s, timeout 30s/).waitFor();
  await checkPage(page);
});

test("a task's logs are live and searchable, and markup stays text", async () => {
  await page.goto(`/tasks/${first.id}/logs`);
  await line(MARKUP).waitFor();
  assert.equal(await log.locator("img, b").count(), 0);
  await line("stderroops").waitFor();
  await line(`tick ${((await ticks()).at(-1) ?? 0) + 2}`)
    .first()
    .waitFor();
  await page.getByRole("searchbox", { name: "Search logs" }).fill("ALERT(");
  await page.getByText(/^1 of \d+ lines match/).waitFor();
  await page.reload();
  await line(MARKUP).waitFor();
  assert.deepEqual(await log.locator("mark").allTextContents(), ["alert("]);
  assert.equal(await line(/./).count(), 1);
  await checkPage(page);
  const [download] = await Promise.all([page.waitForEvent("download"), page.getByText("Download").click()]);
  assert.match(readFileSync(await download.path(), "utf8"), /Z talk\.1\.\w+@m1 stderr \| oops\n/);
});

test("a service's logs are merged, include new tasks, and can be filtered by task", async () => {
  await page.goto("/services/talk/logs");
  for (const slot of [1, 2]) await line(`slot ${slot} tick`).first().waitFor();
  await lab.run("service", "scale", "--detach", "talk=3");
  await log
    .locator(".log-line")
    .getByText(/^talk\.3\.\w+@m1/)
    .first()
    .waitFor();
  await checkPage(page);
  await page.getByRole("combobox", { name: "Task" }).selectOption(second.id);
  await line("slot 1 tick").first().waitFor({ state: "detached" });
  await line("slot 2 tick").first().waitFor();
  assert.equal(await line(/slot [13]/).count(), 0);
  assert.equal(new URL(page.url()).searchParams.get("task"), second.id);
});

test("a terminal runs commands, follows the window's size, and is audited", async () => {
  const audited = (): Promise<string> => lab.run("audit", "--format", "{{.Action}} {{.Target}}");
  await page.goto(`/tasks/${first.id}/terminal`);
  await page.getByText("Run a command in talk.1").waitFor();
  assert.doesNotMatch(await audited(), /^exec/m);
  await connect("Connect");
  await enter(String.raw`printf '\033]0;hacked\007\033[38;2;0;0;200m€%s\033[0m\n' $((6 * 7))`);
  await screen.locator('[style*="rgb(0, 0, 200)"]', { hasText: "42" }).waitFor();
  await screen.getByText("€42").waitFor();
  assert.equal(await page.title(), "talk.1 · tsswarm");
  await checkPage(page);

  await enter("while [ $(stty size | cut -d' ' -f2) -gt 70 ]; do sleep 0.1; done; echo narrow$((1 + 1))");
  await page.setViewportSize({ width: 500, height: 850 });
  await screen.getByText("narrow2").waitFor();
  await page.setViewportSize({ width: 1360, height: 850 });
  await page.keyboard.press("Shift+Tab");
  await page.locator("button:focus", { hasText: "Disconnect" }).waitFor();
  await page.keyboard.press("Tab");
  await page.keyboard.type("exit 7\n");
  await page.getByText("Exited with code 7").waitFor();
  assert.match(await audited(), /^exec .*talk/m);
});

test("a terminal survives a large paste and endless output, and leaving it hangs up", async () => {
  await connect("Reconnect");
  const pasted = "0123456789".repeat(50_000);
  await enter(`stty raw -echo; echo ready$((1 + 1)); head -c ${pasted.length} | md5sum; stty sane`);
  await screen.getByText("ready2").waitFor();
  await page.keyboard.insertText(pasted);
  await screen.getByText(createHash("md5").update(pasted).digest("hex")).waitFor();
  await enter("yes flood$((1 + 1))");
  await screen.getByText("flood2").first().waitFor();
  await page.keyboard.press("Control+c");
  await screen.getByText("/ #").waitFor();
  await enter("echo calm$((1 + 1)); exec sleep 4321");
  await screen.getByText("calm2").waitFor();
  await page.getByRole("link", { name: "Details" }).click();
  await lab.run("exec", first.id, "timeout", "30", "sh", "-c", "while ps | grep -q 'sleep 432[1]'; do sleep 0.1; done");
});

test("a terminal explains a command that the image lacks", async () => {
  await page.goto(`/tasks/${first.id}/terminal`);
  await page.getByRole("textbox", { name: "Command" }).fill("bash");
  await page.keyboard.press("Enter");
  await page.getByText(/executable file not found.*may have no shell/s).waitFor();
});

test("a viewer sees a task, and the daemon's denial of its logs, health results and terminal", async () => {
  const viewer = await openViewer(browser, lab);
  await viewer.goto(`/tasks/${first.id}`);
  await viewer.getByText("Healthy", { exact: true }).waitFor();
  await viewer.getByText(/may not run `capsule inspect`/i).waitFor();
  await viewer.getByRole("link", { name: "Logs" }).click();
  await viewer.getByText("You cannot read these logs").waitFor();
  await viewer.getByRole("link", { name: "Terminal" }).click();
  await viewer.getByText("You cannot run commands here").waitFor();
  assert.equal(await viewer.getByRole("button", { name: "Connect", exact: true }).count(), 0);
  await checkPage(viewer);
  await viewer.close();
});

test("logs resume after the manager restarts, without a duplicate or a gap", async () => {
  await page.goto(`/tasks/${first.id}/logs`);
  await line("tick").first().waitFor();
  await lab.kill("m1");
  await page.getByRole("region", { name: "Logs" }).getByText("Reconnecting").waitFor();
  const last = (await ticks()).at(-1) ?? 0;
  await lab.start("m1");
  await line(`tick ${last + 3}`)
    .first()
    .waitFor();
  const seen = await ticks();
  assert.deepEqual(
    seen,
    Array.from(seen, (_, index) => index + 1),
  );
});

test("a task that logs without pause is sampled, and scrolling up pauses the list", async () => {
  await lab.create("flood", ...QUICK, DEMO, "sh", "-c", "while :; do seq 5000; sleep 0.2; done");
  const [task] = await lab.untilRunning("flood", 1);
  await page.goto(`/tasks/${task?.id}/logs`);
  await line(/skipped lines of flood/)
    .first()
    .waitFor();
  await page.getByText("older lines were discarded").waitFor();
  await log.hover();
  await page.mouse.wheel(0, -2_000);
  await page.getByRole("button", { name: /Jump to the end \(.* new\)/ }).click();
  await page.getByRole("region", { name: "Logs" }).getByText("Live", { exact: true }).waitFor();
  assert.ok((await log.locator(".log-line").count()) <= 5_000);
  await lab.remove("flood");
});
