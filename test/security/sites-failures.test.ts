// Tests how a cluster across sites recovers from failures. w1 and w3 share a NAT router, w2 has another, and w4 none.

import assert from "node:assert/strict";
import { test } from "node:test";
import { labNodePaths, siteNamespace } from "../../deploy/lab/lab.ts";
import { NodeStatus_State } from "../../proto/gen/objects.ts";
import { sharesRouter } from "../../proto/model/network/nat.ts";
import { runProgram } from "../cluster/support/program.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { Sites } from "./support/sites.ts";

const lab = await openTestLab({ name: "relay", topology: "sites", workers: 4 });
const sites = new Sites(lab);

async function onRouter(site: string, ...words: readonly string[]): Promise<void> {
  const ran = await runProgram(["ip", "netns", "exec", siteNamespace(lab.lab.name, site), ...words]);
  assert.equal(ran.code, 0, ran.stderr);
}

function untilDown(name: string, hostAnswers: true | undefined): Promise<unknown> {
  return lab.until((view) =>
    view
      .nodes()
      .find(
        ({ description, status }) =>
          description.hostname === name && status.state === NodeStatus_State.DOWN && status.hostAnswers === hostAnswers,
      ),
  );
}

async function assertHostStaysUp(name: string): Promise<void> {
  await untilDown(name, true);
  // The leader would have given up on an unresponsive host by now.
  await new Promise((resolve) => setTimeout(resolve, 7_000));
  await untilDown(name, true);
}

async function bringBack(name: string): Promise<void> {
  await lab.start(name);
  await lab.until((view) =>
    view
      .nodes()
      .find(({ description, status }) => description.hostname === name && status.state === NodeStatus_State.READY),
  );
}

test("without a tunnel, a host that shares its router counts as up while its daemon is down", async () => {
  // The nodes' own addresses are stored only once a feature has raised the format level.
  await lab.run("swarm", "update", "--encrypt-data-path");
  await lab.run("swarm", "update", "--encrypt-data-path=false");
  await lab.until((view) =>
    view.nodes().find((node) => node.description.hostname === "w3" && sharesRouter(node, view.nodes())),
  );
  await lab.kill("w3");
  await assertHostStaysUp("w3");
  await bringBack("w3");
});

test("paths survive a restart of the daemon", async () => {
  await lab.run("swarm", "update", "--encrypt-data-path");
  await sites.createNetwork();
  await sites.untilRelays("w1", "w2", ["m1"]);
  await sites.untilRelays("w1", "w3", []);
  await lab.kill("w1");
  assert.deepEqual([await sites.reaches("w1", "w2"), await sites.reaches("w1", "w3")], [true, true]);
  await lab.start("w1");
  assert.deepEqual(await sites.relaysOf("w1", "w3"), []);
  assert.deepEqual(await sites.relaysOf("w1", "w2"), ["m1"]);
});

test("a designated relay replaces the managers, and another takes over when it is lost", async () => {
  await lab.run("node", "update", "--relay", "w4");
  await sites.untilRelays("w1", "w2", ["w4"]);
  await lab.run("node", "update", "--relay", "m1");
  await lab.cut("w4", "both");
  await sites.untilRelays("w1", "w2", ["m1"]);
  await lab.heal("w4");
  await sites.untilConnected(["w1", "w2", "w4"]);
});

test("the tunnel recovers from a reboot of a reachable node and from new keys", async () => {
  await lab.powerOff("w4");
  await lab.start("w4");
  await lab.run("swarm", "tunnel-key", "--rotate");
  const address = await lab.until(
    (view) => view.nodes().find(({ description }) => description.hostname === "w4")?.ingressAddresses[0],
  );
  const ping = [
    "nsenter",
    `--net=${labNodePaths(lab.lab.name, "w2").runDir}/netns/tunnel`,
    "busybox",
    "ping",
    "-c1",
    "-W1",
    address.replace(/\/.*/, ""),
  ];
  await eventually(async () => ((await runProgram(ping)).code === 0 ? true : undefined));
  await sites.untilConnected(["m1", "w1", "w2", "w3"]);
});

test("neighbors use the relay while their direct path is blocked", async () => {
  const rule = `table ip block { chain in { type filter hook input priority 0; ip saddr ${lab.address("w3")} drop; }; }`;
  assert.equal((await lab.on("w1", ["nft", rule])).code, 0);
  await sites.untilRelays("w1", "w3", ["m1"]);
  assert.equal((await lab.on("w1", ["nft", "delete table ip block"])).code, 0);
  await sites.untilRelays("w1", "w3", []);
});

test("a site whose public address changes is reached again", async () => {
  await onRouter(
    "site-b",
    "sh",
    "-ec",
    "ip addr flush eth0; ip addr add 203.0.113.222/24 dev eth0; ip route add default via 203.0.113.1",
  );
  await sites.untilConnected(["m1", "w1", "w2"]);
  await lab.until((view) => view.nodes().find(({ status }) => status.addr === "203.0.113.222"));
});

test("a worker's host counts as up while it responds, and not because its router does", async () => {
  await lab.kill("w2");
  await assertHostStaysUp("w2");
  await lab.cut("w2", "both");
  await untilDown("w2", undefined);
});

test("a worker's host still counts as up when its daemon has missed the leader's new key", async () => {
  await lab.kill("w3");
  await untilDown("w3", true);
  const { code, stderr } = await lab.tsswarm("m1", ["swarm", "tunnel-key", "--rotate"]);
  assert.equal(code, 1);
  assert.match(stderr, /w3/);
  await assertHostStaysUp("w3");
  await bringBack("w3");
});
