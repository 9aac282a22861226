// A daemon can start from a saved network table that lacks running tasks, as after a crash or an upgrade from 0.1.0.

import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { readFile, readdir, writeFile } from "node:fs/promises";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { REPAIR_MS } from "../../agent/network/repair-timer.ts";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { NetworkTableMessage } from "../../proto/gen/networks.ts";
import { DEMO, answering, curl, urlOf } from "../cluster/support/network-probes.ts";
import { runProgram } from "../cluster/support/program.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";

/** Long enough for the daemon's first periodic repair. */
const REPAIRED_MS = REPAIR_MS + 2_000;
const ON_WORKER = "--constraint=node.hostname==w1";

const lab = await openTestLab({ name: "saved", workers: 2 });
const { runDir, stateDir } = labNodePaths(lab.lab.name, "w1");
const TABLE = `${stateDir}/network/table`;

/** Each line has the interface's index, which changes if it is recreated. */
async function interfacesOf(pid: number): Promise<readonly string[]> {
  const { code, stderr, stdout } = await runProgram(["nsenter", "-n", "-t", String(pid), "ip", "-4", "-o", "address"]);
  assert.equal(code, 0, stderr);
  return stdout.trim().split("\n");
}

async function overlayCount(): Promise<number> {
  return (await readdir(`${runDir}/netns`)).filter((name) => name.startsWith("overlay-")).length;
}

/** Returns the PID of the service's only task, on w1. */
async function startTask(name: string, ...flags: string[]): Promise<number> {
  await lab.create(name, ON_WORKER, ...flags, DEMO);
  return (await lab.untilRunning(name, 1))[0]?.status.container?.pid || assert.fail(`${name} has no PID`);
}

async function savedTable(): Promise<Uint8Array> {
  await lab.stop("w1");
  const table = await readFile(TABLE);
  await lab.start("w1");
  return table;
}

async function restartWithoutManager(table: Uint8Array): Promise<void> {
  await lab.kill("m1");
  await lab.kill("w1");
  await writeFile(TABLE, table);
  await lab.start("w1");
}

/** Calls `observe` after w1's first repair, and then starts the manager again. */
async function afterRepair<T>(observe: () => Promise<T>): Promise<T> {
  await sleep(REPAIRED_MS);
  try {
    return await observe();
  } finally {
    await lab.start("m1");
  }
}

await lab.run("network", "create", "--opt", "tsswarm.datapath=direct", "routed");

for (const [when, flags] of Object.entries({ "no other": [], another: ["--network=routed"] }))
  test(`a task that the saved table lacks keeps its interfaces, with ${when} task on its direct network`, async () => {
    await startTask("early", ...flags, "-p", "8001:80");
    const outdated = await savedTable();
    await lab.run("network", "create", "app");
    const pid = await startTask("late", "--network=app", "--network=routed", "-p", "8002:80");
    const before = await interfacesOf(pid);
    assert.deepEqual([before.length, await overlayCount()], [5, 1]);

    await restartWithoutManager(outdated);
    assert.deepEqual(await afterRepair(() => interfacesOf(pid)), before);
    await eventually(() => lab.http("m1", `http://${lab.address("w1")}:8002/`));
    // The overlay would be removed with this task if the daemon had not adopted the other one.
    const visitor = await startTask("visitor", "--network=app");
    await lab.remove("visitor");
    await eventually(() => !existsSync(`/proc/${visitor}`) || undefined);
    await sleep(1_000);
    assert.deepEqual(await interfacesOf(pid), before);
    await lab.remove("early", "late");
    await lab.run("network", "rm", "app");
    await eventually(async () => (await overlayCount()) === 0 || undefined);
  });

test("an overlay stays when the only task that the saved table has on it exits", async () => {
  await lab.run("network", "create", "shared");
  const known = await startTask("known", "--network=shared", "--restart-condition=none");
  const outdated = await savedTable();
  await lab.run("network", "create", "newer");
  const pid = await startTask("unknown", "--network=shared", "--network=newer");
  const before = await interfacesOf(pid);

  await restartWithoutManager(outdated);
  await sleep(REPAIRED_MS);
  process.kill(known, "SIGKILL");
  assert.deepEqual(await afterRepair(() => interfacesOf(pid)), before);
  await lab.remove("known", "unknown");
  await eventually(async () => (await overlayCount()) === 0 || undefined);
});

test("published ports keep working when the saved table lacks the ingress network", async () => {
  await startTask("published", "-p", "8003:80");
  const table = NetworkTableMessage.decode(await savedTable());
  const changes = table.changes.filter(({ item }) => !(item?.$case === "network" && item.value.ingress));
  assert.equal(changes.length, table.changes.length - 1);

  await restartWithoutManager(NetworkTableMessage.encode({ ...table, changes }).finish());
  const response = await afterRepair(() => lab.on("w2", curl(urlOf(lab.address("w1"), 8003), 1)));
  assert.match(answering(response).join(), /^published\.1\./);
  await lab.remove("published");
});

test("an encrypted network keeps working when the saved table lacks the tunnel", async () => {
  const outdated = await savedTable();
  await lab.run("network", "create", "--opt", "encrypted", "private");
  await lab.create("server", "--constraint=node.hostname==w2", "--network=private", DEMO);
  const [address = ""] = (await lab.untilRunning("server", 1))[0]?.networks[0]?.addresses[0]?.split("/") ?? [];
  const pid = await startTask("client", "--network=private");
  const call = async () =>
    answering(await runProgram(["nsenter", "-n", "-t", `${pid}`, ...curl(urlOf(address), 1)]))[0];
  const server = await eventually(call);

  await restartWithoutManager(outdated);
  assert.equal(await afterRepair(call), server);
  await lab.remove("client", "server");
});

test("changes that a read-only disk could not save survive a restart, encryption included", async (t) => {
  const chattr = async (flag: string) => {
    const { code, stderr } = await runProgram(["chattr", flag, TABLE]);
    assert.equal(code, 0, stderr);
  };
  await lab.run("network", "rm", "routed");
  await chattr("+i");
  t.after(() => chattr("-i"));
  await startTask("unsaved", "-p", "8004:80");
  await lab.run("swarm", "update", "--encrypt-data-path");
  // w2 accepts only encrypted ingress traffic now.
  const call = async () => answering(await lab.on("w2", curl(urlOf(lab.address("w2"), 8004), 1)))[0];
  const task = await eventually(call);

  await lab.kill("m1");
  await lab.kill("w1");
  await lab.start("w1");
  assert.equal(await afterRepair(call), task);
  await lab.remove("unsaved");
});
