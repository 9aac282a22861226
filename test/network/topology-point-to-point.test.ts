// Nodes with /32 addresses, behind a gateway that drops packets with any other source address.

import assert from "node:assert/strict";
import { test } from "node:test";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { topologySuite } from "./support/topology-suite.ts";

const lab = await openTestLab({ name: "ptp", workers: 2, topology: "point-to-point" });

topologySuite(lab, { directError: /requires all nodes to be on the same subnet/ });

test("the gateway drops another source address, even if it has a route back", async () => {
  const ping = async (from: string): Promise<string> => {
    await lab.on("w1", ["busybox", "ping", "-c", "1", "-W", "1", "-I", from, lab.address("w2")]);
    return /packets (\d+)/.exec((await lab.on("w2", ["nft", "list table ip seen"])).stdout)?.[1] ?? "";
  };
  const count =
    "table ip seen { chain in { type filter hook prerouting priority 0; icmp type echo-request counter; }; }";
  assert.equal((await lab.on("w2", ["nft", count])).code, 0);
  assert.equal((await lab.on("w1", ["ip", "addr", "add", lab.address("m1"), "dev", "lo"])).code, 0);
  assert.equal(await ping(lab.address("m1")), "0");
  assert.equal(await ping(lab.address("w1")), "1");
});
