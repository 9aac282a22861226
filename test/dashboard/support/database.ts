// PostgreSQL as the stack "shop", a backup destination, and the steps of the dialogs that act on volumes.

import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import type { Locator, Page } from "playwright-core";
import type { TestLab } from "../../cluster/support/test-lab.ts";
import { DATA_DIR, IMAGE_CHANGES, postgresArchive } from "../../stateful/support/postgres-image.ts";

const IMAGE = "shop-postgres:1";

/** The service shop_db keeps the table `ledger` in the volume shop_data. */
export const SHOP_FILE = `services:
  db:
    image: ${IMAGE}
    volumes: ["data:${DATA_DIR}"]
    healthcheck:
      test: [CMD, pg_isready, --host=127.0.0.1, --username=postgres]
      start_period: 2m
      start_interval: 200ms
    deploy:
      update_config: { monitor: 100ms }
volumes:
  data:
`;

/** It is named "disk", and is the directory of that name in the lab's scratch directory. */
export async function addDestination(lab: TestLab): Promise<void> {
  const [dir, passphrase] = [`${lab.scratch}/disk`, `${lab.scratch}/passphrase`];
  mkdirSync(dir);
  writeFileSync(passphrase, "correct horse battery staple");
  await lab.run("volume", "destination", "add", "disk", dir, "--passphrase-file", passphrase);
}

export async function deployShop(lab: TestLab): Promise<void> {
  const [archive, file] = [`${lab.scratch}/postgres.tar`, `${lab.scratch}/shop.yml`];
  writeFileSync(archive, postgresArchive(["psql"]));
  writeFileSync(file, SHOP_FILE);
  await lab.run("import", ...IMAGE_CHANGES.flatMap((change) => ["--change", change]), archive, IMAGE);
  await lab.run("stack", "deploy", "-c", file, "shop");
}

/** Fails unless the database serves now. */
export async function sql(lab: TestLab, text: string): Promise<string> {
  return (await lab.run("exec", "shop_db.1", "psql", "-h", "127.0.0.1", "-U", "postgres", "-Atc", text)).trim();
}

export function button(within: Page | Locator, name: string): Locator {
  return within.getByRole("button", { name, exact: true });
}

/** Submits the open form, and returns the dialog's text once it has a plan. */
export async function review(page: Page): Promise<string> {
  const dialog = page.getByRole("dialog");
  await button(dialog, "Review").click();
  await dialog.getByRole("region", { name: "Plan" }).or(dialog.getByRole("alert")).waitFor();
  return dialog.innerText();
}

/** Confirms the plan, and closes the dialog once the action has succeeded. */
export async function finish(page: Page, label: string): Promise<void> {
  const dialog = page.getByRole("dialog");
  await button(dialog, label).click();
  await dialog.getByText("Finished", { exact: true }).or(dialog.getByRole("alert")).waitFor();
  assert.deepEqual(await dialog.getByRole("alert").allTextContents(), []);
  await button(dialog, "Close").click();
}
