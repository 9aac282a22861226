// `npm run demo -- --dashboard`: the sample cluster can be explored, and Ctrl-C removes it.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { after, test } from "node:test";
import { listLabs } from "../../deploy/lab/lab.ts";
import { ROOT } from "../support/source-tree.ts";
import { runProgram } from "../cluster/support/program.ts";
import { checkPage, launchBrowser, openPage } from "../cluster/dashboard/support/browser.ts";

const MAIN = `${ROOT}deploy/packaging/demo/main.ts`;
const hasLab = async () => (await listLabs()).some(({ name }) => name === "demo");

const demo = spawn(process.execPath, [MAIN, "--dashboard"], { stdio: ["pipe", "pipe", "inherit"] });
const exited = once(demo, "exit");
after(async () => {
  demo.kill("SIGINT");
  await exited;
});
const link = await new Promise<string>((resolve, reject) => {
  createInterface(demo.stdout)
    .on("line", (line) => line.includes("#sign-in=") && resolve(line.trim()))
    .on("close", () => reject(new Error("the demo printed no link")));
});

test("the overview shows the sample's three problems", async () => {
  const page = await openPage(await launchBrowser(), link);
  const attention = page.getByRole("region", { name: "Needs attention" });
  for (const name of ["shop_web", "billing", "trainer"]) await attention.getByText(name).first().waitFor();
  await checkPage(page);
});

test("a second demo fails and leaves the first one's cluster alone", async () => {
  const second = await runProgram([process.execPath, MAIN]);
  assert.equal(second.code, 1);
  assert.match(second.stderr, /lab "demo" already exists/);
  assert.equal(await hasLab(), true);
});

test("Ctrl-C removes the cluster", async () => {
  demo.kill("SIGINT");
  assert.deepEqual(await exited, [0, null]);
  assert.equal(await hasLab(), false);
});
