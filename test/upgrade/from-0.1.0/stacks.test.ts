// Stacks during a rolling manager upgrade: a deploy is rejected entirely until every manager supports stacks.

import assert from "node:assert/strict";
import { test } from "node:test";
import { DEMO } from "../../cluster/support/network-probes.ts";
import { MixedLab } from "../support/mixed-lab.ts";
import { eventually } from "../../cluster/support/timeouts.ts";

const mixed = await MixedLab.open({ name: "stacks", release: "0.1.0", managers: 2, workers: 0 });
const { lab } = mixed;
const input = JSON.stringify({ services: { web: { image: DEMO, stop_grace_period: "1s" } } });
const deploy = (node: string): ReturnType<typeof lab.tsswarm> =>
  lab.tsswarm(node, ["stack", "deploy", "-d", "-c", "-", "shop"], { input });

test("a deploy changes nothing while a manager runs the earlier release, and says why", async () => {
  // The leader runs the earlier release, and transfers leadership when restarted.
  for (const change of [() => mixed.upgrade("m2"), () => mixed.takeBack("m1")]) {
    await change();
    const { code, stderr } = await deploy("m2");
    assert.equal(code, 1);
    assert.match(stderr, /upgrade|older|version/i);
  }
  assert.doesNotMatch(await lab.run("network", "ls"), /shop/);
});

test("the deploy is accepted once the last manager is upgraded", async () => {
  await mixed.upgrade("m1");
  await eventually(async () => (await deploy("m2")).code === 0 || undefined);
  await lab.untilRunning("shop_web", 1);
});
