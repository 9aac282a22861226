// The volume commands while the leader or a worker still runs 0.2.0, which has no volume reports.

import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "../../cluster/support/timeouts.ts";
import { MixedLab } from "../support/mixed-lab.ts";

const mixed = await MixedLab.open({ name: "volcmd", release: "0.2.0", managers: 1, workers: 2 });

test("under an older leader, prune keeps named volumes with a warning, and volume rm works", async () => {
  for (const name of ["kept", "gone"]) await mixed.earlier("w1", "volume", "create", name);
  await mixed.upgrade("w1");
  const pruned = await mixed.lab.tsswarm("w1", ["volume", "prune", "-af"]);
  assert.deepEqual([pruned.code, pruned.stdout], [0, "Total reclaimed space: 0B\n"]);
  assert.match(pruned.stderr, /^WARNING: 2 named volumes were not pruned: the leader is older than 0\.3\.0/);
  assert.equal(await mixed.earlier("w1", "volume", "prune", "-af"), "Total reclaimed space: 0B\n");
  assert.equal(await mixed.current("w1", "volume", "rm", "gone"), "gone\n");
});

test("an upgraded leader learns of the volumes, and names the worker that cannot list its own", async () => {
  await mixed.upgrade("m1");
  const listed = await eventually(async () => {
    const ran = await mixed.lab.tsswarm("m1", ["volume", "ls", "--cluster", "--format={{.Name}} {{.Node}} {{.Size}}"]);
    return ran.stdout === "kept w1 0B\n" ? ran : undefined;
  });
  assert.match(listed.stderr, /^WARNING: node w2 is older than 0\.3\.0/);
  assert.match(await mixed.current("w1", "volume", "prune", "-af"), /^Deleted Volumes:\nkept\n/);
  assert.equal(await mixed.earlier("m1", "node", "rm", "--force", "w2"), "w2\n");
});
