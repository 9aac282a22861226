// The team dashboard behind a route: a browser signs in through a worker's router, on each of two managers.

import assert from "node:assert/strict";
import { test } from "node:test";
import { BIN_DIR } from "../../deploy/lab/process.ts";
import { DASHBOARD_SERVER_NAME } from "../../proto/model/routes/dashboard.ts";
import { launchBrowser, openPage } from "../cluster/dashboard/support/browser.ts";
import { openForward } from "../cluster/dashboard/support/forward.ts";
import type { Ran } from "../cluster/support/program.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { createTestUser } from "../support/manager/users.ts";

/** Browsers resolve it to the loopback address. */
const HOST = "dash.localhost";

// It would take precedence over TSSWARM_CONTEXT_DATA.
delete process.env["TSSWARM_CONTEXT"];
const lab = await openTestLab({ name: "droute", managers: 2, workers: 1 });
const forward = await openForward();
await forward.to(lab, "w1", forward.port);
const origin = `https://${HOST}:${forward.port}`;
const vera = await createTestUser(lab.control, { name: "vera", role: "viewer" });
const browser = await launchBrowser();

const update = (...flags: readonly string[]) => lab.on("m1", [`${BIN_DIR}/tsswarm`, "swarm", "update", ...flags]);

function requestLink(manager: string): Promise<Ran> {
  const env = {
    TSSWARM_CONTEXT_DATA: JSON.stringify({ ...vera.file, endpoints: [`tcp://${lab.address(manager)}:2377`] }),
  };
  return lab.on("w1", ["env", "-u", "TSSWARM_HOST", `${BIN_DIR}/tsswarm`, "dashboard", "--link"], { env });
}

function curl(url: string, to: string): Promise<Ran> {
  const flags = ["-sk", "--noproxy", "*", "-m", "10", "-o", "/dev/null", "-w", "%{http_code}"];
  return lab.on("w1", ["curl", ...flags, "--connect-to", `::${to}`, url]);
}

test("a route without HTTPS is refused", async () => {
  for (const [route, reason] of [
    [HOST, /the dashboard needs a certificate for dash.localhost: set up ACME/],
    [`${HOST},tls=none`, /served only over HTTPS/],
    ["*.dash.localhost,tls=internal", /cannot have a wildcard host/],
    [`${HOST},sticky`, /unknown key "sticky"/],
  ] as const) {
    const { code, stderr } = await update("--dashboard-route", route);
    assert.notEqual(code, 0);
    assert.match(stderr, reason);
  }
});

test("each manager's link signs in on that manager, and the sign-in survives a reload", async () => {
  const set = await update("--router-https-port", `${forward.port}`, "--dashboard-route", `${HOST},tls=internal`);
  assert.equal(set.code, 0, set.stderr);
  assert.ok(set.stdout.includes(`The dashboard is served at ${origin}\n`), set.stdout);
  for (const manager of ["m1", "m2"]) {
    const { code, stderr, stdout } = await requestLink(manager);
    assert.equal(code, 0, stderr);
    assert.ok(stdout.startsWith(`${origin}/`), stdout);
    const page = await openPage(browser, stdout.trim(), { ignoreHTTPSErrors: true });
    await page.goto("/stacks");
    const header = page.getByRole("banner");
    await page.getByText("vera", { exact: true }).first().waitFor();
    await header.or(page.getByRole("navigation")).getByText(manager, { exact: true }).first().waitFor();
    await page.context().close();
  }
});

test("plain HTTP is redirected, and a manager serves the page only to routers", async () => {
  assert.equal((await curl(`http://${HOST}/`, "127.0.0.1:80")).stdout, "308");
  assert.equal((await curl(`${origin}/`, `127.0.0.1:${forward.port}`)).stdout, "200");
  assert.equal((await curl(`https://${DASHBOARD_SERVER_NAME}/`, `${lab.address("m1")}:2377`)).stdout, "000");
});

test("the route works again after a rotation of the root CA, from which its keys are derived", async () => {
  await lab.run("swarm", "ca", "--rotate", "--quiet");
  await eventually(
    async () => (await curl(`${origin}/`, `127.0.0.1:${forward.port}`)).stdout === "200" || undefined,
    () => "the dashboard answers",
  );
});

test("an allow-list applies to the dashboard", async () => {
  assert.equal((await update("--dashboard-route", `${HOST},tls=internal,allow=${lab.address("w1")}`)).code, 0);
  assert.equal((await curl(`${origin}/`, `127.0.0.1:${forward.port}`)).stdout, "403");
  assert.equal((await curl(`${origin}/`, `${lab.address("w1")}:${forward.port}`)).stdout, "200");
});

test("removing the route stops the dashboard and the routers", async () => {
  assert.equal((await update("--dashboard-route", "none")).code, 0);
  assert.match((await requestLink("m1")).stderr, /does not serve the dashboard/);
  await eventually(
    async () => (await curl(`http://${HOST}/`, "127.0.0.1:80")).stdout === "000" || undefined,
    () => "the router stops",
  );
});
