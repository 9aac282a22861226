// Volumes that one container writes to go back in time together, and return from the trash together.

import assert from "node:assert/strict";
import { test } from "node:test";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";

const lab = await openTestLab({ name: "together", workers: 0 });
const VOLUMES = ["data", "log"];
const SERVE = ["sh", "-c", "[ -e /data/rows ] || echo old | tee /data/rows /log/rows; exec sleep 600"];

const read = (): Promise<string> => lab.run("exec", "db", "cat", "/data/rows", "/log/rows");

/** The ID of a snapshot that has the first rows of both volumes. */
async function sharedSnapshot(): Promise<string | undefined> {
  const lists = await Promise.all(VOLUMES.map((name) => lab.tsswarm("m1", ["volume", "snapshots", "-q", name])));
  for (const { stderr } of lists) assert.match(stderr, /^$|has yet to report it/);
  const [data, log] = lists.map(({ stdout }) => stdout.split("\n"));
  for (const id of data.filter((each) => each !== "" && log.includes(each))) {
    const words = ["service", "run", "--at", id, "--entrypoint", "cat", "db", "/data/rows", "/log/rows"];
    if ((await lab.tsswarm("m1", words)).stdout === "old\nold\n") return id;
  }
  return undefined;
}

test("a restore and its undo take the other volume along, unless --alone is given", async () => {
  const mounts = VOLUMES.flatMap((name) => ["--mount", `source=${name},target=/${name},volume-opt=size=128M`]);
  await lab.create("db", "--stop-grace-period", "0s", ...mounts, "tsswarm/demo:1", ...SERVE);
  const id = await eventually(sharedSnapshot);
  await lab.run("exec", "db", "sh", "-c", "echo new | tee /data/rows /log/rows");

  await lab.run("volume", "restore", "data", "--at", id);
  assert.equal(await read(), "old\nold\n");

  const [entry] = (await lab.run("trash", "ls", "-q", "--filter", "name=data")).split("\n");
  await lab.run("volume", "restore", "data", "--trash", entry, "--overwrite", "--stop");
  assert.equal(await read(), "new\nnew\n");

  await lab.run("volume", "restore", "data", "--at", id, "--alone");
  assert.equal(await read(), "old\nnew\n");
});
