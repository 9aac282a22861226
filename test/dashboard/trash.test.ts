// The Trash page on a real node: a deployer restores a stack with its data, an admin purges, and a viewer only looks.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import { checkPage, launchBrowser, openPage, startDashboardOn } from "../cluster/dashboard/support/browser.ts";
import { row } from "../cluster/dashboard/support/tables.ts";
import { openUser, openViewer } from "../cluster/dashboard/support/viewer.ts";
import { DEMO } from "../cluster/support/network-probes.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { button, finish, review } from "./support/database.ts";

const FILE = `services:
  db:
    image: ${DEMO}
    volumes: ["data:/d"]
    stop_grace_period: 1ms
    deploy:
      update_config: { monitor: 100ms }
volumes:
  data:
`;

const lab = await openTestLab({ name: "dtrash", workers: 0 });
const run = (line: string): Promise<string> => lab.run(...line.split(" "));
writeFileSync(`${lab.scratch}/shop.yml`, FILE);
const [browser] = await Promise.all([launchBrowser(), run(`stack deploy -c ${lab.scratch}/shop.yml shop`)]);
await run("exec shop_db.1 touch /d/saved");
await run(`down -v -p shop -f ${lab.scratch}/shop.yml`);
for (const volume of ["notes", "junk"]) {
  // The trash does not keep the volumes of standalone containers.
  await run(
    `service create --name ${volume} --mode replicated-job --mount src=${volume},dst=/d ${DEMO} touch /d/${volume}`,
  );
  await run(`service rm ${volume}`);
  await run(`volume rm --cluster ${volume}`);
}

test("a viewer sees the rows without actions", async () => {
  const page = await openViewer(browser, lab);
  await page.getByRole("link", { name: "Trash" }).click();
  await row(page, "Trash", "shop_data").waitFor();
  await page.getByRole("columnheader", { name: "Actions" }).waitFor({ state: "detached" });
  assert.equal(await page.getByRole("table").getByRole("button").count(), 0);
});

test("an admin restores a volume under another name, and purges one after typing its name", async () => {
  const page = await openPage(browser, (await startDashboardOn(lab, "m1")).link);
  const dialog = page.getByRole("dialog");
  await page.goto("/trash");
  await row(page, "Trash", "junk").waitFor();
  await checkPage(page);
  await button(row(page, "Trash", "notes"), "Restore").click();
  await dialog.getByLabel("Name").fill("older");
  assert.match(await review(page), /volume notes, removed .*, as older/);
  await finish(page, "Restore");
  assert.match(await run(`run --rm -v older:/d ${DEMO} ls /d`), /notes/);
  await button(row(page, "Trash", "junk"), "Purge").click();
  await dialog.getByText("This deletes volume junk for good.").waitFor();
  assert.ok(await button(dialog, "Purge").isDisabled());
  await dialog.getByLabel("Type junk").fill("junk");
  await finish(page, "Purge");
  await row(page, "Trash", "junk").waitFor({ state: "detached" });
});

test("a deployer restores their stack with its data, and cannot purge", async () => {
  const page = await openUser(browser, lab, ["dana", "--role=deployer", "--stack=shop", "--allow=image=*"]);
  await page.goto("/trash");
  await row(page, "Trash", "shop_data").waitFor();
  await button(page, "Purge").first().waitFor({ state: "detached" });
  await button(row(page, "Trash", "stack"), "Restore").click();
  await finish(page, "Restore");
  assert.match(await run("exec shop_db.1 ls /d"), /saved/);
});
