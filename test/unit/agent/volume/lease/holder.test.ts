// What a home does with a short lease when its daemon restarts or stalls.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { type HolderDeps, LeaseHolder } from "../../../../../agent/volume/lease/holder.ts";
import type { Lease } from "../../../../../agent/volume/lease/types.ts";
import { silentLogger as logger } from "../../../../../proto/base/log.ts";
import { SHORT } from "../../../../../proto/model/volume/lease.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";

const LEASE: Lease = { id: "l", volume: "data", standbyNodeId: "w2", maxLossMs: 15_000, isShort: true };

/** Its keeper always has a fresh grant. */
function home(t: TestContext, { found, isFixed = false }: { found?: Lease; isFixed?: boolean } = {}) {
  const [clock, stop, calls] = [new ManualClock(), new AbortController(), [] as string[]];
  t.after(() => stop.abort());
  const bootMs = (): number => clock.monotonicMs();
  const call = (name: string) => () => Promise.resolve(void calls.push(name));
  const grant = { lengthMs: SHORT.leaseMs, isWaived: false, isReleased: false };
  const guard = { isFixed, setDeadline: call("fix"), follow: call("follow"), start: call("start"), lift: call("lift") };
  const deps: HolderDeps = {
    guardOf: () => ({ ...guard, kill: () => void calls.push("kill") }),
    record: { save: call("save"), remove: call("remove") },
    leader: { arm: call("arm"), disarm: () => call("disarm")().then(() => ({ replaced: false })) },
    obstacle: () => undefined,
    isWritable: () => true,
    hasWriters: () => true,
    termOf: () => ({ ...grant, sentMs: bootMs(), snapshotMs: bootMs(), deadlineMs: bootMs() + SHORT.leaseMs }),
    publish: () => void calls.push(`publish writers=${holder.orders()[LEASE.id]?.hasWriters}`),
    bootMs,
    clockId: "c",
    clock,
    logger,
    signal: stop.signal,
  };
  const holder = new LeaseHolder(deps, found);
  return { calls, clock, holder, signal: stop.signal };
}

test("a restarted daemon arms its lease again, unless the guard no longer follows the keeper", async (t) => {
  const [followed, unfenced] = [home(t, { found: LEASE }), home(t, { found: LEASE, isFixed: true })];
  for (const { clock } of [followed, unfenced]) await clock.advance(500);
  assert.deepEqual(followed.calls, ["follow", "start", "arm"]);
  assert.deepEqual(unfenced.calls, ["start", "disarm", "lift", "remove"]);
});

test("the keeper knows of the writers before the guard can freeze them", async (t) => {
  const { calls, clock, holder, signal } = home(t);
  holder.offer(LEASE, signal).catch(() => undefined);
  await clock.advance(500);
  assert.deepEqual(calls, ["follow", "publish writers=true", "save", "start", "arm"]);
});
