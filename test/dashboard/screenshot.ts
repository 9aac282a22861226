// `npm run screenshot`: retakes the README's image from the demo cluster. It runs as a test, whose end stops the demo
// and the browser.

import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { launchBrowser, openPage } from "../cluster/dashboard/support/browser.ts";
import { ROOT } from "../support/source-tree.ts";
import { startDemo } from "./support/demo.ts";

const IMAGE = "docs/images/dashboard.png";
/** Until the CPU meters no longer show the start of the cluster and the browser. */
const SETTLE_MS = 25_000;

test(`write ${IMAGE}`, async () => {
  const { link } = await startDemo();
  const page = await openPage(await launchBrowser(), link, { viewport: { width: 1360, height: 980 } });
  await sleep(SETTLE_MS);
  for (const text of [/of \d+ CPUs/, "Cannot be scheduled", "Canary waiting", "Crash loop"])
    await page.getByText(text).first().waitFor();
  await page.screenshot({ path: ROOT + IMAGE, animations: "disabled" });
});
