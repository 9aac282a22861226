// Name resolution in a container that the preceding release started, through upgrades, a crash and downgrades.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { DEMO } from "../cluster/support/network-probes.ts";
import { dnsStandIns } from "../cluster/support/processes.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { MixedLab } from "./support/mixed-lab.ts";

// The container runs on a worker, because the only manager could not return to the earlier release.
const mixed = await MixedLab.open({ name: "dns", managers: 1, workers: 1 });
const { lab } = mixed;
const output = `${lab.scratch}/lookups`;

/** How many lookups have been checked. */
let checked = 0;

async function newLookups(): Promise<readonly string[]> {
  const lines = () => (existsSync(output) ? readFileSync(output, "utf8").split("\n").slice(0, -1) : []);
  const before = lines().length;
  await eventually(() => lines().length > before + 10 || undefined);
  const found = lines().slice(checked);
  checked += found.length;
  return found;
}

async function assertResolving(): Promise<void> {
  assert.match([...new Set(await newLookups())].join(), /^client [\d.]+$/);
}

async function upgrade(): Promise<void> {
  await mixed.replace("w1", "current");
  await assertResolving();
}

test("an adopted container resolves names while the upgraded daemon is down", async () => {
  const source = `${import.meta.dirname}/../cluster/support/lookup-loop.c`;
  execFileSync("gcc", ["-static", "-o", `${lab.scratch}/loop`, source], { stdio: "pipe" });
  await mixed.earlier("m1", "network", "create", "-d", "overlay", "app");
  const flags = ["--name", "client", "--network", "app", "--mount", `type=bind,src=${lab.scratch},dst=/probe`];
  // With few source ports, queries keep using conntrack entries that lead to an earlier process's socket.
  flags.push("--sysctl", "net.ipv4.ip_local_port_range=20000 20099", "--constraint", "node.role==worker");
  await mixed.earlier(
    "m1",
    "service",
    "create",
    "-d",
    ...flags,
    DEMO,
    "sh",
    "-c",
    "/probe/loop client >/probe/lookups",
  );
  await assertResolving();
  await upgrade();
  await lab.kill("w1");
  await assertResolving();
  await lab.start("w1");
  await assertResolving();
});

test("a downgrade and another upgrade fail no lookup, and the stand-in yields to the earlier release", async () => {
  await mixed.replace("w1", "earlier");
  await assertResolving();
  await upgrade();
  await mixed.replace("w1", "earlier");
  const count = (program: "node" | "sh") => dnsStandIns(labNodePaths(lab.lab.name, "w1").runDir, program).length;
  // The running daemon keeps one shell waiting, for its own exit.
  await eventually(() => (count("node") === 0 && count("sh") === 1) || undefined);
  await assertResolving();
});
