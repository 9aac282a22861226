// `npm run demo -- --dashboard`: the sample cluster can be explored, and Ctrl-C removes it.

import assert from "node:assert/strict";
import { test } from "node:test";
import { listLabs } from "../../deploy/lab/lab.ts";
import { runProgram } from "../cluster/support/program.ts";
import { checkPage, launchBrowser, openPage } from "../cluster/dashboard/support/browser.ts";
import { DEMO_MAIN, startDemo } from "./support/demo.ts";

const hasLab = async () => (await listLabs()).some(({ name }) => name === "demo");

const { link, interrupt } = await startDemo();

test("the overview shows the sample's three problems", async () => {
  const page = await openPage(await launchBrowser(), link);
  const attention = page.getByRole("region", { name: "Needs attention" });
  for (const name of ["shop_web", "billing", "trainer"]) await attention.getByText(name).first().waitFor();
  await checkPage(page);
});

test("a second demo fails and leaves the first one's cluster alone", async () => {
  const second = await runProgram([process.execPath, DEMO_MAIN]);
  assert.equal(second.code, 1);
  assert.match(second.stderr, /lab "demo" already exists/);
  assert.equal(await hasLab(), true);
});

test("Ctrl-C removes the cluster", async () => {
  assert.deepEqual(await interrupt(), [0, null]);
  assert.equal(await hasLab(), false);
});
