// Single sign-on behind the dashboard's route, where any of three managers may get a browser's requests.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Page } from "playwright-core";
import { DASHBOARD_MANAGER_PATH } from "../../proto/model/routes/dashboard.ts";
import { launchBrowser } from "../cluster/dashboard/support/browser.ts";
import { openForward } from "../cluster/dashboard/support/forward.ts";
import { setUpSso, signInAs, visit } from "../cluster/dashboard/support/sso.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { createTestUser } from "../support/manager/users.ts";

/** Browsers resolve it to the loopback address. */
const HOST = "dash.localhost";
const managers = ["m1", "m2", "m3"];

const lab = await openTestLab({ name: "dsso", managers: 3, workers: 0 });
const forward = await openForward();
await forward.to(lab, "m1", forward.port);
const origin = `https://${HOST}:${forward.port}`;
await createTestUser(lab.control, { name: "support", role: "viewer", sso: ["group=support"] });
await lab.run("swarm", "update", "--router-https-port", `${forward.port}`, "--dashboard-route", `${HOST},tls=internal`);
const provider = await setUpSso(lab, { origin, managers });
provider.accounts.set("sam", { groups: ["support"] });
const browser = await launchBrowser();

const idOf = async (node: string) => (await lab.run("node", "inspect", "--format", "{{.ID}}", node)).trim();

/** Returns the manager that the cookie selects. */
async function signIn(page: Page): Promise<string | undefined> {
  await signInAs(page, "sam");
  await page.getByText("viewer", { exact: true }).waitFor();
  await page.goto("/nodes");
  await page.getByRole("link", { name: "m2", exact: true }).waitFor();
  return (await page.context().cookies(origin))[0]?.value;
}

test("signing in ties the browser to the manager that answered", async () => {
  const page = await visit(browser, provider, origin);
  assert.ok((await Promise.all(managers.map(idOf))).includes((await signIn(page)) ?? ""));
  await page.context().close();
});

test("each manager signs users in, and another takes over when it fails", async () => {
  for (const manager of managers) {
    const id = await idOf(manager);
    const page = await visit(browser, provider, origin + DASHBOARD_MANAGER_PATH + id);
    assert.equal(await signIn(page), id);
    if (manager === "m3") {
      await lab.kill("m3");
      await eventually(async () => (await lab.tsswarm("m1", ["node", "ls"])).code === 0 || undefined);
      assert.notEqual(await signIn(page), id);
    }
    await page.context().close();
  }
});
