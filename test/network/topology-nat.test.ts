// Nodes behind 1:1 NAT, whose public addresses are on none of their interfaces. Also a node with a blocked data path.

import assert from "node:assert/strict";
import { test } from "node:test";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { topologySuite } from "./support/topology-suite.ts";

const lab = await openTestLab({ name: "nat", managers: 2, workers: 1, topology: "nat" });

topologySuite(lab, { directError: /203\.0\.113\.\d+ is not an IPv4 address of any interface on this node/ });

async function untilStatuses(expected: string): Promise<void> {
  let last = "";
  await eventually(
    async () => {
      last = await lab.run("node", "ls", "--format", "{{.Hostname}} {{.Status}}");
      return last === expected ? true : undefined;
    },
    () => last,
    { stepMs: 500 },
  );
}

test("a node whose firewall drops VXLAN is degraded until the port is opened, and its peers are not", async () => {
  const drop = "table ip blocked { chain input { type filter hook input priority -200; udp dport 4789 drop; }; }";
  assert.equal((await lab.on("w1", ["nft", drop])).code, 0);
  await untilStatuses("m1 Ready\nm2 Ready\nw1 Degraded\n");
  const listed = await lab.tsswarm("m2", ["node", "ls"]);
  assert.match(listed.stdout, / w1 +Degraded +Active /);
  assert.match(listed.stderr, /^WARNING: no overlay traffic gets through to or from w1: allow the data path port/);
  assert.match(
    await lab.run("node", "inspect", "w1", "--format", "{{.Status.State}}: {{.Status.Message}}"),
    /^ready: no overlay traffic gets through to or from m[12]/,
  );

  assert.equal((await lab.on("w1", ["nft", "delete table ip blocked"])).code, 0);
  await untilStatuses("m1 Ready\nm2 Ready\nw1 Ready\n");
});
