// A daemon can start from a saved network table that lacks running tasks, as after a full disk or an upgrade from 0.1.0.

import assert from "node:assert/strict";
import { readFile, readdir, writeFile } from "node:fs/promises";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { DEMO } from "../cluster/support/network-probes.ts";
import { runProgram } from "../cluster/support/program.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";

/** Long enough for the daemon's first periodic repair. */
const REPAIRED_MS = 12_000;
const ON_WORKER = "--constraint=node.hostname==w1";

const lab = await openTestLab({ name: "saved", workers: 1 });
const { runDir, stateDir } = labNodePaths(lab.lab.name, "w1");
const TABLE = `${stateDir}/network/table`;

/** Each line has the interface's index, which changes if it is recreated. */
async function interfacesOf(pid: number | undefined): Promise<readonly string[]> {
  const { code, stderr, stdout } = await runProgram(["nsenter", "-n", "-t", String(pid), "ip", "-4", "-o", "address"]);
  assert.equal(code, 0, stderr);
  return stdout.trim().split("\n");
}

async function overlayCount(): Promise<number> {
  return (await readdir(`${runDir}/netns`)).filter((name) => name.startsWith("overlay-")).length;
}

await lab.run("network", "create", "--opt", "tsswarm.datapath=direct", "routed");

for (const [when, flags] of Object.entries({ "no other": [], another: ["--network=routed"] }))
  test(`a task that the saved table lacks keeps its interfaces, with ${when} task on its direct network`, async () => {
    await lab.create("early", ON_WORKER, ...flags, "-p", "8001:80", DEMO);
    await lab.untilRunning("early", 1);
    await lab.stop("w1");
    const outdated = await readFile(TABLE);
    await lab.start("w1");
    await lab.run("network", "create", "app");
    await lab.create("late", ON_WORKER, "--network=app", "--network=routed", "-p", "8002:80", DEMO);
    const pid = (await lab.untilRunning("late", 1))[0]?.status.container?.pid;
    const before = await interfacesOf(pid);
    assert.deepEqual([before.length, await overlayCount()], [5, 1]);

    await lab.kill("m1");
    await lab.kill("w1");
    await writeFile(TABLE, outdated);
    await lab.start("w1");
    await sleep(REPAIRED_MS);
    assert.deepEqual(await interfacesOf(pid), before);

    await lab.start("m1");
    await eventually(() => lab.http("m1", `http://${lab.address("w1")}:8002/`));
    assert.deepEqual(await interfacesOf(pid), before);
    await lab.remove("early", "late");
    await lab.run("network", "rm", "app");
    await eventually(async () => (await overlayCount()) === 0 || undefined);
  });
