// A cluster that only ever ran the preceding release is lost, and new hosts with this version recover it.

import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { DEMO } from "../cluster/support/network-probes.ts";
import { type Command, MixedLab } from "./support/mixed-lab.ts";

const { current, earlier, lab } = await MixedLab.open({ name: "recov", managers: 1, workers: 1 });
const run = (by: Command, line: string): Promise<string> => by("m1", ...line.split(" "));
const REPOSITORY = `${lab.scratch}/repository --passphrase-file ${lab.scratch}/passphrase`;

test("a volume waits for a node that fits, and returns with its data and its schedule", async () => {
  mkdirSync(`${lab.scratch}/repository`);
  writeFileSync(`${lab.scratch}/passphrase`, "correct horse\n");
  await run(earlier, `volume destination add store ${REPOSITORY}`);
  await run(earlier, `service create -q --name db --constraint node.role==worker --mount src=data,dst=/data ${DEMO}`);
  await run(earlier, "exec db.1 touch /data/saved");
  await run(earlier, "volume backup data --schedule @yearly --keep-last 1");
  await run(earlier, "volume backup --cluster-state");
  await run(earlier, "volume backup data");
  await lab.replaceHosts(["m1", "w1"]);

  const output = await run(current, `system recover --from ${REPOSITORY} --force --detach`);
  await current("w1", ...(/swarm join --token .*/.exec(output)?.[0].split(" ") ?? []));
  assert.match(await run(current, "system recover"), /The recovery is complete/);
  await lab.untilRunning("db", 1);
  assert.equal(await run(current, "exec db.1 ls /data"), "saved\n");
  assert.match(await run(current, "volume backups --schedules"), /^data +store +@yearly +last 1 /m);
});
