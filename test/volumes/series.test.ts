// A real node loses a volume's directory under the policy `empty`, and its backups begin a new series.

import assert from "node:assert/strict";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";

const lab = await openTestLab({ name: "series", managers: 1, workers: 0 });
const run = async (line: string): Promise<string> => (await lab.run(...line.split(" "))).trim();
const dirOf = (volume: string): string => `${labNodePaths(lab.lab.name, "m1").stateDir}/volumes/${volume}`;

test("a restore does not choose between the lost data and what replaced it", async () => {
  mkdirSync(`${lab.scratch}/repo`);
  writeFileSync(`${lab.scratch}/passphrase`, "hush");
  await run(`volume destination add disk ${lab.scratch}/repo --passphrase-file ${lab.scratch}/passphrase`);
  const create =
    "service create --name db --on-volume-unavailable empty --stop-grace-period 100ms --mount src=data,dst=/db";
  await lab.run(...create.split(" "), "tsswarm/demo:1", "sh", "-c", "touch /db/rows; exec sleep 1000");
  writeFileSync(`${dirOf("data")}/_data/rows`, "orders");
  const real = await run("volume backup data -q");

  rmSync(dirOf("data"), { recursive: true });
  await run("service update --force db");
  const fresh = await run("volume backup data -q");
  await assert.rejects(run("volume restore data --as copy"), new RegExp(`several series.*${fresh}.*${real}`));
  await run("volume backup data --dismiss-alerts");

  await run("service scale db=0");
  await run(`volume restore data --overwrite --backup ${real}`);
  await run("volume backup data");
  await run("volume restore data --as copy");
  assert.equal(readFileSync(`${dirOf("copy")}/_data/rows`, "utf8"), "orders");
});
