// A cluster that changes after its backup was made, for the tests of a held restore. The services below run on w1.

import assert from "node:assert/strict";
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { labNodePaths } from "../../../deploy/lab/lab.ts";
import type { NormalizedTask } from "../../../proto/model/objects.ts";
import { TaskState } from "../../../proto/model/task/state.ts";
import { eventually } from "./timeouts.ts";
import { DEMO } from "./network-probes.ts";
import type { TestLab } from "./test-lab.ts";
import { passphraseFlag } from "./passphrase.ts";

export const QUICK: readonly string[] = ["--restart-delay", "100ms", "--stop-grace-period", "1s"];
const ON_W1 = ["--constraint", "node.hostname==w1", ...QUICK];
const LATE_PORT = 8081;
/** Logs its start and its exit, and is slow to stop. */
const WRITER =
  "trap 'sleep 0.5; echo end $V >>/data/log; exit' TERM; echo start $V >>/data/log; while :; do sleep 0.1; done";

export interface RestoreFixture {
  readonly backup: string;
  /** Unchanged since the backup. */
  readonly same: NormalizedTask;
  /** Restarted since the backup. */
  readonly again: NormalizedTask;
  /** Has a named volume. Its environment changed after the backup. */
  readonly db: NormalizedTask;
  /** Created after the backup, with a network, a published port and an anonymous volume. */
  readonly late: NormalizedTask;
}

/** `run` runs a CLI command on m1. The caller's own services are in the backup too. */
export async function changeAfterBackup(
  lab: TestLab,
  run: (...words: readonly string[]) => Promise<string>,
): Promise<RestoreFixture> {
  const create = (name: string, ...words: readonly string[]): Promise<string> =>
    run("service", "create", "-d", "--name", name, ...ON_W1, ...words);
  await create("same", DEMO);
  await create("again", DEMO);
  await create("db", "-e", "V=1", "--mount", "type=volume,source=db,target=/data", DEMO, "sh", "-c", WRITER);
  const [same, again, db] = [await running(lab, "same"), await running(lab, "again"), await running(lab, "db")];
  const backup = `${lab.scratch}/nightly.backup`;
  await run("system", "backup", "-o", backup, passphraseFlag(lab));

  await run("service", "update", "-d", "--force", "again");
  await run("service", "update", "-d", "--env-add", "V=2", "db");
  await run("network", "create", "-d", "overlay", "late");
  await create("late", "--network", "late", "-p", `${LATE_PORT}:80`, "--mount", "type=volume,target=/data", DEMO);
  const late = await running(lab, "late");
  writeFileSync(inside(late, "/data/rows"), "written after the backup");
  await untilLateAnswers(lab, "w1");
  return { backup, same, again: await running(lab, "again", again), db: await running(lab, "db", db), late };
}

/** Starts m1's stopped daemon without these state subdirectories. */
export async function startWithout(lab: TestLab, folders: readonly string[]): Promise<void> {
  for (const folder of folders) rmSync(`${labNodePaths(lab.lab.name, "m1").stateDir}/${folder}`, { recursive: true });
  await lab.start("m1");
}

/** Waits for a running task of the service other than `before`. */
export function running(lab: TestLab, service: string, before?: NormalizedTask): Promise<NormalizedTask> {
  return lab.until((view) =>
    view.wanted(service).find(({ id, status }) => id !== before?.id && status.state === TaskState.RUNNING),
  );
}

export function isAlive(task: NormalizedTask): boolean {
  return existsSync(inside(task, "/"));
}

export async function untilLateAnswers(lab: TestLab, node: string): Promise<void> {
  await eventually(() => lab.http(node, `http://${lab.address(node)}:${LATE_PORT}/`));
}

export async function assertUntouched(lab: TestLab, { again, db, late, same }: RestoreFixture): Promise<void> {
  for (const task of [same, again, db, late]) assert.ok(isAlive(task), `${task.serviceName} still runs`);
  assert.equal(readFileSync(inside(late, "/data/rows"), "utf8"), "written after the backup");
  assert.equal(readFileSync(inside(db, "/data/log"), "utf8"), "start 1\nend 1\nstart 2\n");
  assert.ok(await lab.http("w1", `http://${lab.address("w1")}:${LATE_PORT}/`), "the published port of late answers");
}

/** Applies the backup, and asserts that the differing tasks stopped and that the database never had two writers. */
export async function assertApplies(lab: TestLab, { db, late, same }: RestoreFixture): Promise<void> {
  assert.match(await lab.run("system", "restore", "--apply"), /The backup is applied/);
  assert.deepEqual([db, late, same].map(isAlive), [false, false, true]);
  const log = inside(await running(lab, "db", db), "/data/log");
  await eventually(() => readFileSync(log, "utf8").endsWith("start 1\n") || undefined);
  assert.equal(readFileSync(log, "utf8"), "start 1\nend 1\nstart 2\nend 2\nstart 1\n");
  assert.equal(await lab.run("system", "restore", "--status"), "No restore is waiting to be applied.\n");
}

function inside(task: NormalizedTask, path: string): string {
  return `/proc/${task.status.container?.pid}/root${path}`;
}
