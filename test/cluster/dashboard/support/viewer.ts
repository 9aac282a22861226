// Signs a browser in as a user with the viewer role, who connects to the cluster port like a laptop.

import assert from "node:assert/strict";
import type { Browser, Page } from "playwright-core";
import type { TestLab } from "../../support/test-lab.ts";
import { openPage, startDashboard } from "./browser.ts";
import { openForward } from "./forward.ts";

export async function openViewer(browser: Browser, lab: TestLab): Promise<Page> {
  const forward = await openForward();
  await forward.to(lab, "m1", 2377);
  const file = JSON.parse(await lab.run("user", "create", "vera", "--role", "viewer")) as object;
  const input = JSON.stringify({ ...file, endpoints: [`tcp://127.0.0.1:${forward.port}`] });
  const env = { TSSWARM_CONFIG_DIR: `${lab.scratch}/config` };
  const { code, stderr } = await lab.tsswarm("m1", ["context", "import", "vera", "-"], { env, input });
  assert.equal(code, 0, stderr);
  return openPage(browser, (await startDashboard(["--context", "vera", "dashboard", "--port", "0"], env)).link);
}
