// For how long a standby's daemon has its keeper grant a lease.

import assert from "node:assert/strict";
import { test } from "node:test";
import { StandbyOrders, type StandbyOrdersDeps } from "../../../../../agent/volume/lease/keeper/standby-orders.ts";
import type { StandbyOrder } from "../../../../../agent/volume/lease/keeper/types.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";

test("a lease whose job was interrupted is released a minute later, unless the job runs again", async () => {
  const [clock, standbys] = [new ManualClock(), new Map<string, StandbyOrder>()];
  let skippedMs = 0;
  const standby = new StandbyOrders({
    book: { standbys, publish: () => undefined },
    board: { ledger: () => ({ read: () => undefined }) },
    marks: { create: () => Promise.resolve() },
    hasLeader: () => true,
    bootMs: () => clock.monotonicMs() + skippedMs,
    clock,
  } as unknown as StandbyOrdersDeps);
  const start = (id: string): AbortController => {
    const job = new AbortController();
    standby.grant({ id, volumes: [], maxLossMs: 15_000 }, () => undefined, job.signal).catch(() => undefined);
    return job;
  };
  const releasedAfter = async (ms: number): Promise<string[]> => {
    await clock.advance(500);
    skippedMs += ms;
    await standby.sweep();
    return [...standbys.values()].flatMap(({ id, releasedMs }) => (releasedMs === undefined ? [] : id));
  };
  const jobs = [start("ended"), start("resumed")];
  assert.deepEqual(await releasedAfter(120_000), []);
  for (const job of jobs) job.abort();
  start("resumed");
  assert.deepEqual(await releasedAfter(30_000), []);
  assert.deepEqual(await releasedAfter(30_000), ["ended"]);
});
