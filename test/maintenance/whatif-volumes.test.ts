// Compares the prediction for volumes with a replica, a backup and no copy with the loss of their home.

import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { DEMO } from "../cluster/support/network-probes.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { Outages, outcomes } from "./support/whatif.ts";

const lab = await openTestLab({ name: "wivol", workers: 1, heartbeatPeriodMs: 2_000 });
const outages = new Outages(lab);
const run = (line: string): Promise<string> => lab.run(...line.split(" "));
const FLAGS = {
  mirrored: ",volume-opt=size=256m,volume-opt=replicas=2,volume-opt=replica-interval=10s",
  saved: "",
  single: "",
  cache: " --on-volume-unavailable=empty",
};

async function writeOnWorker(): Promise<void> {
  await run("node update --availability=pause m1");
  for (const [name, flags] of Object.entries(FLAGS)) {
    await outages.start(name, 1, `--mount=src=${name},dst=/d${flags} ${DEMO}`);
    await run(`exec ${name}.1 touch /d/row`);
  }
  // The replica's first transfer begins only now, so it has the row.
  await run("node update --availability=active m1");
  mkdirSync(`${lab.scratch}/disk`);
  writeFileSync(`${lab.scratch}/passphrase`, "correct horse\n");
  await run(`volume destination add disk ${lab.scratch}/disk --passphrase-file ${lab.scratch}/passphrase`);
  await run("volume backup saved");
  await eventually(async () => /^\d+s$/m.test(await run("volume ls --cluster --format {{.ReplicaAge}}")) || undefined);
}

test("the predicted commands bring back the data that was predicted to remain", async () => {
  await writeOnWorker();
  const rows = await outages.cut("w1");
  assert.deepEqual(outcomes(rows), [
    "degraded service cache",
    ...["mirrored", "saved", "single"].map((name) => `lost service ${name}`),
    ...["cache", "mirrored", "saved", "single"].map((name) => `lost volume ${name}`),
  ]);
  for (const command of ["failover saved --force", "failover single --force", "restore single"])
    assert.equal((await lab.tsswarm("m1", `volume ${command}`.split(" "))).code, 1, command);
  for (const [name, detail, files] of [
    ["mirrored", /its replica on m1 is .* behind/, "row\n"],
    ["saved", /no replica, and its last backup is .* old/, "row\n"],
    ["single", /no replica, and there is no backup/, ""],
    ["cache", /starts without its data/, ""],
  ] as const) {
    const { Detail, Remedy } = rows.find(({ Kind, Name }) => Kind === "volume" && Name === name) ?? assert.fail(name);
    assert.match(Detail, detail);
    const command = /"tsswarm (volume (?:failover|restore|forget) [^"]+)"/.exec(Remedy)?.[1];
    if (command !== undefined) await run(command.replace("forget", "forget --force"));
    await lab.untilRunning(name, 1);
    assert.equal(await run(`exec ${name}.1 ls /d`), files, name);
  }
});
