// Signs a browser in as a new user, who connects to the cluster port like a laptop.

import assert from "node:assert/strict";
import type { Browser, Page } from "playwright-core";
import type { TestLab } from "../../support/test-lab.ts";
import { openPage, startDashboard } from "./browser.ts";
import { openForward } from "./forward.ts";

export function openViewer(browser: Browser, lab: TestLab): Promise<Page> {
  return openUser(browser, lab, ["vera", "--role", "viewer"]);
}

/** Takes the arguments of `user create`. */
export async function openUser(
  browser: Browser,
  lab: TestLab,
  [name = "", ...flags]: readonly string[],
): Promise<Page> {
  const forward = await openForward();
  await forward.to(lab, "m1", 2377);
  const file = JSON.parse(await lab.run("user", "create", name, ...flags)) as object;
  const input = JSON.stringify({ ...file, endpoints: [`tcp://127.0.0.1:${forward.port}`] });
  const env = { TSSWARM_CONFIG_DIR: `${lab.scratch}/config` };
  const { code, stderr } = await lab.tsswarm("m1", ["context", "import", name, "-"], { env, input });
  assert.equal(code, 0, stderr);
  return openPage(browser, (await startDashboard(["--context", name, "dashboard", "--port", "0"], env)).link);
}
