// New connections that are sent to a node that has just died reach a live task when their SYN is retransmitted.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { DEMO, NetworkProbes, urlOf } from "../cluster/support/network-probes.ts";
import type { Ran } from "../cluster/support/program.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";

const CONNECT_S_MAX = 12;

const lab = await openTestLab({ name: "dead", workers: 2 });
const eyes = await NetworkProbes.open(lab, "app");
const placement = ["--replicas", "2", "--replicas-max-per-node", "1", "--constraint", "node.role==worker"];
await lab.create("web", ...placement, "--publish", "8080:80", "--network", "app", DEMO);
await lab.untilRunning("web", 2);

function curl(url: string): readonly string[] {
  return ["curl", "-gsf", "-o", "/dev/null", "-w", "%{time_connect}", "--connect-timeout", `${CONNECT_S_MAX}`, url];
}

/** Each has a round-robin counter of its own. */
const PATHS: readonly (readonly [string, () => Promise<Ran>])[] = [
  ...["m1", "w1"].map(
    (node) => [`the port on ${node}`, () => lab.on("m1", curl(urlOf(lab.address(node), 8080)))] as const,
  ),
  ...(await eyes.truth("web")).virtual.map(
    (address) => [`virtual IP ${address}`, () => eyes.within("m1", [], curl(urlOf(address)))] as const,
  ),
];

function secondsOf({ code, stdout }: Ran): number {
  return code === 0 ? Number(stdout) : Infinity;
}

async function untilReachable(): Promise<void> {
  await eventually(async () => (await eyes.differences([{ service: "web", port: 8080 }])).length === 0 || undefined);
}

test("a connection moves to the next task even if no leader withdraws the dead one", async (t) => {
  assert.equal(PATHS.length, 4);
  await untilReachable();
  await lab.kill("m1");
  await lab.cut("w2", "both");
  t.after(async () => {
    await lab.heal("w2");
    await lab.start("m1");
  });
  const paths = PATHS.map(async ([name, call]) => ({
    name,
    seconds: Math.max(secondsOf(await call()), secondsOf(await call())),
  }));
  const results = await Promise.all(paths);
  t.diagnostic(results.map(({ name, seconds }) => `${name}: ${seconds} s`).join(", "));
  // The SYN is retransmitted after two seconds, or before Linux 6.5 after three.
  for (const { name, seconds } of results) assert.ok(seconds > 1 && seconds < 4.5, `${name} took ${seconds} s`);
});

test("no connection hangs while a node dies under a stream of them", async (t) => {
  await untilReachable();
  await lab.cut("w2", "both");
  const calls: Promise<Ran>[] = [];
  for (let round = 0; round < 24; round += 1) {
    calls.push(...PATHS.map(([, call]) => call()));
    await sleep(250);
  }
  const seconds = (await Promise.all(calls)).map(secondsOf);
  const failed = seconds.filter((each) => each === Infinity).length;
  t.diagnostic(`of ${seconds.length}, ${seconds.filter((each) => each > 1).length} waited and ${failed} failed`);
  t.diagnostic(`the slowest took ${Math.max(...seconds)} s`);
  assert.equal(failed, 0);
});
