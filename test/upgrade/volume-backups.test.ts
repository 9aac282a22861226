// Backups continue while the preceding release and this version run side by side, and each restores what the other stored.

import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { NodeStatus_State } from "../../proto/gen/objects.ts";
import { DEMO } from "../cluster/support/network-probes.ts";
import { PASSPHRASE, copyRepository } from "../releases/fixture.ts";
import { type Command, MixedLab } from "./support/mixed-lab.ts";

const mixed = await MixedLab.open({ name: "backup", managers: 2, workers: 1 });
const { current, earlier, lab } = mixed;
const [repository = "", recorded = "", passphrase = ""] = ["repository", "recorded", "passphrase"].map((name) =>
  join(lab.scratch, name),
);
const run = async (by: Command, line: string): Promise<string> => (await by("m2", ...line.split(" "))).trim();

async function backUp(by: Command, row: string): Promise<string> {
  await by("m2", "exec", "db.1", "sh", "-c", `echo ${row} >/data/table`);
  return run(by, "volume backup -q data");
}

/** Restores on the worker, and returns the row. */
async function restored(by: Command, source: string, as: string): Promise<string> {
  await run(by, `volume restore ${source} --as ${as} --node w1`);
  return (await by("w1", "run", "--rm", "-v", `${as}:/data`, DEMO, "cat", "/data/table")).trim();
}

mkdirSync(repository);
writeFileSync(passphrase, PASSPHRASE);
await run(earlier, `volume destination add store ${repository} --passphrase-file ${passphrase}`);
await run(earlier, `service create -q --name db --constraint node.role==worker --mount src=data,dst=/data ${DEMO}`);
await run(earlier, "volume backup data --schedule @yearly --keep-last 1");
const first = await backUp(earlier, "first");

test("a newer leader backs up and restores on an older worker, and can still be downgraded", async () => {
  await mixed.upgrade("m2");
  await mixed.lead("m2");
  assert.equal(await restored(earlier, "data", "one"), "first");
  await backUp(current, "second");
  assert.equal(await restored(current, "data", "two"), "second");
  await mixed.takeBack("m2");
  // The worker has to register with the new leader.
  await lab.until((view) => view.node("w1")?.status.state === NodeStatus_State.READY || undefined);
  assert.equal(await restored(earlier, "data", "three"), "second");
});

test("an upgraded cluster keeps its schedule, and restores an old backup in place", async () => {
  for (const node of mixed.nodes) await mixed.upgrade(node);
  assert.match(await run(earlier, "volume backups --schedules"), /^data +store +@yearly +last 1 .* ok/m);
  await run(current, `volume restore data --backup ${first} --overwrite --stop`);
  await lab.untilRunning("db", 1);
  assert.equal(await run(current, "exec db.1 cat /data/table"), "first");
});

test("the recorded repository passes a check and restores", async () => {
  await copyRepository(mixed.from.commit, recorded);
  await run(current, `volume destination add recorded ${recorded} --passphrase-file ${passphrase}`);
  await run(current, "volume destination check recorded");
  assert.equal(await restored(current, "tables", "four"), "a row");
});
