// Disconnects a node while tasks are created, moved and removed. After it reconnects, real connections verify every
// name, virtual IP and published port on every node.

import { type TestContext, test } from "node:test";
import { systemClock } from "../../proto/base/clock.ts";
import { bound, eventually } from "../cluster/support/timeouts.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { DEMO, NetworkProbes, type Seen } from "../cluster/support/network-probes.ts";

const lab = await openTestLab({ name: "cuts", managers: 1, workers: 2 });
const eyes = await NetworkProbes.open(lab, "app");
const web: Seen = { service: "web", port: 8080 };
const ON_APP = ["--network", "app", "--stop-grace-period", "500ms"];
const CUT_S = [10, 30];

/** Waits until all nodes are correct, and reports the time since `sinceMs`. */
async function settled(
  t: TestContext,
  what: { readonly seen: readonly Seen[]; readonly sinceMs: number },
): Promise<void> {
  let last: readonly string[] = [];
  await eventually(
    async () => {
      last = await eyes.differences(what.seen);
      return last.length === 0 ? true : undefined;
    },
    () => last.join("\n"),
  );
  t.diagnostic(`right everywhere after ${((systemClock.monotonicMs() - what.sinceMs) / 1_000).toFixed(1)} s`);
}

await lab.create("web", "--replicas", "4", "--publish", `${web.port}:80`, ...ON_APP, DEMO);
await lab.untilRunning("web", 4);

for (const seconds of CUT_S)
  test(`names, virtual IPs and ports recover on all nodes after one is disconnected for ${seconds} s`, async (t) => {
    await lab.create("old", "--replicas", "2", ...ON_APP, DEMO);
    await lab.untilRunning("old", 2);
    await settled(t, { seen: [web, { service: "old" }], sinceMs: systemClock.monotonicMs() });
    const cutMs = systemClock.monotonicMs();
    await lab.cut("w2", "both");
    await lab.run("service", "update", "-d", "--force", "--update-parallelism", "4", "--update-monitor", "0s", "web");
    await lab.create("late", "--replicas", "2", ...ON_APP, DEMO);
    await lab.run("service", "scale", "-d", "web=5");
    await lab.run("service", "rm", "old");
    await systemClock.sleep(Math.max(0, seconds * 1_000 - (systemClock.monotonicMs() - cutMs)), bound());
    const sinceMs = systemClock.monotonicMs();
    await lab.heal("w2");
    await settled(t, { seen: [web, { service: "late" }], sinceMs });
    await lab.run("service", "scale", "-d", "web=4");
    await lab.untilRunning("web", 4);
    await lab.remove("late");
  });
