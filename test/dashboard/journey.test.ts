// Without the CLI, a deployer signs in, edits a stack, backs up its PostgreSQL, breaks the data, and restores it.

import assert from "node:assert/strict";
import { test } from "node:test";
import { labUp } from "../../deploy/lab/up-down.ts";
import { checkPage, launchBrowser } from "../cluster/dashboard/support/browser.ts";
import { row } from "../cluster/dashboard/support/tables.ts";
import { openForward } from "../cluster/dashboard/support/forward.ts";
import { setUpSso, signInAs, visit } from "../cluster/dashboard/support/sso.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { bound } from "../cluster/support/timeouts.ts";
import { SHOP_FILE, addDestination, button, deployShop, finish, review, sql } from "./support/database.ts";

const forward = await openForward();
const origin = `https://localhost:${forward.port}`;
const daemonFlags = { m1: ["--dashboard-addr", "0.0.0.0", "--dashboard-url", origin] };
const lab = await openTestLab({
  name: "trip",
  workers: 0,
  up: (planned) => labUp({ ...planned, daemonFlags }, bound()),
});
await forward.to(lab, "m1", 7443);
const [browser] = await Promise.all([launchBrowser(), deployShop(lab), addDestination(lab)]);
await lab.run("user", "create", "--role", "deployer", "--stack", "shop", "--sso", "group=shop-team", "shop-devs");
const provider = await setUpSso(lab, { origin });
provider.accounts.set("dana", { email: "dana@example.com", email_verified: true, groups: ["shop-team"] });
const page = await visit(browser, provider, `${origin}/stacks/shop`);
const dialog = page.getByRole("dialog");

test("a deployer signs in through the provider, and edits and deploys their stack", async () => {
  await signInAs(page, "dana");
  await page.getByRole("link", { name: "Edit and deploy" }).click();
  const editor = page.getByRole("textbox", { name: "Stack file" });
  await editor.getByText("image").click();
  await page.keyboard.press("End");
  await page.keyboard.type("\nenvironment: [PGAPPNAME=edited]");
  const edited = SHOP_FILE.replace("    volumes:", "    environment: [PGAPPNAME=edited]\n$&");
  await checkPage(page);
  await button(page, "Review").click();
  await page.getByRole("region", { name: "Plan" }).getByText("PGAPPNAME").waitFor();
  await button(page, "Deploy").click();
  await page.getByText("Finished", { exact: true }).waitFor();
  assert.equal(await sql(lab, "SHOW application_name"), "edited");
  assert.equal(await lab.run("stack", "config", "--deployed", "shop"), edited);
  assert.match(await lab.run("service", "history", "shop_db"), /dana@example\.com/);
});

test("they back up their database", async () => {
  await sql(lab, "INSERT INTO ledger SELECT n, 'paid' FROM generate_series(1, 5000) n");
  await page.getByRole("link", { name: "Volumes" }).click();
  await page.getByRole("link", { name: "shop_data" }).click();
  await button(page, "Back up").click();
  assert.match(await review(page), /\+ backup of shop_data on m1 in disk/);
  await finish(page, "Back up");
});

test("they restore it after its table is dropped, and it serves as soon as the restore has finished", async () => {
  await sql(lab, "DROP TABLE ledger");
  await button(row(page, "Backups", "disk"), "Restore").click();
  assert.match(
    await review(page),
    /data of shop_data on m1, with everything written since 20\d\d-[^]*service shop_db: stop/,
  );
  assert.ok(await button(dialog, "Restore").isDisabled());
  await checkPage(page);
  await dialog.getByLabel("Type shop_data to confirm").fill("shop_data");
  await finish(page, "Restore");
  assert.equal(await sql(lab, "SELECT count(*) FROM ledger WHERE payload = 'paid'"), "5000");
  await row(page, "Moves and restores", "Restore backup").getByText("Complete").waitFor();
  await checkPage(page);
});
