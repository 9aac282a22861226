// Finds and awaits the content of tables and lists in a page.

import { isDeepStrictEqual } from "node:util";
import type { Locator, Page } from "playwright-core";
import { eventually } from "../../support/timeouts.ts";

export function row(page: Page, table: string, text: string): Locator {
  return page.getByRole("table", { name: table, exact: true }).getByRole("row").filter({ hasText: text });
}

/** Waits until the matching elements have exactly these texts, in this order. */
export async function untilTexts(elements: Locator, expected: readonly string[]): Promise<void> {
  let found: readonly string[] = [];
  await eventually(
    async () => {
      found = (await elements.allTextContents()).map((text) => text.trim());
      return isDeepStrictEqual(found, expected) ? true : undefined;
    },
    () => `the page shows ${JSON.stringify(expected)} instead of ${JSON.stringify(found)}`,
    { boundMs: 60_000, stepMs: 50 },
  );
}
