// A cluster with default settings: init and join check the tunnel, and encryption outlasts a power loss and a restore.

import assert from "node:assert/strict";
import { existsSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { labNodePaths, nodeOf } from "../../deploy/lab/lab.ts";
import { demoImage } from "../../deploy/lab/demo-image.ts";
import { loadImage } from "../../deploy/lab/cluster.ts";
import { startNodes } from "../../deploy/lab/up-down.ts";
import { DEMO } from "../cluster/support/network-probes.ts";
import { runProgram } from "../cluster/support/program.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { bound, eventually } from "../cluster/support/timeouts.ts";

const lab = await openTestLab({ name: "wgnew", workers: 2, up: startNodes });

async function on(node: string, line: string): Promise<string> {
  const ran = await lab.tsswarm(node, line.split(" "));
  assert.equal(ran.code, 0, `${line}: ${ran.stderr}`);
  return ran.stdout.trim();
}

async function rejected(node: string, line: string, error: RegExp): Promise<void> {
  const ran = await lab.tsswarm(node, line.split(" "));
  assert.equal(ran.code, 1, ran.stdout);
  assert.match(ran.stderr, error);
  assert.ok(!existsSync(`${labNodePaths(lab.lab.name, node).stateDir}/node`));
}

async function sh(node: string, script: string): Promise<void> {
  const ran = await lab.on(node, ["sh", "-ec", script]);
  assert.equal(ran.code, 0, ran.stderr);
}

/** A VXLAN device takes the port without a process. */
async function withPortTaken(node: string, body: () => Promise<void>): Promise<void> {
  await sh(node, "ip link add holder up type vxlan id 9 dstport 4797");
  await body().finally(() => sh(node, "ip link del holder"));
}

/** Like ufw, it lets replies in. */
async function withPortBlocked(node: string, body: () => Promise<void>): Promise<void> {
  const rules = "type filter hook input priority 0; ct state established accept; udp dport 4797 drop;";
  await sh(node, `nft 'table inet blocked { chain input { ${rules} }; }'`);
  await body().finally(() => sh(node, "nft delete table inet blocked"));
}

async function joinLine(role: string): Promise<string> {
  return `swarm join --token ${await on("m1", `swarm join-token -q ${role}`)} ${lab.address("m1")}:2377`;
}

/** The only task runs on w2, so a response from w1 has crossed the tunnel. */
function untilServed(): Promise<string> {
  return eventually(() => lab.http("w2", `http://${lab.address("w1")}:8080/`));
}

test("init encrypts, and names the opt-out if it cannot", async () => {
  await withPortTaken("m1", () => rejected("m1", "swarm init", /port 4797 is in use.*--encrypt-data-path=false/));
  await on("m1", "swarm init");
  assert.equal(await on("m1", "network inspect -f {{.Encrypted}} ingress"), "true");
});

test("a join fails if the tunnel's port is taken or blocked, and leaves no node", async () => {
  const [worker, manager] = [await joinLine("worker"), await joinLine("manager")];
  await withPortTaken("w1", () => rejected("w1", worker, /did not join.*port 4797 is in use/));
  await withPortBlocked("w1", () =>
    rejected("w1", manager, /4797\/udp is blocked from the manager to this host at \S+: /),
  );
  await withPortBlocked("m1", () =>
    rejected("w1", worker, /4797\/udp is blocked from this host to the manager at \S+: /),
  );
  assert.equal(await on("m1", "node ls --format {{.Hostname}}"), "m1");
  await Promise.all(["w1", "w2"].map((node) => on(node, worker)));
});

test("after a power loss of all nodes, the tunnel returns without a manager, and tasks with one", async () => {
  await loadImage(lab.lab, nodeOf(lab.lab, "w2"), demoImage(), bound());
  await on("m1", `service create -d --name web --constraint node.hostname==w2 --restart-delay 0s -p 8080:80 ${DEMO}`);
  await untilServed();
  const inTunnel = ["nsenter", `--net=${labNodePaths(lab.lab.name, "w1").runDir}/netns/tunnel`];
  const address = await lab.until(
    (view) => view.nodes().find(({ description }) => description.hostname === "w2")?.ingressAddresses[0],
  );
  for (const node of ["m1", "w1", "w2"]) await lab.powerOff(node);
  await Promise.all(["w1", "w2"].map((node) => lab.start(node)));
  const ping = [...inTunnel, "busybox", "ping", "-c1", "-W1", address.replace(/\/.*/, "")];
  await eventually(async () => (await runProgram(ping)).code === 0 || undefined);
  await lab.start("m1");
  await untilServed();
});

test("a node that reboots without a quorum serves published ports again", async () => {
  for (const node of ["m1", "w1"]) await lab.powerOff(node);
  await lab.start("w1");
  await untilServed();
  await lab.start("m1");
});

test("a locked disk has no tunnel key", async () => {
  const copy = `${labNodePaths(lab.lab.name, "m1").stateDir}/node/tunnel-key`;
  assert.ok(existsSync(copy));
  await on("m1", "swarm update --autolock");
  assert.ok(!existsSync(copy));
  await on("m1", "swarm update --autolock=false");
  await eventually(() => existsSync(copy) || undefined);
});

test("applying a backup from before encryption keeps it and its port", async () => {
  const [file, passphrase] = [`${lab.scratch}/state`, `${lab.scratch}/passphrase`];
  writeFileSync(passphrase, "a long passphrase for this test");
  await on("m1", "swarm update --encrypt-data-path=false");
  await on("m1", `system backup --passphrase-file ${passphrase} -o ${file}`);
  await on("m1", "swarm update --encrypt-data-path --tunnel-port 5000");
  await lab.replaceHosts(["m1"]);
  await on("m1", `system restore --apply --passphrase-file ${passphrase} ${file}`);
  await eventually(
    async () => /Encrypt Data Path: true\n +Tunnel Port: +5000\n/.test(await on("m1", "info")) || undefined,
  );
  await untilServed();
});
