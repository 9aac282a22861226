// A real daemon whose destination loses a file, or is locked.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { PASSPHRASE, writeLock } from "./support/restic.ts";

const lab = await openTestLab({ name: "upkeep", managers: 1, workers: 0 });
const DIR = `${lab.scratch}/disk`;
const volume = (line: string): Promise<string> => lab.run("volume", ...line.split(" "));

test("after a file is lost, a backup fails, the leader repairs the index, and the next backup restores", async () => {
  mkdirSync(DIR);
  writeFileSync(`${lab.scratch}/passphrase`, PASSPHRASE);
  await volume(`destination add disk ${DIR} --passphrase-file ${lab.scratch}/passphrase`);
  await lab.run("run", "--rm", "-v", "data:/d", "tsswarm/demo:1", "sh", "-c", "head -c 300000 /dev/urandom >/d/rows");
  await volume("backup data");
  execFileSync("find", [`${DIR}/data`, "-type", "f", "-size", "+100k", "-delete"]);
  await assert.rejects(volume("backup data"), /files are missing or damaged/);
  await eventually(
    async () => /affects 1 of its backups/.exec(await volume("destination ls"))?.[0],
    () => "the leader marks the backup",
    { stepMs: 1_000 },
  );
  await volume(`restore data --as copy --backup ${(await volume("backup -q data")).trim()}`);
  assert.match(await volume("destination check --read-data 100"), /Found no damage/);
});

test("backups say that they wait for a lock, and finish once it is removed", async () => {
  const env = { ...process.env, RESTIC_REPOSITORY: DIR, RESTIC_PASSWORD: PASSPHRASE };
  const key = execFileSync("restic", ["--no-cache", "cat", "masterkey"], { env, encoding: "utf8" });
  writeLock(DIR, key, Date.now());
  const backups = ["data", "--cluster-state"].map((what) => lab.tsswarm(lab.entryNode, ["volume", "backup", what]));
  await eventually(
    async () => {
      if ((await volume("backups --schedules")).match(/running/g)?.length !== 2) return undefined;
      const { code } = await lab.tsswarm(lab.entryNode, ["volume", "destination", "unlock", "disk", "--force"]);
      return code === 0 ? true : undefined;
    },
    () => "both backups wait, so the lock can be removed",
    { stepMs: 1_000 },
  );
  for (const { code, stderr } of await Promise.all(backups)) {
    assert.match(stderr, /Waiting: .*has locked it/);
    assert.equal(code, 0);
  }
});
