// The dashboard that managers serve to users, and `tsswarm dashboard` with a user's context and for a lab. m1 has it off,
// m2 uses the user CA, and m3 a supplied certificate.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import { after, afterEach, test } from "node:test";
import { connect } from "node:tls";
import type { Page } from "playwright-core";
import { BIN_DIR, daemonPid } from "../../deploy/lab/process.ts";
import { labUp } from "../../deploy/lab/up-down.ts";
import { writeServerCertificate } from "../support/fixtures/server-certificate.ts";
import { type TestUser, createTestUser } from "../support/manager/users.ts";
import { DEMO } from "../cluster/support/network-probes.ts";
import { type Ran, runProgram } from "../cluster/support/program.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { bound, eventually } from "../cluster/support/timeouts.ts";
import { checkPage, launchBrowser, openPage, startDashboard } from "../cluster/dashboard/support/browser.ts";
import { openForward } from "../cluster/dashboard/support/forward.ts";

const PORT = 7443;
const SECRET = "hunter2";
/** Chromium trusts only the CAs of its account, so Node verifies the certificates instead. */
const UNVERIFIED = { ignoreHTTPSErrors: true };

// It would take precedence over TSSWARM_CONTEXT_DATA.
delete process.env["TSSWARM_CONTEXT"];
const dir = mkdtempSync(`${tmpdir()}/tsswarm-team-`);
after(() => rmSync(dir, { recursive: true }));
const files = { cert: `${dir}/cert.pem`, key: `${dir}/key.pem` };
const suppliedCa = await writeServerCertificate(files);
const [toM2, toM3, toClusterPort] = [await openForward(), await openForward(), await openForward()];
const served = (port: number) => ["--dashboard-addr", "0.0.0.0", "--dashboard-url", `https://localhost:${port}`];
const daemonFlags = {
  m2: served(toM2.port),
  m3: [...served(toM3.port), "--dashboard-cert", files.cert, "--dashboard-key", files.key],
};
const lab = await openTestLab({
  name: "team",
  managers: 3,
  workers: 0,
  up: (planned) => labUp({ ...planned, daemonFlags }, bound()),
});
lab.adopt({ ...lab.lab, daemonFlags });
await Promise.all([toM2.to(lab, "m2", PORT), toM3.to(lab, "m3", PORT), toClusterPort.to(lab, "m2", 2377)]);
const vera = await createTestUser(lab.control, { name: "vera", role: "viewer" });
const ada = await createTestUser(lab.control, { name: "ada", role: "admin" });
await lab.create("web", "--replicas", "0", "--env", `PASSWORD=${SECRET}`, DEMO);
const browser = await launchBrowser();
afterEach(() => Promise.all(browser.contexts().map((context) => context.close())));

function runAs(user: TestUser, nodes: readonly string[], flag: string): Promise<Ran> {
  const endpoints = nodes.map((node) => `tcp://${lab.address(node)}:2377`);
  const env = { TSSWARM_CONTEXT_DATA: JSON.stringify({ ...user.file, endpoints }) };
  return lab.on("m2", ["env", "-u", "TSSWARM_HOST", `${BIN_DIR}/tsswarm`, "dashboard", flag], { env });
}

async function linkFor(user: TestUser, ...nodes: readonly string[]): Promise<string> {
  const { code, stderr, stdout } = await runAs(user, nodes, "--link");
  assert.equal(code, 0, stderr);
  return stdout.trim();
}

async function signIn(user: TestUser, node: string): Promise<Page> {
  const page = await openPage(browser, await linkFor(user, node), UNVERIFIED);
  await page.getByText(user.user.spec.name, { exact: true }).first().waitFor();
  return page;
}

async function verify(port: number, ca: string): Promise<void> {
  const socket = connect({ host: "127.0.0.1", port, servername: "localhost", ca });
  await once(socket, "secureConnect").finally(() => socket.destroy());
}

/** The process that listens on the dashboard's port. */
async function serverPid(node: string): Promise<number | undefined> {
  const pid = /pid=(\d+)/.exec((await lab.on(node, ["ss", "-Htlnp", `sport = :${PORT}`])).stdout)?.[1];
  return pid === undefined ? undefined : Number(pid);
}

async function untilListening(node: string, isExpected: boolean): Promise<void> {
  const check = async () => ((await serverPid(node)) !== undefined) === isExpected || undefined;
  await eventually(check, () => `${node} listens: ${isExpected}`, { stepMs: 200 });
}

/** Everything that the server sends for the service's settings. */
async function receivedSettings(page: Page): Promise<string> {
  let received = "";
  page.on("websocket", (socket) => socket.on("framereceived", ({ payload }) => (received += payload.toString())));
  await page.goto("/services/web/settings");
  return eventually(() => (received.includes("PASSWORD=") ? received : undefined));
}

test("it is off by default, and --link finds a manager that serves it", async () => {
  assert.equal(await serverPid("m1"), undefined);
  const { code, stderr } = await runAs(vera, ["m1"], "--link");
  assert.equal(code, 1);
  assert.match(stderr, /manager m1 does not serve the dashboard: start its daemon with --dashboard-addr/);
  assert.ok((await linkFor(vera, "m1", "m2")).startsWith(`https://localhost:${toM2.port}/#`));
});

test("root gets no link", async () => {
  const { code, stderr, stdout } = await lab.tsswarm("m2", ["dashboard", "--link"]);
  assert.deepEqual([code, stdout], [1, ""]);
  assert.match(stderr, /signs in only users, never root: use the --context of a user/);
});

test("the certificate is from the context's CA, or the supplied one, which can be renewed", async () => {
  const userCa = (await runAs(vera, ["m2"], "--ca")).stdout;
  await verify(toM2.port, userCa);
  await signIn(vera, "m3");
  await verify(toM3.port, suppliedCa);
  await assert.rejects(verify(toM3.port, userCa));
  writeFileSync(files.key, "half written");
  await linkFor(vera, "m3");
  await verify(toM3.port, suppliedCa);
  const renewedCa = await writeServerCertificate(files);
  await linkFor(vera, "m3");
  await verify(toM3.port, renewedCa);
});

test("the server is an unprivileged child with an empty environment", async () => {
  const pid = await serverPid("m2");
  const status = readFileSync(`/proc/${pid}/status`, "utf8");
  assert.match(status, new RegExp(`^PPid:\\s+${daemonPid(lab.lab, "m2")}$`, "m"));
  assert.match(status, /^Uid:(\s+65534){4}\nGid:(\s+65534){4}$/m);
  assert.match(status, /^Groups:\s*$/m);
  assert.match(status, /^CapEff:\s+0+$/m);
  assert.doesNotMatch(readFileSync(`/proc/${pid}/environ`, "utf8"), /PATH|PROXY/);
});

test("calls are made as the user: a viewer's data is masked, and an admin's is not", async () => {
  assert.ok(!(await receivedSettings(await signIn(vera, "m2"))).includes(SECRET));
  assert.ok((await receivedSettings(await signIn(ada, "m2"))).includes(SECRET));
});

test("the audit log names the user of a denied call", async () => {
  const unaware = await signIn(vera, "m2");
  // A page that does not know its permissions makes the call.
  await unaware.addInitScript(`{
    const { send } = WebSocket.prototype;
    WebSocket.prototype.send = function (text) { if (!text.includes('"permissions"')) send.call(this, text); };
  }`);
  await unaware.goto("/services/web/logs");
  const words = ["audit", "--filter", "user=vera", "--format", "{{.Node}} {{.Action}} {{.Target}} {{.Address}}"];
  await eventually(async () => /^m2 denied Logs dashboard$/m.exec(await lab.run(...words)) ?? undefined);
  assert.match(await lab.run(...words), /^m2 sign-in dashboard link \S+:\d+$/m);
});

test("a deployer deploys and opens a terminal as themselves, until they lose the role", async () => {
  const page = await signIn(
    await createTestUser(lab.control, { name: "dora", role: "deployer", stacks: ["shop"] }),
    "m2",
  );
  const click = (name: string) => page.getByRole("button", { name, exact: true }).click();
  await page.goto("/deploy?stack=other");
  await page.getByText("You have no access to stack other").waitFor();
  await page.goto("/deploy?stack=shop");
  const deploy = "{ update_config: { monitor: 100ms } }";
  await page.getByLabel("Stack file").fill(`services: { api: { image: "${DEMO}", deploy: ${deploy} } }`);
  await click("Review");
  await click("Deploy");
  await page.getByText("Finished", { exact: true }).waitFor();
  const [task] = await lab.untilRunning("shop_api", 1);
  await page.goto(`/tasks/${task?.id}/terminal`);
  await click("Connect");
  await page
    .locator(".xterm-rows")
    .getByText(/\/ [#$]/)
    .waitFor();
  const audit = await lab.run("audit", "--filter", "user=dora", "--format", "{{.Action}} {{.Target}} {{.Address}}");
  assert.match(audit, /^exec .*shop_api.* dashboard$/m);

  await lab.run("user", "update", "--role", "viewer", "dora");
  await page.getByText("viewer", { exact: true }).waitFor();
  // The page discards what it showed with the old role, including the terminal.
  await page.getByText("This requires the deployer or admin role, and you are a viewer.").waitFor();
  assert.equal(await page.locator(".xterm-rows").count(), 0);
  await lab.run("stack", "rm", "shop");
});

test("a draft survives its user's new session, but not another user or a sign-out in another tab", async () => {
  const bea = await createTestUser(lab.control, { name: "bea", role: "admin" });
  const page = await signIn(ada, "m2");
  const tab = await page.context().newPage();
  const editor = page.getByLabel("Stack file");
  const untilUser = async (user: TestUser): Promise<void> => {
    await tab.goto("about:blank");
    await tab.goto(await linkFor(user, "m2"));
    for (const each of [tab, page]) await each.getByText(user.user.spec.name, { exact: true }).first().waitFor();
  };
  await page.goto("/deploy");
  await editor.fill(`# ${SECRET}`);
  process.kill((await serverPid("m2")) ?? assert.fail("it listens"), "SIGKILL");
  await page.getByText("The session has ended").waitFor();
  await untilUser(ada);
  assert.match(await editor.innerText(), new RegExp(SECRET));

  await untilUser(bea);
  assert.doesNotMatch(await editor.innerText(), new RegExp(SECRET));

  await editor.fill(`# ${SECRET}`);
  await tab.getByRole("button", { name: "Sign out" }).click();
  await page.getByText("You signed out").waitFor();
  await untilUser(bea);
  assert.doesNotMatch(await editor.innerText(), new RegExp(SECRET));
});

test("a link works once", async () => {
  const link = await linkFor(vera, "m2");
  await openPage(browser, link, UNVERIFIED);
  const second = await browser.newPage(UNVERIFIED);
  await second.goto(link);
  await second.getByText("The link was already used").waitFor();
});

test("removing a user signs their page out, and only theirs", async () => {
  const page = await signIn(await createTestUser(lab.control, { name: "gone", role: "admin" }), "m2");
  const other = await signIn(vera, "m2");
  await lab.run("user", "rm", "gone");
  await page.getByText("This credential was rotated or its user was removed").waitFor();
  await checkPage(page);
  await other.goto("/services");
  await other.getByRole("link", { name: "web", exact: true }).waitFor();
});

test("a page is signed out when its credential expires", async () => {
  const page = await signIn(await createTestUser(lab.control, { name: "rita", role: "viewer" }), "m2");
  await lab.run("user", "rotate", "--grace", "1s", "rita");
  await page.getByText("The credential of user rita has expired").waitFor();
});

test("a server that is killed is replaced", async () => {
  const [daemon, pid] = [daemonPid(lab.lab, "m2"), await serverPid("m2")];
  assert.ok(pid !== undefined);
  process.kill(pid, "SIGKILL");
  await eventually(async () => ((await serverPid("m2")) ?? pid) !== pid || undefined);
  await signIn(vera, "m2");
  assert.equal(daemonPid(lab.lab, "m2"), daemon);
});

test("`tsswarm dashboard` serves a user's context on loopback, until the user is suspended", async () => {
  const { file } = await createTestUser(lab.control, { name: "lou", role: "viewer" });
  const context = { ...file, endpoints: [`tcp://127.0.0.1:${toClusterPort.port}`] };
  const { link, stop } = await startDashboard(["dashboard"], { TSSWARM_CONTEXT_DATA: JSON.stringify(context) });
  const page = await openPage(browser, link);
  await page.getByText("lou", { exact: true }).first().waitFor();
  assert.ok(!(await receivedSettings(page)).includes(SECRET));
  await lab.run("user", "update", "--suspend", "lou");
  await page.getByRole("heading", { name: "Sign in to the dashboard" }).waitFor();
  await page.getByText("User lou is suspended").waitFor();
  stop();
});

test("`tsswarm dashboard` avoids a used port, prints a link for Enter, and ends on Ctrl-C", async (t) => {
  const words = ["dashboard", "--lab", lab.lab.name];
  const first = await startDashboard(words);
  const { port } = new URL(first.link);
  const taken = await runProgram([`${BIN_DIR}/tsswarm`, ...words, "--port", port]);
  assert.match(taken.stderr, /cannot listen on port \d+: .*choose another --port/);

  const env = { ...process.env, USER: "me", SUDO_USER: undefined, SSH_CONNECTION: "192.0.2.9 50000 192.0.2.1 22" };
  const child = spawn(`${BIN_DIR}/tsswarm`, words, { env });
  t.after(() => child.kill());
  const hints = text(child.stderr);
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  const link = String((await lines.next()).value);
  assert.notEqual(new URL(link).port, port);
  child.stdin.write("\n");
  const another = String((await lines.next()).value);
  assert.notEqual(another, link);
  await openPage(browser, another);
  child.kill("SIGINT");
  assert.deepEqual(await once(child, "exit"), [0, null]);
  assert.match(await hints, /ssh -N -L (\d+):127.0.0.1:\1 me@192.0.2.1$/m);
  first.stop();
});

test("under `lab exec`, it says to use --lab", async () => {
  const script = `"$0" dashboard 2>&1 | { read -r line; echo "$line"; kill -INT 0; }`;
  const { stdout } = await lab.on("m1", ["setsid", "--wait", "sh", "-c", script, `${BIN_DIR}/tsswarm`]);
  assert.ok(stdout.includes(`Run "tsswarm dashboard --lab ${lab.lab.name}" on the host`), stdout);
});

test("it is served only while the node is a manager", async () => {
  await lab.run("node", "demote", "m3");
  await untilListening("m3", false);
  const { stderr } = await lab.tsswarm("m3", ["dashboard"]);
  assert.match(stderr, /this node is not a manager/);
  await lab.run("node", "promote", "m3");
  await untilListening("m3", true);
  await signIn(vera, "m3");
});

test("a lost quorum signs nobody out, and --lab moves on to another manager", async () => {
  const team = await signIn(vera, "m2");
  await team.goto("/services");
  await Promise.all([lab.kill("m1"), lab.kill("m3")]);
  await untilListening("m3", false);
  await team
    .getByText(/quorum/)
    .first()
    .waitFor();
  const local = await openPage(browser, (await startDashboard(["dashboard", "--lab", lab.lab.name])).link);
  await local.goto("/services");
  await local
    .getByText(/quorum/)
    .first()
    .waitFor();

  const deploy = async (name: string) => {
    const create = () => lab.tsswarm("m3", ["service", "create", "-d", "--name", name, "--replicas", "0", DEMO]);
    await eventually(async () => {
      const { code, stderr } = await create();
      return code === 0 || stderr.includes("already exists") || undefined;
    });
  };
  await Promise.all([lab.start("m1"), lab.start("m3")]);
  await deploy("after-quorum");
  for (const page of [team, local]) await page.getByRole("link", { name: "after-quorum" }).waitFor();
  await lab.kill("m2");
  await deploy("after-failover");
  await local.getByRole("link", { name: "after-failover" }).waitFor();
});
