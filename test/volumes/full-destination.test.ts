// A real daemon whose scheduled backups fill their destination.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFileSync, readdirSync, renameSync, statfsSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { ListBackupsRequest } from "../../proto/gen/backup-control.ts";
import type { BackupState } from "../../proto/gen/backups.ts";
import { collectPages } from "../../proto/rpc/pages.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { shell, temporaryDir } from "./support/plain-volumes.ts";

const PERIOD_MS = 600_000;

const { env } = process;
process.env = { ...env, NODE_OPTIONS: `--import=${import.meta.resolve("./support/clock-offset.mjs")}` };
const lab = await openTestLab({ name: "full", workers: 0 });
process.env["NODE_OPTIONS"] = env["NODE_OPTIONS"] ?? "";
const { stateDir } = labNodePaths(lab.lab.name, "m1");
const volume = async (line: string): Promise<string> => (await lab.run("volume", ...line.split(" "))).trim();
const rowsOf = (name: string): string => `${stateDir}/volumes/${name}/_data/rows`;
const ids = async (): Promise<readonly string[]> => (await volume("backups data -q")).split("\n");
const keepLast = (count: string): Promise<string> =>
  lab.run("volume", "backup", "data", "--schedule", "*/10 * * * *", "--keep-last", count, "--yes");
const until = (what: string, holds: () => boolean | Promise<boolean>): Promise<true> =>
  eventually(
    async () => (await holds()) || undefined,
    () => what,
    { stepMs: 500 },
  );

// restic uses the real clock, and retention leaves backups from before their schedule, so this starts in the past.
let period = Math.floor(Date.now() / PERIOD_MS) - 1;

/** Writes and returns new data, and skips to the schedule's next time. */
async function nextPeriod(): Promise<Buffer> {
  const rows = randomBytes(2 ** 20);
  writeFileSync(rowsOf("data"), rows);
  period += 1;
  writeFileSync(`${lab.scratch}/offset`, String(period * PERIOD_MS - Date.now()));
  renameSync(`${lab.scratch}/offset`, `${stateDir}/clock-offset`);
  // Any change makes the leader read its clock.
  await lab.run("node", "update", "--label-add", `period=${period}`, "m1");
  return rows;
}

test("a lower retention and a purge free a full destination, spare a manual backup, and let backups resume", async (t) => {
  const dir = temporaryDir(t, "tmpfs");
  shell("mount -o remount,size=4m .", dir);
  writeFileSync(`${lab.scratch}/passphrase`, "hush");
  await volume(`destination add disk ${dir} --passphrase-file ${lab.scratch}/passphrase`);
  await volume("create data");
  const manualRows = await nextPeriod();
  const manual = await volume("backup data -q");
  await keepLast("9");
  const state = async (): Promise<BackupState> =>
    (await collectPages(lab.control.listBackupStates(ListBackupsRequest.create(), { signal: t.signal }))).states[0] ??
    assert.fail();
  const scheduled = async (): Promise<BackupState & { rows: Buffer }> => {
    const { runs } = await state();
    const rows = await nextPeriod();
    await until("the backup ends", () => state().then((now) => now.runs > runs && now.startedAtMs === 0));
    return { ...(await state()), rows };
  };
  for (const error of [/^$/, /^$/, /is full/]) assert.match((await scheduled()).error, error);
  const [, oldest = "", ...older] = await ids();
  assert.deepEqual(older, [manual]);

  await keepLast("1");
  await scheduled();
  await until("the oldest backup is in the trash", async () => !(await ids()).includes(oldest));
  assert.ok(readdirSync(`${dir}/snapshots`).some((id) => id.startsWith(oldest)));
  assert.match(await lab.run("trash", "ls"), /data +backups/);
  await lab.run("trash", "purge", "data", "--yes");
  await until("space is freed", () => statfsSync(dir).bavail * statfsSync(dir).bsize > 2 ** 20);
  assert.ok(!(await ids()).includes(oldest));
  const { error, rows } = await scheduled();
  assert.equal(error, "");
  await volume("restore data --as latest");
  await volume(`restore data --as manual --backup ${manual}`);
  assert.ok(readFileSync(rowsOf("latest")).equals(rows) && readFileSync(rowsOf("manual")).equals(manualRows));
});
