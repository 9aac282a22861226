// Tests one cluster across sites: w1 and w3 behind one NAT router, w2 behind another, and w4 with a public address.

import assert from "node:assert/strict";
import { test } from "node:test";
import { siteNamespace } from "../../deploy/lab/lab.ts";
import { NodeStatus_State } from "../../proto/gen/objects.ts";
import { runProgram } from "../cluster/support/program.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { Sites, sitesSuite } from "./support/sites.ts";

const lab = await openTestLab({ name: "sites", topology: "sites", managers: 2, workers: 4 });
const sites = new Sites(lab);
const WORKERS = ["w1", "w2", "w3", "w4"];

async function onRouter(site: string, ...words: readonly string[]): Promise<void> {
  const ran = await runProgram(["ip", "netns", "exec", siteNamespace(lab.lab.name, site), ...words]);
  assert.equal(ran.code, 0, ran.stderr);
}

/** Waits until the traffic between the nodes passes exactly these relays. */
async function untilRelays(from: string, to: string, relays: readonly string[]): Promise<void> {
  let found: readonly string[] = [];
  await eventually(
    async () => {
      if (!(await sites.reaches(from, to))) return undefined;
      found = await sites.relaysOf(from, to);
      return found.join() === relays.join() ? true : undefined;
    },
    () => `${from} reaches ${to} through [${relays.join()}], not [${found.join()}]`,
    { boundMs: 60_000 },
  );
}

test("without the tunnel, a transfer from a worker behind NAT fails with the fix", async () => {
  await sites.importImage("w2", "early:1");
  await lab.create("early", "--constraint=node.hostname==w1", "--restart-condition=none", "early:1", "/busybox");
  const error = await lab.until((view) => view.tasks("early").find(({ status }) => status.error !== "")?.status.error);
  assert.match(error, /w2 is behind NAT.*tsswarm swarm update --encrypt-data-path/);
  await lab.remove("early");
});

sitesSuite(lab, sites);

test("only traffic between sites passes the relay, which is a manager", async () => {
  assert.match((await sites.relaysOf("w1", "w2")).join(), /^m\d$/);
  await untilRelays("w1", "w3", []);
  await untilRelays("w4", "w2", []);
  assert.deepEqual(await sites.relaysOf("m1", "w4"), []);
});

test("paths survive a restart of the daemon", async () => {
  await lab.kill("w1");
  assert.deepEqual([await sites.reaches("w1", "w2"), await sites.reaches("w1", "w3")], [true, true]);
  await lab.start("w1");
  assert.deepEqual(await sites.relaysOf("w1", "w3"), []);
  assert.match((await sites.relaysOf("w1", "w2")).join(), /^m\d$/);
});

test("a designated relay replaces the managers, and another takes over when it is lost", async () => {
  await lab.run("node", "update", "--relay", "w4");
  await untilRelays("w1", "w2", ["w4"]);
  await lab.run("node", "update", "--relay", "m2");
  await lab.cut("w4", "both");
  await untilRelays("w1", "w2", ["m2"]);
  await lab.heal("w4");
  await sites.untilConnected(WORKERS);
});

test("neighbors use the relay while their direct path is blocked", async () => {
  const rule = `table ip block { chain in { type filter hook input priority 0; ip saddr ${lab.address("w3")} drop; }; }`;
  assert.equal((await lab.on("w1", ["nft", rule])).code, 0);
  await untilRelays("w1", "w3", ["m2"]);
  assert.equal((await lab.on("w1", ["nft", "delete table ip block"])).code, 0);
  await untilRelays("w1", "w3", []);
});

test("a site whose public address changes is reached again", async () => {
  await onRouter(
    "site-b",
    "sh",
    "-ec",
    "ip addr flush eth0; ip addr add 203.0.113.222/24 dev eth0; ip route add default via 203.0.113.1",
  );
  await sites.untilConnected(["m1", "w1", "w2", "w4"]);
  await lab.until((view) => view.nodes().find(({ status }) => status.addr === "203.0.113.222"));
});

test("a worker's host counts as up while it responds, and not because its router does", async () => {
  const until = (hostAnswers: true | undefined): Promise<unknown> =>
    lab.until((view) =>
      view
        .nodes()
        .find(
          ({ description, status }) =>
            description.hostname === "w2" &&
            status.state === NodeStatus_State.DOWN &&
            status.hostAnswers === hostAnswers,
        ),
    );
  await lab.kill("w2");
  await until(true);
  // The leader would have given up on an unresponsive host by now.
  await new Promise((resolve) => setTimeout(resolve, 7_000));
  await until(true);
  await lab.cut("w2", "both");
  await until(undefined);
});
