// `npm run demo -- --dashboard`: fills the lab with sample services, some of them broken, and serves the dashboard.

import { join, relative } from "node:path";
import { LAB, onManager, show } from "./commands.ts";

const SAMPLE = relative(".", join(import.meta.dirname, "sample"));

/** Resolves after `signal` has stopped the dashboard. */
export async function demonstrateDashboard(signal: AbortSignal): Promise<void> {
  const onM1 = onManager(signal);
  await onM1("tsswarm", "stack", "deploy", "--quiet", "-c", join(SAMPLE, "shop.yml"), "shop");
  await onM1("tsswarm", "stack", "deploy", "--quiet", "-c", join(SAMPLE, "ops.yml"), "ops");
  await onM1("tsswarm", "service", "update", "--detach", "--image", "tsswarm/demo:2", "--canary", "1", "shop_web");
  const create = (name: string, ...words: readonly string[]): Promise<string> =>
    onM1("tsswarm", "service", "create", "--detach", "--name", name, ...words);
  await create("billing", "tsswarm/demo:1", "cat", "/etc/billing.conf");
  await create("trainer", "--reserve-memory", "4T", "tsswarm/demo:1");
  console.log("\nThree things need attention: a canary, a crash loop and a task that fits on no node.");
  console.log(`To see a node fail, run in another terminal: deploy/bin/tsswarm lab power-off --name ${LAB} w1`);
  await show(["tsswarm", "dashboard", "--lab", LAB], signal);
}
