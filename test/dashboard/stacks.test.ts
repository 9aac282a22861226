// Editing, deploying, cancelling and removing stacks in a browser, with the effects checked through the CLI.

import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { test } from "node:test";
import type { Locator, Page } from "playwright-core";
import { checkPage, launchBrowser, openPage, startDashboardOn } from "../cluster/dashboard/support/browser.ts";
import { openUser, openViewer } from "../cluster/dashboard/support/viewer.ts";
import { DEMO } from "../cluster/support/network-probes.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";

const HOSTILE = "<img src=x onerror=alert(1)>";
const IDLE = `services:\n  web:\n    image: ${DEMO}\n    deploy: { replicas: 0 }\n`;
const STUCK = IDLE.replace("replicas: 0", 'placement: { constraints: ["node.labels.none==1"] }');

const lab = await openTestLab({ name: "stackui", workers: 0 });
const browser = await launchBrowser();
const page = await openPage(browser, (await startDashboardOn(lab, "m1")).link);
const dialog = page.getByRole("dialog");
const editor = page.getByRole("textbox", { name: "Stack file" });
const path = `${lab.scratch}/compose.yaml`;
await writeFile(`${lab.scratch}/local`, "A=1\n");

const button = (name: string, scope: Page | Locator = page): Locator =>
  scope.getByRole("button", { name, exact: true });
const follow = (name: string): Promise<void> => page.getByRole("link", { name, exact: true }).last().click();
const shown = (text: string | RegExp, on = page): Promise<void> => on.getByText(text).first().waitFor();
const stored = (stack: string): Promise<string> => lab.run("stack", "config", "--deployed", stack);

async function deploy(stack: string, text: string, ...flags: readonly string[]): Promise<void> {
  await writeFile(path, text);
  await lab.run("stack", "deploy", "-c", path, ...flags, stack);
}

async function append(text: string, to = editor): Promise<void> {
  await to.press("Control+End");
  await to.pressSequentially(text);
}

async function submit(outcome = "Finished", on = page): Promise<void> {
  await button("Review", on).click();
  await button("Deploy", on).click();
  await shown(outcome, on);
}

function asksBeforeUnload(): Promise<boolean> {
  return page.evaluate(`!dispatchEvent(new Event("beforeunload", { cancelable: true }))`);
}

test("an edit keeps the file's encoding and its local secret, and no variable's value stays in the page", async () => {
  const uses = '    environment: ["KEY=${KEY:-none}"]\n    secrets: [key]\nsecrets:\n  key: { file: ./local }\n';
  const file = `\uFEFF# ${HOSTILE}\n${IDLE}${uses}`.replaceAll("\n", "\r\n");
  await writeFile(`${lab.scratch}/vars`, "KEY=first\n");
  await deploy("shop", file, "--env-file", `${lab.scratch}/vars`);
  await lab.run("service", "update", "-d", "--label-add", "note=hunter2", "--workdir", `/${HOSTILE}`, "shop_web");
  await page.goto("/stacks/shop");
  await follow("Edit and deploy");
  await shown("labels[note]: <hidden>");
  await shown(`task.container.dir: /${HOSTILE}`);
  await shown("secret key keeps its current content");
  await shown("This file needs KEY");
  await button("Line 6").waitFor();
  await checkPage(page);
  await page.getByLabel("Variables").fill("KEY=hunter2");
  await button("Line 6").waitFor({ state: "detached" });
  await append("# edited\n");
  await submit();
  await checkPage(page);
  assert.doesNotMatch(await page.content(), /hunter2/);
  assert.equal(await stored("shop"), `${file}# edited\r\n`);
  assert.match(await lab.run("service", "inspect", "shop_web"), /KEY=hunter2/);
  await button("Edit the file").click();
  assert.equal(await page.getByLabel("Variables").inputValue(), "");
  assert.equal(await asksBeforeUnload(), false);
});

test("an error is marked at its line and reached with the keyboard", async () => {
  await page.goto("/deploy?example=1");
  await shown("nginx:alpine");
  await editor.press("Control+a");
  await editor.pressSequentially("services:\n");
  await editor.fill(IDLE.replace("deploy", `"${HOSTILE}"`));
  await page.getByRole("alert").getByText(HOSTILE).waitFor();
  assert.match((await page.locator(".cm-lintRange-error").allInnerTexts()).join(""), /^"<img.* }$/);
  for (const key of ["Tab", "Enter", "Control+/"]) await page.keyboard.press(key);
  await page.getByRole("alert").waitFor({ state: "detached" });
  await button("Discard my edits").click();
  await shown("nginx:alpine");
  await checkPage(page);
});

test("edits outlast navigation and a lost connection, and replace another user's deploy only with consent", async () => {
  await deploy("blog", IDLE);
  await page.goto("/deploy?stack=blog");
  await append("# mine\n");
  assert.equal(await asksBeforeUnload(), true);
  await page.evaluate(`{
    const { send } = WebSocket.prototype;
    WebSocket.prototype.send = function () { WebSocket.prototype.send = send; this.close(); };
  }`);
  await follow("blog");
  await shown(/^blog_web$/);
  await follow("Continue editing");
  await button("Review").click();
  await shown("unchanged.");
  await deploy("blog", `${IDLE}# theirs\n`);
  await button("Deploy").click();
  await shown("was replaced while you were editing");
  assert.equal(await stored("blog"), `${IDLE}# theirs\n`);
  await button("Back").click();
  await shown("deployed release 2 while you were editing");
  assert.ok(await button("Review").isDisabled());
  await checkPage(page);
  await button("Continue with my file").click();
  await submit();
  assert.equal(await stored("blog"), `${IDLE}# mine\n`);
});

test("an earlier file is deployed with a message, a release is rolled back, and a variable is stored", async () => {
  await page.goto("/stacks/blog/releases");
  await follow("Release 2");
  await shown("# theirs");
  await checkPage(page);
  await follow("Deploy this file");
  await page.getByLabel("Message").fill(HOSTILE);
  await submit();
  assert.equal(await stored("blog"), `${IDLE}# theirs\n`);
  await deploy("blog", `${IDLE}    hostname: wrong\n`);
  await page.goto("/stacks/blog/releases");
  await shown(HOSTILE);
  await checkPage(page);
  await button("Roll back to 4").click();
  await button("Review", dialog).click();
  await shown("data is not rolled back");
  await button("Roll back", dialog).click();
  await shown("Finished");
  await shown("Undone by 6");
  assert.doesNotMatch(await lab.run("service", "inspect", "--pretty", "blog_web"), /wrong/);
  await button("Close", dialog).click();
  await follow("Variables");
  await button("Add variable").click();
  await dialog.getByLabel("Name").fill("KEY");
  await dialog.getByLabel("Value").fill("hunter2");
  await button("Review", dialog).click();
  await button("Save", dialog).click();
  await shown("Finished");
  await button("Close", dialog).click();
  await button("Show KEY").waitFor();
  assert.doesNotMatch(await page.content(), /hunter2/);
  await button("Show KEY").click();
  const value = page.getByRole("table", { name: "Variables" }).locator("code, [role=alert]");
  assert.equal(await value.innerText(), "hunter2");
  await checkPage(page);
});

test("a cancelled deploy is rolled back, and its file can be corrected", async () => {
  await page.goto("/deploy?stack=blog");
  await editor.fill(STUCK);
  await submit("Accepted, in progress");
  await button("Cancel deploy").click();
  await shown("tsswarm stack cancel blog");
  await checkPage(page);
  await button("Roll back", dialog).click();
  await shown("Finished");
  await button("Close", dialog).click();
  await shown("stack blog was rolled back");
  assert.doesNotMatch(await lab.run("service", "inspect", "--pretty", "blog_web"), /node\.labels/);
  await button("Edit the file").click();
  await shown("node.labels.none");
  await button("Discard my edits").click();
});

test("a new stack's file outlasts a first deploy that is rolled back after its page is left", async () => {
  await page.goto("/deploy");
  await page.getByLabel("Stack name").fill("fresh");
  await editor.fill(STUCK);
  await submit("Accepted, in progress");
  await follow("Open the stack");
  await lab.run("stack", "cancel", "fresh");
  await follow("Edit and deploy");
  await shown("node.labels.none");
});

test("a project of `up` is edited in both its files", async () => {
  await writeFile(path, IDLE);
  await writeFile(`${lab.scratch}/more.yaml`, "services:\n  web:\n    hostname: one\n");
  await lab.run("up", "-p", "wiki", "-f", path, "-f", `${lab.scratch}/more.yaml`);
  await page.goto("/deploy?stack=wiki");
  await editor.first().fill(`${IDLE}    typo: 1\n`);
  await editor.first().locator(".cm-lintRange-error").first().waitFor();
  await editor.first().press("Control+z");
  await editor.last().fill("services:\n  web:\n    hostname: two\n");
  await submit();
  await shown("tsswarm up --project-name=wiki --file=compose.yaml --file=more.yaml");
  assert.match(await lab.run("service", "inspect", "wiki_web"), /"two"/);
});

test("the page says when there is no file, and when the file needs a local one", async () => {
  await lab.create("bare", "--replicas", "0", "--label", "com.docker.stack.namespace=bare", DEMO);
  await page.goto("/stacks/bare/file");
  await shown("No file is stored");
  await deploy("bare", `${IDLE}    env_file: local\n`);
  await shown("needs local files that the browser does not have");
  await follow("Edit and deploy");
  await button("Line 5").waitFor();
});

test("a deploy that fails without a rollback shows as failed", async () => {
  const file = `${STUCK}  next: { image: "${DEMO}", depends_on: [web] }\n`;
  await assert.rejects(deploy("broken", file, "--no-rollback", "--timeout", "2s"), /partly deployed/);
  await page.goto("/stacks");
  await page.getByRole("row", { name: /^broken Deploy failed/ }).waitFor();
  await follow("broken");
  await page.locator(".page-header").getByText("Deploy failed").waitFor();
  await page.getByRole("row", { name: "service broken_web Failed" }).waitFor();
  await page.getByRole("row", { name: "service broken_next Skipped" }).waitFor();
  await checkPage(page);
});

test("a stack shows its URL and expiry, and its removal names what is lost and what stays", async () => {
  const uses =
    '    volumes: ["data:/data"]\n    secrets: [key]\n    x-tsswarm: { routes: [{ hosts: [pr.test], port: 80, tls: none }] }\n';
  await deploy("pr", `${IDLE}${uses}volumes: { data: {} }\nsecrets: { key: { file: ./local } }\n`, "--expires", "3d");
  await page.goto("/stacks?q=pr.test");
  await page.getByRole("row", { name: /^pr Expires in . days.*http:\/\/pr\.test/ }).waitFor();
  await checkPage(page);
  await follow("pr");
  await page.locator(".page-header").getByRole("link", { name: "http://pr.test" }).waitFor();
  await checkPage(page);
  await button("Remove").click();
  await shown("These volumes stay only until the stack expires: pr_data.");
  assert.deepEqual(await dialog.getByRole("listitem").allInnerTexts(), [
    "- service pr_web",
    "- secret pr_key",
    "- network pr_default",
  ]);
  assert.ok(await button("Remove", dialog).isDisabled());
  await page.getByLabel("Type pr to confirm").fill("pr");
  await checkPage(page);
  await button("Remove", dialog).click();
  await shown("Finished");
  assert.doesNotMatch((await lab.run("service", "ls")) + (await lab.run("secret", "ls")), /pr_/);
});

test("a deployer manages only their own stacks, and a viewer none", async () => {
  const deployer = await openUser(browser, lab, ["dora", "--role", "deployer", "--stack", "blog"]);
  await deploy("busy", STUCK, "--detach");
  const viewer = await openViewer(browser, lab);
  await viewer.goto("/stacks/busy/file");
  await shown("Only admins and the stack's deployers can read its file", viewer);
  for (const name of ["Cancel deploy", "Remove", "Edit and deploy"]) assert.ok(await button(name, viewer).isDisabled());
  await checkPage(viewer);
  for (const [list, name] of [
    ["stacks", "blog"],
    ["services", "blog_web"],
  ]) {
    await deployer.goto(`/${list}`);
    await shown(/^blog_web$/, deployer);
    assert.deepEqual(await deployer.locator("tbody tr > :first-child a").allInnerTexts(), [name]);
  }
  await deployer.goto("/deploy?stack=blog");
  await append("# dora\n", deployer.getByRole("textbox", { name: "Stack file" }));
  await submit("Finished", deployer);
  assert.match(await stored("blog"), /# dora/);
  await deploy("blog", STUCK, "--detach");
  await deployer.goto("/stacks/blog");
  await button("Cancel deploy", deployer).click();
  await button("Roll back", deployer).click();
  await shown("Finished", deployer);
  await button("Close", deployer).click();
  await button("Remove", deployer).click();
  await deployer.getByLabel("Type blog to confirm").fill("blog");
  await button("Remove", deployer.getByRole("dialog")).click();
  await shown("Finished", deployer);
  assert.doesNotMatch(await lab.run("service", "ls"), /blog_/);
});
