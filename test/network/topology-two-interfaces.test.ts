// Nodes with a public and a private interface, and the choice between their addresses.

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { topologySuite } from "./support/topology-suite.ts";

const lab = await openTestLab({ name: "two", workers: 2, topology: "two-interfaces" });

topologySuite(lab, { publicAddress: (node) => lab.address(node).replace("10.77.0.", "203.0.113.") });

async function onW2(...words: readonly string[]): Promise<{ stdout: string; stderr: string }> {
  const ran = await lab.tsswarm("w2", words);
  assert.equal(ran.code, 0, ran.stderr);
  return ran;
}

async function storedAddresses(): Promise<unknown> {
  const file = `${labNodePaths(lab.lab.name, "w2").stateDir}/node/addresses.json`;
  const { advertiseAddr, askedAddr } = JSON.parse(await readFile(file, "utf8")) as Record<string, string>;
  return [advertiseAddr, askedAddr];
}

test("join advertises the address that routes to the manager", async () => {
  assert.deepEqual(await storedAddresses(), ["10.77.0.13:2377", "eth1"]);
});

test("init advertises the default route's address, and mentions the private one on standard error", async () => {
  await lab.remove("web", "files", "eye-app");
  await onW2("swarm", "leave");
  const { stdout, stderr } = await onW2("swarm", "init");
  assert.match(stdout, /^Swarm initialized: [^]* 203\.0\.113\.13:2377\n[^]*follow the instructions\.\n+$/);
  assert.match(
    stderr,
    /^Advertising 203\.0\.113\.13 on eth0, which has the default route\.\n.* 10\.77\.0\.13 on eth1\..*--advertise-addr 10\.77\.0\.13\.\n$/,
  );
  await onW2("swarm", "leave", "--force");
});

test("the Docker API makes the same choices", async () => {
  const post = async (path: string, body: object): Promise<void> => {
    const socket = `${labNodePaths(lab.lab.name, "w2").runDir}/docker.sock`;
    const json = JSON.stringify({ ListenAddr: "0.0.0.0:2377", ...body });
    const ran = await lab.on("w2", ["curl", "-sS", "--fail-with-body", "--unix-socket", socket, "--json", json, path]);
    assert.equal(ran.code, 0, ran.stdout + ran.stderr);
  };
  await post("http://localhost/swarm/init", {});
  assert.deepEqual(await storedAddresses(), ["203.0.113.13:2377", "eth0"]);
  await onW2("swarm", "leave", "--force");
  const token = (await lab.run("swarm", "join-token", "-q", "worker")).trim();
  await post("http://localhost/swarm/join", { RemoteAddrs: [lab.address("m1")], JoinToken: token });
  assert.deepEqual(await storedAddresses(), ["10.77.0.13:2377", "eth1"]);
});
