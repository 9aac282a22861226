// Every action of the dashboard in a browser, with its effect checked through the API.

import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { test } from "node:test";
import type { Locator, Page } from "playwright-core";
import { NodeSpec_Availability } from "../../proto/gen/specs.ts";
import { type NormalizedService, normalizeService } from "../../proto/model/objects.ts";
import { replicasOf } from "../../proto/model/service/mode.ts";
import { isPaused } from "../../proto/model/service/update-plan.ts";
import { TaskState } from "../../proto/model/task/state.ts";
import { DEMO } from "../cluster/support/network-probes.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { bound } from "../cluster/support/timeouts.ts";
import { checkPage, launchBrowser, openPage, startDashboardOn } from "../cluster/dashboard/support/browser.ts";
import { openViewer } from "../cluster/dashboard/support/viewer.ts";

const lab = await openTestLab({ name: "action", workers: 1 });
const QUICK = ["--update-monitor", "100ms", "--rollback-monitor", "100ms", "--stop-grace-period", "1s"];
await lab.create("web", ...QUICK, "-e", "KEY=secret", "-e", "OLD=1", DEMO);
await lab.create("nightly", "--mode", "replicated-job", "--schedule", "@yearly", "--entrypoint", "true", DEMO);
const dashboard = await startDashboardOn(lab, "m1");
const browser = await launchBrowser();
const page = await openPage(browser, dashboard.link, { permissions: ["clipboard-read", "clipboard-write"] });
const dialog = page.getByRole("dialog");

function button(scope: Page | Locator, name: string): Locator {
  return scope.getByRole("button", { name, exact: true });
}

async function service(ref = "web"): Promise<NormalizedService> {
  return normalizeService(await lab.control.getService({ ref }, { signal: bound() }));
}

/** Waits for the plan, checks the command, and returns the plan's text. */
async function planned(command: string, scope: Page | Locator = dialog): Promise<string> {
  const plan = await scope.getByRole("region", { name: "Plan", exact: true }).innerText();
  assert.equal(await scope.getByRole("region", { name: "Equivalent command" }).locator("pre").textContent(), command);
  return plan;
}

async function confirm(name: string, outcome = "Finished"): Promise<void> {
  await button(dialog, name).click();
  await dialog.getByText(outcome, { exact: true }).waitFor();
  await button(dialog, "Close").click();
  await dialog.waitFor({ state: "detached" });
}

async function edit(name: string, fields: Readonly<Record<string, string>>, on = page): Promise<void> {
  if (name !== "Scale") await button(on, "Edit").click();
  await button(on, name).click();
  for (const [label, value] of Object.entries(fields))
    await on.getByRole("dialog").getByLabel(label, { exact: true }).fill(value);
  await button(on, "Review").click();
}

test("scaling shows the plan and the command, and a stale plan is shown again instead of being run", async () => {
  await page.goto("/services/web");
  await edit("Scale", { Replicas: "2" });
  assert.match(await planned("tsswarm service update --replicas=2 web"), /replicas: 1 -> 2.*web\.2\s+Create/s);
  await button(dialog, "Copy").click();
  await button(dialog, "Copied").waitFor();
  assert.equal(await page.evaluate("navigator.clipboard.readText()"), "tsswarm service update --replicas=2 web");
  await lab.run("service", "scale", "-d", "web=3");
  await button(dialog, "Scale").click();
  await dialog.getByText("The plan has changed").waitFor();
  await dialog.getByText("replicas: 3 -> 2").waitFor();
  assert.equal(replicasOf((await service()).spec), 3);
  await checkPage(page);
  await confirm("Scale");
  await lab.untilRunning("web", 2);
});

test("the environment keeps multi-line values and the variables that were not edited", async () => {
  await button(page, "Edit").click();
  await button(page, "Environment").click();
  await button(dialog, "Remove OLD").click();
  await button(dialog, "Add variable").click();
  await dialog.getByLabel("Name 2").fill("TEXT");
  await dialog.getByLabel("Value of TEXT").fill("it's\n--two");
  await checkPage(page);
  await lab.run("service", "update", "-d", "--env-add", "KEY=newer", "web");
  await button(dialog, "Review").click();
  const plan = await planned('TEXT="${TEXT?}" tsswarm service update --env-add=TEXT --env-rm=OLD web');
  assert.match(plan, /env.TEXT.: <hidden>/);
  assert.doesNotMatch(await page.content(), /--two/);
  await confirm("Update");
  assert.deepEqual((await service()).spec.task.container.env, ["KEY=newer", "TEXT=it's\n--two"]);
});

test("an invalid limit is explained and can be corrected", async () => {
  await edit("Limits", { "Memory limit": "lots", "CPU reservation": "0.01" });
  assert.match(await dialog.getByRole("alert").innerText(), /"lots" for "--limit-memory".*Nothing was changed/s);
  // The focus moves together with the form. If it moved later, it would send typed text to another field.
  const focused = page.evaluate(`new Promise((resolve) => {
    const dialog = document.querySelector("dialog");
    const report = () => dialog.querySelector("form") && resolve(document.activeElement.tagName);
    new MutationObserver(report).observe(dialog, { childList: true, subtree: true });
  })`);
  await button(dialog, "Back").click();
  assert.equal(await focused, "INPUT");
  await dialog.getByLabel("Memory limit").fill("256m");
  await page.keyboard.press("Enter");
  await planned("tsswarm service update --limit-memory=256m --reserve-cpu=0.01 web");
  await confirm("Update");
  const { limits, reservations } = (await service()).spec.task;
  assert.deepEqual([limits.memoryBytes, reservations.nanoCpus], [256 * 1024 ** 2, 10_000_000]);
});

test("a canary is promoted, and then rolled back", async () => {
  const images = async (): Promise<string[]> =>
    (await lab.untilRunning("web", 2)).map(({ spec }) => spec.container.image).sort();
  await edit("Image", { Image: "tsswarm/demo:2", "Canary tasks": "1" });
  assert.match(await planned("tsswarm service update --image=tsswarm/demo:2 --canary=1 web"), /Only 1 task/);
  await confirm("Update", "Accepted");
  assert.deepEqual(await images(), [DEMO, "tsswarm/demo:2"]);
  await button(page, "Restart").click();
  assert.match(await planned("tsswarm service update --force web"), /update that is on hold.*demo:1 -> \S+demo:2/s);
  await button(dialog, "Cancel").click();
  await button(page, "Promote").click();
  assert.match(await planned("tsswarm service promote web"), /image: tsswarm\/demo:1 -> tsswarm\/demo:2/);
  await confirm("Promote");
  assert.deepEqual(await images(), ["tsswarm/demo:2", "tsswarm/demo:2"]);
  await button(page, "Roll back").click();
  assert.match(await planned("tsswarm service rollback web"), /image: tsswarm\/demo:2 -> tsswarm\/demo:1/);
  await confirm("Roll back");
  assert.deepEqual(await images(), [DEMO, DEMO]);
});

test("a restart continues without its dialog, and can be paused and resumed", async () => {
  await lab.run("service", "update", "-d", "--update-delay", "1h", "web");
  const before = await service();
  await button(page, "Restart").click();
  await planned("tsswarm service update --force web");
  await confirm("Restart", "Accepted, in progress");
  assert.equal((await service()).spec.task.forceUpdate, before.spec.task.forceUpdate + 1);
  await button(page, "Pause update").click();
  await confirm("Pause update");
  assert.ok(isPaused((await service()).updateStatus));
  await button(page, "Resume update").click();
  await confirm("Resume update", "Accepted, in progress");
  assert.ok(!isPaused((await service()).updateStatus));
});

test("a service returns to a chosen revision", async () => {
  await page.goto("/services/web/revisions");
  await button(page.getByRole("table"), "Roll back").last().click();
  await planned("tsswarm service rollback --to=1 web");
  await confirm("Roll back");
  assert.deepEqual((await service()).spec.task.container.env, ["KEY=secret", "OLD=1"]);
});

test("an update that the cluster rolls back is reported as a failure", async () => {
  const monitor = ["--update-failure-action", "rollback", "--update-monitor", "5s", "--rollback-monitor", "100ms"];
  await lab.create(
    "fragile",
    ...monitor,
    "--stop-grace-period",
    "1ms",
    DEMO,
    "sh",
    "-c",
    "[ $BAD ] || exec sleep 9999; exit 1",
  );
  await lab.untilRunning("fragile", 1);
  await page.goto("/services/fragile");
  await edit("Environment", { "Name 1": "BAD", "Value of BAD": "1" });
  await button(dialog, "Update").click();
  await dialog.getByText(/Accepted, but it did not succeed/).waitFor();
  await dialog.getByText(/service rolled back/).waitFor();
  assert.deepEqual((await service("fragile")).spec.task.container.env, []);
  await lab.remove("fragile");
});

test("a scheduled job runs now", async () => {
  await page.goto("/services/nightly");
  await button(page, "Run now").first().click();
  assert.equal(await button(page, "Restart").count(), 0);
  await planned("tsswarm service update --force nightly");
  await confirm("Run now", "Accepted");
  await lab.until((view) => view.tasks("nightly").find(({ status }) => status.state === TaskState.COMPLETE));
});

test("a node is drained and activated", async () => {
  const node = (): ReturnType<typeof lab.control.getNode> => lab.control.getNode({ ref: "w1" }, { signal: bound() });
  const { id } = await node();
  await lab.run("service", "scale", "-d", "web=2");
  assert.ok((await lab.untilRunning("web", 2)).some(({ nodeId }) => nodeId === id));
  await page.goto(`/nodes/${id}`);
  await button(page, "Drain").click();
  assert.match(await planned("tsswarm node drain --wait w1"), /w1 → m1/);
  await confirm("Drain");
  assert.ok((await lab.untilRunning("web", 2)).every(({ nodeId }) => nodeId !== id));
  await button(page, "Activate").click();
  await planned("tsswarm node update --availability=active w1");
  await confirm("Activate");
  assert.equal((await node()).spec?.availability, NodeSpec_Availability.ACTIVE);
});

test("a pasted stack is rejected with a local file, and deployed without it", async () => {
  await writeFile(`${lab.scratch}/vars`, "A=1\n");
  const file = "services:\n  api:\n    image: tsswarm/demo:$TAG\n    deploy: { update_config: { monitor: 100ms } }\n";
  await page.goto("/deploy?stack=shop");
  await page.getByLabel("Stack file").fill(`${file}    env_file: ${lab.scratch}/vars\n`);
  await page.getByLabel("Variables").fill("TAG=2");
  await checkPage(page);
  await button(page, "Review").click();
  await page.getByText('stdin:5: env file: a pasted stack cannot read the local file "vars"').waitFor();
  await button(page, "Back").click();
  // Near the size limit, in characters that JSON escapes. Filling the field would take minutes, unlike pasting.
  const large = `# ${'"'.repeat(97)}\n`.repeat(5_200) + file;
  await page.evaluate(`navigator.clipboard.writeText(${JSON.stringify(large)})`);
  await page.getByLabel("Stack file").press("Control+a");
  await page.keyboard.press("Control+v");
  await button(page, "Review").click();
  const plan = await planned('TAG="${TAG?}" tsswarm stack deploy --compose-file=- shop < stack.yml', page);
  assert.match(plan, /\+ service shop_api/);
  await button(page, "Deploy").click();
  await page.getByText("Finished", { exact: true }).waitFor();
  await page.getByText("Stack shop is deployed").waitFor();
  await assert.rejects(lab.run("stack", "config", "--deployed", "shop"), /larger than 256 KiB/);
  assert.equal((await service("shop_api")).spec.task.container.image, "tsswarm/demo:2");
});

test("a deploy that prunes continues after its page is left", async () => {
  await button(page, "Edit the file").click();
  await page.getByLabel("Stack file").press("Control+a");
  await page.keyboard.insertText(`services:\n  other:\n    image: ${DEMO}\n`);
  await page.getByRole("checkbox").check();
  await button(page, "Review").click();
  await page.getByText("- service shop_api").waitFor();
  await button(page, "Deploy").click();
  await page.getByRole("link", { name: "Open the stack" }).waitFor();
  await page.goto("/services/web");
  await lab.run("stack", "wait", "shop");
  assert.equal(await lab.run("stack", "services", "--format", "{{.Name}}", "shop"), "shop_other\n");
});

test("the editor continues from the user's own deploy, even if views lag behind it", async () => {
  const lagging = await page.context().newPage();
  const loaded = new Set<number>();
  let isLagging = false;
  await lagging.routeWebSocket(/./, (route) =>
    route.connectToServer().onMessage((message) => {
      const { id, type } = JSON.parse(String(message)) as { id: number; type: string };
      if (type !== "patch" || !isLagging || !loaded.has(id)) route.send(message);
      if (type === "patch" && !isLagging) loaded.add(id);
    }),
  );
  await lagging.goto("/deploy?stack=shop");
  const editor = lagging.getByRole("textbox", { name: "Stack file" });
  for (const comment of ["# first", "# second"]) {
    await editor.press("Control+End");
    await editor.pressSequentially(`${comment}\n`);
    isLagging = true;
    await button(lagging, "Review").click();
    await button(lagging, "Deploy").click();
    await button(lagging, "Edit the file").click();
  }
  assert.match(await lab.run("stack", "config", "--deployed", "shop"), /other:.*# first\n# second\n$/s);
  await lagging.close();
});

test("a viewer's actions are disabled, with the reason", async () => {
  const viewer = await openViewer(browser, lab);
  await viewer.goto("/services/web");
  await viewer.getByRole("button", { name: "Scale", disabled: true }).press("Enter");
  assert.match(await viewer.locator(":popover-open").innerText(), /requires the deployer or admin role.*a viewer/);
  assert.equal(await viewer.getByRole("dialog").count(), 0);
  // axe takes a popover for the background of the text that it hides, so the two are checked apart.
  await checkPage(viewer, ".denial:popover-open");
  await viewer.keyboard.press("Escape");
  await checkPage(viewer);
  await viewer.close();
});

test("the outcome is unknown if the dashboard stops during an action", async () => {
  await lab.run("service", "update", "-d", "--update-delay", "1h", "web");
  await page.goto("/services/web");
  await button(page, "Restart").click();
  await button(dialog, "Restart").click();
  await dialog.getByText("Accepted, in progress").waitFor();
  dashboard.stop();
  await page.getByText("Sign in to the dashboard").waitFor();
  await dialog.getByText("The outcome is unknown").waitFor();
  assert.doesNotMatch(await dialog.innerText(), /tsswarm service/);
});
