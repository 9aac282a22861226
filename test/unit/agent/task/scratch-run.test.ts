// When the service of a `service run --at` counts as ready, and how its copies pass from their jobs to the task.

import assert from "node:assert/strict";
import { test } from "node:test";
import { postgresDefaults } from "../../../../agent/task/scratch/postgres.ts";
import { type StartingService, untilReady } from "../../../../agent/task/scratch/readiness.ts";
import { ScratchLoans } from "../../../../agent/volume/scratch/loans.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";

const CHECK = { args: ["check"], intervalMs: 1_000, timeoutMs: 1_000, retries: 3, startPeriodMs: 1_000 };

interface Behavior extends Partial<Pick<StartingService, "expected">> {
  readonly hasCheck?: boolean;
  readonly busyUntilMs?: number;
  readonly listensAtMs?: number;
  /** Until then, every probe exits with 1. */
  readonly acceptsAtMs?: number;
}

/** Returns the second in which the service counts as ready. */
async function readyAt(behavior: Behavior): Promise<number> {
  const { acceptsAtMs = 0, busyUntilMs = 0, expected, hasCheck = false, listensAtMs = Infinity } = behavior;
  let nowMs = 0;
  const service = {
    clock: { monotonicMs: () => nowMs, sleep: (ms: number) => void (nowMs += ms) },
    check: hasCheck ? CHECK : undefined,
    expected,
    cpuNs: () => Math.min(nowMs, busyUntilMs) * 1e6,
    listeners: () => ({ tcpPorts: nowMs >= listensAtMs ? [5432] : [], hasUnixSocket: false }),
    probe: () => ({ exitCode: nowMs >= acceptsAtMs ? 0 : 1, output: "" }),
  };
  await untilReady(service as never, new AbortController().signal);
  return Math.floor(nowMs / 1_000);
}

for (const [title, behavior, second] of [
  ["PostgreSQL is ready only once it has replayed its log", { listensAtMs: 0, acceptsAtMs: 40_000 }, 40],
  ["a server that starts slowly is awaited", { expected: "tcp", listensAtMs: 30_000 }, 30],
  ["a server that loads its data after it listens is awaited", { listensAtMs: 0, busyUntilMs: 5_000 }, 5],
  ["a busy worker that never listens is not awaited", { expected: "nothing", busyUntilMs: Infinity }, 0],
  ["a recovery may outlast the health check's limits", { hasCheck: true, busyUntilMs: 9e4, acceptsAtMs: 9e4 }, 90],
] as const)
  test(title, async () => assert.equal(await readyAt(behavior), second));

test("an idle service that never gets ready fails", async () => {
  await assert.rejects(readyAt({ hasCheck: true, acceptsAtMs: Infinity }), /after 10s, because its health check fails/);
  await assert.rejects(readyAt({ expected: "tcp" }), /because it listens on no port/);
});

test("psql connects as the image's user, unless the service chooses one", () => {
  assert.deepEqual(postgresDefaults(["PGDATA=/d"]), ["PGUSER=postgres"]);
  assert.deepEqual(postgresDefaults(["PGDATA=/d", "POSTGRES_USER=a", "POSTGRES_DB=b"]), ["PGUSER=a", "PGDATABASE=b"]);
  assert.deepEqual(postgresDefaults(["PGDATA=/d", "PGUSER=a"]), []);
  assert.deepEqual(postgresDefaults(["POSTGRES_USER=a"]), []);
});

test("a recalled copy is deleted only after its task has returned it", async ({ signal }) => {
  const loans = new ScratchLoans(new ManualClock());
  const recall = new AbortController();
  const borrowed = loans.borrow("a", signal);
  let isDeleted = false;
  const job = loans.offer("a", (lend) => lend("/copy", recall.signal).finally(() => (isDeleted = true)));
  const loan = await borrowed;
  await assert.rejects(loans.borrow("a", signal), /another container has used it/);
  recall.abort(new Error("the volume is being removed"));
  await new Promise(setImmediate);
  assert.deepEqual([loan.recalled.aborted, isDeleted], [true, false]);
  loan.giveBack();
  await assert.rejects(job, /being removed/);
});

test("a task gets the error of a job that failed before it", async ({ signal }) => {
  const loans = new ScratchLoans(new ManualClock());
  await assert.rejects(loans.offer("a", () => Promise.reject(new Error("no such snapshot"))));
  await assert.rejects(loans.borrow("a", signal), /cannot copy the earlier data: no such snapshot/);
});
