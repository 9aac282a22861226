// A deployer backs up PostgreSQL in a browser, breaks its data, and restores it.

import assert from "node:assert/strict";
import { test } from "node:test";
import { checkPage, launchBrowser } from "../cluster/dashboard/support/browser.ts";
import { row } from "../cluster/dashboard/support/tables.ts";
import { openUser } from "../cluster/dashboard/support/viewer.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { addDestination, button, deployShop, finish, review, sql } from "./support/database.ts";

const lab = await openTestLab({ name: "trip", workers: 0 });
const [browser] = await Promise.all([launchBrowser(), deployShop(lab), addDestination(lab)]);
const page = await openUser(browser, lab, ["dana", "--role", "deployer", "--stack", "shop"]);
const dialog = page.getByRole("dialog");

test("a deployer backs up their database", async () => {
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
