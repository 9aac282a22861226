// Signing in through a real OpenID provider, in a browser, on a manager's own dashboard address.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { type TestContext, afterEach, test } from "node:test";
import type { Page } from "playwright-core";
import { BIN_DIR } from "../../deploy/lab/process.ts";
import { labUp } from "../../deploy/lab/up-down.ts";
import { checkPage, launchBrowser, openPage } from "../cluster/dashboard/support/browser.ts";
import { openForward } from "../cluster/dashboard/support/forward.ts";
import { setUpSso, signInAs, visit } from "../cluster/dashboard/support/sso.ts";
import { runProgram } from "../cluster/support/program.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { bound } from "../cluster/support/timeouts.ts";
import { createTestUser } from "../support/manager/users.ts";

const HOSTILE = "<img src=x onerror=alert(1)>";

// It would take precedence over TSSWARM_CONTEXT_DATA.
delete process.env["TSSWARM_CONTEXT"];
const [forward, toClusterPort] = [await openForward(), await openForward()];
const origin = `https://localhost:${forward.port}`;
const daemonFlags = { m1: ["--dashboard-addr", "0.0.0.0", "--dashboard-url", origin] };
const lab = await openTestLab({
  name: "sso",
  workers: 0,
  up: (planned) => labUp({ ...planned, daemonFlags }, bound()),
});
lab.adopt({ ...lab.lab, daemonFlags });
await Promise.all([forward.to(lab, "m1", 7443), toClusterPort.to(lab, "m1", 2377)]);
const endpoints = [`127.0.0.1:${toClusterPort.port}`];
await createTestUser(lab.control, { name: "support", role: "viewer", sso: ["group=support"], endpoints });
const ada = await createTestUser(lab.control, { name: "ada", role: "admin", sso: ["email=ada@example.com"] });
const provider = await setUpSso(lab, { origin, lifetimeMs: 12_000 });
const browser = await launchBrowser();
afterEach(() => Promise.all(browser.contexts().map((context) => context.close())));

function setAccount(name: string, ...groups: readonly string[]): void {
  provider.accounts.set(name, { email: `${name}@example.com`, email_verified: true, groups });
}

async function signIn(name: string, ...groups: readonly string[]): Promise<Page> {
  setAccount(name, ...groups);
  const page = await visit(browser, provider, `${origin}/nodes`);
  await signInAs(page, name);
  await showsNodes(page);
  return page;
}

const showsNodes = (page: Page) => page.getByRole("link", { name: "m1", exact: true }).waitFor();
const isSignedOut = (page: Page) => page.getByRole("button", { name: "Sign in with 127.0.0.1" }).waitFor();

const CLI_ENV = { TSSWARM_CONFIG_DIR: `${lab.scratch}/cli` };

async function startLogin(t: TestContext) {
  const words = ["context", "login", "--no-open", "--name", "work", origin];
  const child = spawn(`${BIN_DIR}/tsswarm`, words, { env: { ...process.env, ...CLI_ENV } });
  t.after(() => child.kill());
  const exited = once(child, "exit");
  for await (const line of createInterface(child.stderr)) {
    const url = /https:\S+#\S+/.exec(line)?.[0];
    if (url !== undefined) return { exited, page: await visit(browser, provider, url) };
  }
  throw new Error("context login printed no URL");
}

test("a member of a group signs in with its role, and returns to the page that they opened", async () => {
  setAccount("sam", "support");
  const page = await visit(browser, provider, `${origin}/nodes?q=m1`);
  await page.getByText("Sign in with a link").click();
  await checkPage(page);
  await signInAs(page, "sam");
  await showsNodes(page);
  assert.equal(page.url(), `${origin}/nodes?q=m1`);
  await page.getByText("viewer", { exact: true }).waitFor();
  assert.deepEqual(await page.evaluate("Object.keys(localStorage)"), ["tsswarm.session"]);
  assert.match(await lab.run("audit", "--filter", "action=sign-in"), /sam@example.com as support/);
  await page.getByRole("button", { name: "Sign out" }).click();
  await isSignedOut(page);
});

test("an unverified address and a cancelled sign-in are rejected, with the reason as text", async () => {
  provider.accounts.set("mallory", { email: "ada@example.com", email_verified: false });
  const page = await visit(browser, provider, origin);
  await signInAs(page, "Cancel");
  await page.getByText("rejected the sign-in: access_denied").waitFor();
  await signInAs(page, "mallory");
  await page.getByText(/has no access to this cluster.*has not verified the address ada@example.com/).waitFor();
  provider.accounts.set("mallory", { email: HOSTILE });
  await signInAs(page, "mallory");
  await page.getByText(HOSTILE).waitFor();
  await isSignedOut(page);
  await checkPage(page);
  assert.equal(await page.evaluate("localStorage.length"), 0);
});

test("removing a user or losing a group signs out only those affected", async () => {
  await createTestUser(lab.control, { name: "temp", role: "admin", sso: ["email=tom@example.com"] });
  const [tom, lou, sam] = [await signIn("tom"), await signIn("lou", "support"), await signIn("sam", "support")];
  setAccount("lou");
  await lab.run("user", "rm", "temp");
  await Promise.all([isSignedOut(tom), isSignedOut(lou)]);
  await sam.reload();
  await showsNodes(sam);
});

test("`context login` gets a working context after approval, and fails when it is cancelled", async (t) => {
  setAccount("cleo", "support");
  const cancelled = await startLogin(t);
  await cancelled.page.getByText("Approve only if you just ran").waitFor();
  await checkPage(cancelled.page);
  await cancelled.page.getByRole("button", { name: "Cancel" }).click();
  assert.deepEqual(await cancelled.exited, [1, null]);

  const { exited, page } = await startLogin(t);
  await signInAs(page, "cleo");
  assert.deepEqual(await exited, [0, null]);
  const words = [`${BIN_DIR}/tsswarm`, "--context", "work", "node", "ls"];
  const { stderr, stdout } = await runProgram(words, { env: { ...process.env, ...CLI_ENV } });
  assert.match(stdout, /m1/, stderr);
});

test("while the provider is down, sign-ins expire, and links work even after a restart", async () => {
  const page = await signIn("ada");
  provider.outage = (_request, response) => response.writeHead(503).end();
  await page.getByText("Your sign-in has expired").waitFor();
  await page.getByRole("button", { name: /^Sign in with/ }).click();
  await page.getByText("identity provider failed: unexpected response with status 503").waitFor();

  provider.outage = () => undefined;
  await lab.kill("m1");
  await lab.start("m1");
  await (await visit(browser, provider, origin)).getByRole("button", { name: /^Sign in with/ }).click();
  const env = { TSSWARM_CONTEXT_DATA: JSON.stringify(ada.file) };
  const link = await lab.on("m1", ["env", "-u", "TSSWARM_HOST", `${BIN_DIR}/tsswarm`, "dashboard", "--link"], { env });
  assert.equal(link.code, 0, link.stderr);
  const linked = await openPage(browser, link.stdout.trim(), { ignoreHTTPSErrors: true });
  await linked.goto("/nodes");
  await showsNodes(linked);
});
