// Kills the process that runs a backup or restore job, and runs the job again on what it left.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { defined } from "../../proto/base/assert.ts";
import { BackupWork, RestoreWork } from "../../proto/gen/volume-jobs.ts";
import type { DaemonJob } from "./support/backup-daemon.ts";
import { createVolume, describeTree, openVolumes, shell, temporaryDir } from "./support/plain-volumes.ts";
import { PASSPHRASE, resticRig } from "./support/restic.ts";

async function runDaemon(job: DaemonJob, { kill }: { readonly kill: boolean }): Promise<void> {
  const args = [join(import.meta.dirname, "support/backup-daemon.ts"), JSON.stringify(job)];
  const daemon = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "inherit"] });
  daemon.stdout.on("data", () => kill && daemon.kill("SIGKILL"));
  assert.deepEqual(await once(daemon, "exit"), kill ? [null, "SIGKILL"] : [0, null]);
}

test("a backup and a restore succeed after their daemon was killed, and leave nothing behind", async (t) => {
  const { dir, location, plain, repositories } = resticRig(t);
  const repository = await repositories.connect(location, PASSPHRASE, t.signal);
  const stateDir = temporaryDir(t);
  const data = await createVolume(await openVolumes(join(stateDir, "volumes")));
  shell("head -c 24M /dev/urandom > file", data);
  const slow = join(dir, "slow-restic");
  writeFileSync(slow, '#!/bin/sh\nexec restic --limit-upload=256 --limit-download=2048 "$@"\n', { mode: 0o755 });
  const leftovers = (): string[] => ["volumes/.tmp", "restic/runs"].flatMap((at) => readdirSync(join(stateDir, at)));
  const listed = async (): Promise<string[]> =>
    (await repositories.list(repository, "data", t.signal)).backups.map(({ id }) => id);

  const work = { $case: "backup", value: BackupWork.create() } as const;
  const backup = { stateDir, repository, resticPath: "/usr/bin/restic", volume: "data", work };
  await runDaemon({ ...backup, resticPath: slow }, { kill: true });
  assert.deepEqual([await listed(), leftovers().length, readdirSync(join(location.url, "locks")).length], [[], 2, 1]);
  await runDaemon(backup, { kill: false });
  const [snapshotId, ...others] = await listed();
  assert.deepEqual([others, leftovers()], [[], []]);

  const value = RestoreWork.create({ snapshotId: defined(snapshotId, "the backup"), stagedId: "s1" });
  const restore = { ...backup, volume: "copy", work: { $case: "restore", value } } as const;
  await runDaemon({ ...restore, resticPath: slow }, { kill: true });
  const { staging } = await openVolumes(join(stateDir, "volumes"));
  assert.equal(await staging.isComplete("s1"), false);
  await runDaemon(restore, { kill: false });
  assert.deepEqual([await staging.isComplete("s1"), leftovers()], [true, []]);
  assert.deepEqual(describeTree(join(stateDir, "volumes/.staged/s1/_data")), describeTree(data));
  await plain("--no-lock", "check", "--read-data");
});

test("the space of a snapshot that a killed daemon left counts as free", async (t) => {
  const dir = join(temporaryDir(t, "tmpfs"), "volumes");
  await openVolumes(dir);
  shell("mkdir .tmp/left; head -c 48M /dev/zero | split -b 16K - .tmp/left/ -a 4", dir);
  const { staging } = await openVolumes(dir);
  await staging.checkSpace(40 * 2 ** 20, "a snapshot");
  await assert.rejects(staging.checkSpace(60 * 2 ** 20, "a snapshot"), /not enough disk space/);
});
