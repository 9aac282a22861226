// Tests `network doctor` and key rotation in a cluster across sites. w1 and w2 are behind different NAT routers.

import assert from "node:assert/strict";
import { test } from "node:test";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";

const lab = await openTestLab({ name: "tcmds", topology: "sites", managers: 2, workers: 2 });

/** Runs the doctor until its report has the verdict, and returns the report. */
async function untilDoctor(verdict: RegExp): Promise<string> {
  let report = "";
  return eventually(
    async () => {
      report = (await lab.tsswarm("m1", ["network", "doctor", "--verbose"])).stdout;
      return verdict.test(report) ? report : undefined;
    },
    () => `${verdict} in\n${report}`,
    { boundMs: 60_000 },
  );
}

async function nft(node: string, script: string): Promise<void> {
  const ran = await lab.on(node, ["nft", script]);
  assert.equal(ran.code, 0, ran.stderr);
}

function dropUdp(node: string, port: number): Promise<void> {
  const chain = `chain input { type filter hook input priority -10; udp dport ${port} drop; }`;
  return nft(node, `table inet blocked { ${chain}; }`);
}

test("the doctor advises encrypting the data path for nodes behind NAT, and nothing else", async () => {
  const report = await untilDoctor(/^1 problem found/m);
  assert.match(report, /^1\. Nodes w1 and w2 are behind NAT, .* "tsswarm swarm update --encrypt-data-path"/m);
});

test("with it, the VXLAN port is not needed, and relayed pairs are listed", async () => {
  await lab.run("swarm", "update", "--encrypt-data-path");
  await dropUdp("m2", 4_789);
  const report = await untilDoctor(/^No problems found/m);
  assert.match(report, /path MTU of 1500; WireGuard uses UDP port 4797\.$/m);
  assert.match(report, /^Note: Traffic between w1 \S+ and w2 \S+ in both directions goes through the relay, m\d/m);
  assert.match(report, /^m1 +m2 +ok .* ok +\d+s ago$/m);
  assert.doesNotMatch(report, /cannot get images/);
  assert.match(await lab.run("node", "inspect", "--pretty", "w1"), /Behind NAT:\s+Yes/);
  await nft("m2", "delete table inet blocked");
});

test("a rotation replaces every key, also that of a node that is down, once it returns", async () => {
  const keys = async (): Promise<string[]> => (await lab.run("swarm", "tunnel-key")).match(/\S{43}=/g) ?? [];
  const before = await keys();
  await lab.stop("w2");
  const { code, stderr } = await lab.tsswarm("m1", ["swarm", "tunnel-key", "--rotate"]);
  assert.deepEqual([code, stderr.includes("these nodes are down: w2.")], [1, true], stderr);
  assert.deepEqual(
    (await keys()).map((key) => before.includes(key)),
    [false, false, false, true],
  );
  await lab.start("w2");
  await eventually(async () => ((await keys()).some((key) => before.includes(key)) ? undefined : true));
  await untilDoctor(/^No problems found/m);
});

test("the doctor names a blocked tunnel port", async () => {
  await lab.run("node", "update", "--relay", "m1");
  await dropUdp("m2", 4_797);
  const report = await untilDoctor(/^1 problem found/m);
  assert.match(report, /^1\. WireGuard \(UDP port 4797\) does not get through between m2 \S+ and any of the 3 other/m);
  await nft("m2", "delete table inet blocked");
});
