// Nodes on two subnets. Their interfaces have an MTU of 1500, but the router between them passes only 1400 bytes.

import { test } from "node:test";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { topologySuite } from "./support/topology-suite.ts";

const lab = await openTestLab({ name: "routed", workers: 2, topology: "routed" });

topologySuite(lab, { directError: /requires all nodes to be on the same subnet/ });

test("the networks adapt to the router's MTU", async () => {
  let last = "";
  await eventually(
    async () => {
      last = await lab.run("network", "doctor");
      return last.includes("Networks have an MTU of up to 1350,") ? true : undefined;
    },
    () => last,
    { stepMs: 1_000 },
  );
});
