// 0.1.0 collects no stats. Its nodes are named in the output, and the ports that it published are counted after the
// upgrade.

import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "../../cluster/support/timeouts.ts";
import { DEMO } from "../../cluster/support/network-probes.ts";
import { savedTableLeadsTo } from "../../cluster/support/saved-table.ts";
import { MixedLab } from "../support/mixed-lab.ts";

const mixed = await MixedLab.open({ name: "stats", release: "0.1.0", managers: 1, workers: 1 });

test("an upgraded node counts incoming traffic for a task on a 0.1.0 node", async () => {
  const { lab } = mixed;
  const flags = ["--name", "web", "--constraint", "node.hostname==w1", "-p", "8080:80"];
  await mixed.earlier("m1", "service", "create", "-d", ...flags, DEMO);
  const call = (): Promise<string | undefined> => lab.http("w1", `http://${lab.address("m1")}:8080/`);
  const tasks = await lab.untilRunning("web", 1);
  await eventually(() => savedTableLeadsTo(lab.lab, "m1", tasks) || undefined);
  await mixed.upgrade("m1");
  const { stderr } = await eventually(async () => {
    assert.ok(await call());
    const ran = await lab.tsswarm("m1", ["service", "stats", "--no-stream", "--format", "{{.Connections}}"]);
    return Number(ran.stdout) > 0 ? ran : undefined;
  });
  assert.equal(stderr, "warning: node w1 runs a tsswarm older than 0.2.0: its stats are missing\n");
});
