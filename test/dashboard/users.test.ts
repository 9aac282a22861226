// Users, alerts and the audit log in the team dashboard, for each role.

import assert from "node:assert/strict";
import { appendFileSync, mkdirSync } from "node:fs";
import { test } from "node:test";
import type { Page } from "playwright-core";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { BIN_DIR } from "../../deploy/lab/process.ts";
import { labUp } from "../../deploy/lab/up-down.ts";
import { STACK_LABEL } from "../../proto/model/service/stack.ts";
import { PHONE, checkPage, launchBrowser, openPage } from "../cluster/dashboard/support/browser.ts";
import { openForward } from "../cluster/dashboard/support/forward.ts";
import { DEMO } from "../cluster/support/network-probes.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { bound, eventually } from "../cluster/support/timeouts.ts";
import { createTestUser } from "../support/manager/users.ts";

/** Alerts redact a command from its first space. */
const HOSTILE = "<img><script>alert(1)";

const forward = await openForward();
const daemonFlags = { m1: ["--dashboard-addr", "0.0.0.0", "--dashboard-url", `https://localhost:${forward.port}`] };
const lab = await openTestLab({
  name: "users",
  managers: 3,
  workers: 0,
  up: (planned) => labUp({ ...planned, daemonFlags }, bound()),
});
await forward.to(lab, "m1", 7443);
for (const stack of ["shop", "bank"])
  await lab.create(
    `${stack}_web`,
    `--label=${STACK_LABEL}=${stack}`,
    "--limit-memory=64M",
    "--restart-delay=100ms",
    "--restart-max-attempts=3",
    DEMO,
    HOSTILE,
  );
const browser = await launchBrowser();
await eventually(async () => (await lab.run("alert", "ls")).match(/crash-loop/g)?.[1], undefined, { stepMs: 500 });
const [admin, deployer, viewer] = await Promise.all([
  signIn({ name: "ada", role: "admin" }),
  signIn({ name: "ci", role: "deployer", stacks: ["shop"] }),
  signIn({ name: "vera", role: "viewer" }),
]);
const dialog = admin.getByRole("dialog");

async function signIn(setup: Parameters<typeof createTestUser>[1]): Promise<Page> {
  const { file } = await createTestUser(lab.control, setup);
  const env = { TSSWARM_CONTEXT_DATA: JSON.stringify(file) };
  const words = ["env", "-u", "TSSWARM_HOST", "-u", "TSSWARM_CONTEXT", `${BIN_DIR}/tsswarm`, "dashboard", "--link"];
  const { stdout } = await lab.on("m1", words, { env });
  const page = await openPage(browser, stdout.trim(), { ignoreHTTPSErrors: true, timezoneId: "Asia/Tokyo" });
  return page;
}

const button = (scope: Pick<Page, "getByRole">, name: string) => scope.getByRole("button", { name, exact: true });
const rows = (page: Page) => page.locator("tbody tr");
const fill = (name: string, value: string) => dialog.getByRole("textbox", { name }).fill(value);

async function confirm(name: string): Promise<void> {
  await button(dialog, name).click();
  await dialog.getByText("Finished").waitFor();
  await button(dialog, "Close").click();
}

test("the overview leads to the alerts, whose reasons depend on the role", async () => {
  for (const [page, reasons] of [
    [admin, 2],
    [deployer, 1],
    [viewer, 0],
  ] as const) {
    await page.getByRole("link", { name: /\d+ alerts?/ }).click();
    await rows(page).filter({ hasText: "shop_web" }).waitFor();
    assert.equal(await rows(page).filter({ hasText: HOSTILE }).count(), reasons, await page.innerText("main"));
  }
  await checkPage(deployer);
  assert.deepEqual(await rows(deployer).getByRole("link").allTextContents(), ["shop_web"]);
  await viewer.getByRole("link", { name: "bank_web" }).click();
  await viewer.getByRole("heading", { name: "bank_web" }).waitFor();
});

test("an admin adds, edits, suspends, resumes and removes a user", async (t) => {
  const stored = () => lab.control.getUser({ ref: "team" }, t);
  await admin.goto("/users");
  await button(admin, "Add user").click();
  await fill("Name", "team");
  await dialog.getByRole("combobox", { name: "Role" }).selectOption("deployer");
  await fill("Single sign-on", `group=${HOSTILE}`);
  await fill("Stacks", "shop\npr-*");
  await fill("Memory", "256M");
  await checkPage(admin);
  await button(dialog, "Review").click();
  await confirm("Add user");
  assert.deepEqual((await stored()).spec?.sso, [`group=${HOSTILE}`]);
  await rows(admin).getByText(HOSTILE).waitFor();
  await checkPage(admin);

  await admin.getByRole("link", { name: "team" }).click();
  await admin.getByText("64MiB of 256MiB").waitFor();
  await button(admin, "Edit").click();
  await fill("Grants", "port=8080");
  await fill("Replicas", "5");
  await button(dialog, "Review").click();
  await confirm("Save");
  assert.deepEqual((await stored()).spec?.allow, ["port=8080"]);
  await admin.getByText("1 of 5").waitFor();
  await checkPage(admin);

  for (const verb of ["Suspend", "Resume"]) {
    await button(admin, verb).click();
    await confirm(verb);
    assert.equal((await stored()).suspended, verb === "Suspend");
  }
  await button(admin, "Remove").click();
  await fill("Type team to confirm", "tea");
  assert.ok(await button(dialog, "Remove").isDisabled());
  await checkPage(admin);
  await fill("Type team to confirm", "team");
  await confirm("Remove");
  await assert.rejects(stored(), { code: "NotFound" });
});

test("a viewer is limited to stacks, and sees all again only by an explicit choice", async () => {
  await admin.goto("/users/vera");
  await button(admin, "Edit").click();
  await dialog.getByRole("combobox", { name: "Sees" }).selectOption("some");
  await fill("Stacks", "shop");
  await checkPage(admin);
  await button(dialog, "Review").click();
  await confirm("Save");
  await viewer.getByText("There is no service bank_web").waitFor();
  await viewer.goto("/services");
  await rows(viewer).filter({ hasText: "shop_web" }).waitFor();
  assert.doesNotMatch(await viewer.innerText("body"), /bank/);
  await button(admin, "Edit").click();
  await fill("Stacks", "");
  assert.ok(await button(dialog, "Review").isDisabled());
  await dialog.getByRole("combobox", { name: "Sees" }).selectOption("all");
  await button(dialog, "Review").click();
  await dialog.getByText("vera will see every stack").waitFor();
  await confirm("Save");
  await rows(viewer).filter({ hasText: "bank_web" }).waitFor();
});

test("only those who get the values of variables can reveal them", async () => {
  await lab.run("service", "update", "-d", "--env-add", "KEY=hunter2", "shop_web");
  for (const page of [deployer, viewer]) await page.goto("/services/shop_web/settings");
  await button(deployer, "Reveal values").waitFor();
  await viewer.getByText("KEY=<hidden>").waitFor();
  assert.equal(await button(viewer, "Reveal values").count(), 0);
});

test("other roles see only their own user, and cause no denials", async () => {
  for (const [page, name] of [
    [deployer, "ci"],
    [viewer, "vera"],
  ] as const) {
    await page.goto("/users/ada");
    await page.getByText("Permission denied").waitFor();
    await page.getByRole("link", { name: "Audit log" }).click();
    await page.getByText("The audit log requires the admin role").waitFor();
    await page.getByRole("link", { name: "Users" }).click();
    await page.getByText("Only admins see other users").waitFor();
    assert.deepEqual(await rows(page).getByRole("link").allTextContents(), [name]);
    assert.ok(await button(page, "Add user").isDisabled());
    await rows(page).getByRole("link").click();
    for (const verb of ["Edit", "Suspend", "Remove"]) assert.ok(await button(page, verb).isDisabled(), verb);
  }
  await deployer.getByText("64MiB, unlimited").waitFor();
  assert.equal(await lab.run("audit", "--filter=action=denied", "--format={{.Target}}"), "");
});

test("on a phone, numbers are next to their labels", async () => {
  await viewer.setViewportSize(PHONE);
  await viewer.goto("/nodes");
  await rows(viewer).first().waitFor();
  assert.equal(await viewer.evaluate(`getComputedStyle(document.querySelector("td.number")).textAlign`), "left");
});

test("the latency chart has a legend without traffic", async () => {
  await lab.create("idle", "--route=host=idle.test,port=80,tls=internal", DEMO);
  await admin.goto("/services/idle/charts");
  await admin.getByRole("region", { name: "Latency" }).getByText("95th percentile –").waitFor();
});

test("the audit log merges and filters the managers' entries, and names a manager that is cut off", async () => {
  for (let minute = 0; minute < 600; minute += 1) {
    const dir = `${labNodePaths(lab.lab.name, `m${1 + (minute % 3)}`).stateDir}/audit`;
    const entry = { atMs: Date.UTC(2026, 0, 1, 0, minute), user: minute % 2 === 0 ? "ci" : "ada", action: "exec" };
    mkdirSync(dir, { recursive: true });
    appendFileSync(
      `${dir}/execs.jsonl`,
      `${JSON.stringify({ ...entry, address: "192.0.2.7:50123", target: `web.${minute}`, detail: HOSTILE })}\n`,
    );
  }
  const untilTargets = (expected: string) =>
    eventually(
      async () => (await admin.locator("td.mono").allTextContents()).join(" ") === expected || undefined,
      () => expected,
    );
  await admin.goto("/audit?action=exec");
  await admin.getByText("the newest 500 entries").waitFor();
  assert.match(await rows(admin).first().innerText(), /web\.599\s+<img.*\sm3/s);
  await admin.getByLabel("User", { exact: true }).selectOption("ci");
  await admin.getByLabel("Since").fill("2026-01-01T09:01");
  await admin.getByLabel("Until").fill("2026-01-01T09:06");
  await admin.reload();
  await untilTargets("web.6 web.4 web.2");
  assert.equal(await admin.getByLabel("Until").inputValue(), "2026-01-01T09:06");
  await lab.cut("m3", "both");
  await button(admin, "Refresh").click();
  await admin.getByText("The entries of node m3 are missing").waitFor();
  await untilTargets("web.6 web.4");
  await checkPage(admin);
});
