// Checks the short lease's promises on its model, with clocks at the limits of their drift and the latest possible guard.

import assert from "node:assert/strict";
import { test } from "node:test";
import { type Random, seededRandom } from "../../../../../proto/base/random.ts";
import { DRIFT, SHORT } from "../../../../../proto/model/volume/lease.ts";
import { LeaseModel } from "./support/model.ts";

const SEEDS = 1_500;
const STEPS = 120;
const LOSSES_MS = [15_000, 30_000, 60_000];
const ASSUMED = { drift: DRIFT, guardDelayMs: SHORT.guardDelayMs };

function pick<T>(random: Random, from: readonly T[]): T {
  return from[random.int(0, from.length)] as T;
}

/** Messages are delayed, reordered, repeated and lost. Time often passes just until the standby's wait ends. */
function anyStep(model: LeaseModel, random: Random, drift: number): unknown {
  const rates = { home: 1 + pick(random, [-drift, -drift, drift]), standby: 1 + pick(random, [-drift, drift]) };
  const often = [
    () => model.renew(pick(random, ["direct", "direct", "direct", "relayed"]), pick(random, [0, 0, 60_000])),
    () => {
      model.renew("direct", 0);
      model.answer(model.renewals.pop());
      model.take(model.grants.pop());
    },
    () => model.renewals.length > 0 && model.answer(pick(random, model.renewals)),
    () => model.grants.length > 0 && model.take(pick(random, model.grants)),
    () => model.beginTransfer(),
    () => model.endTransfer(),
    () => model.sync(),
    () => model.order({}),
    () => model.pass(random.int(0, 6_000), rates),
  ];
  const seldom = [
    () => model.order({ end: pick(random, ["expire", "expire", "revoke", undefined]) }),
    () => model.crashStandby({ isBoot: random.int(0, 2) === 0, isWritten: random.int(0, 2) === 0 }),
    () => model.pass(Math.max(0, model.waitMs) / rates.standby + 0.01, rates),
  ];
  return pick<() => unknown>(random, random.int(0, 8) === 0 ? seldom : often)();
}

/** Counts how the runs ended. */
async function explore({ drift, guardDelayMs }: typeof ASSUMED): Promise<Record<string, number>> {
  const outcomes: Record<string, number> = {};
  for (let seed = 1; seed <= SEEDS; seed += 1) {
    const random = seededRandom(seed);
    const maxLossMs = pick(random, LOSSES_MS);
    const model = new LeaseModel({ guardDelayMs, maxLossMs });
    let wasWaived = false;
    let outcome = "no failover";
    for (let step = 0; step < STEPS && !outcome.startsWith("!"); step += 1) {
      await anyStep(model, random, drift);
      wasWaived ||= model.term.read()?.isWaived === true;
      if (outcome === "no failover" && model.mayTakeOver) outcome = wasWaived ? "failover after a waiver" : "failover";
      if (outcome === "no failover") continue;
      if (model.canWrite) outcome = "! two writers";
      else if (model.lastWriteMs - model.snapshotMs > maxLossMs) outcome = "! too much lost";
    }
    outcomes[outcome] = (outcomes[outcome] ?? 0) + 1;
  }
  return outcomes;
}

test("a standby that may take over is the only writer, and within the maximum loss", async () => {
  const outcomes = await explore(ASSUMED);
  assert.deepEqual(Object.keys(outcomes).sort(), ["failover", "failover after a waiver", "no failover"]);
  assert.ok(Math.min(...Object.values(outcomes)) > 50, JSON.stringify(outcomes));
});

test("the model fails with more drift, or a later guard, than the design allows", async () => {
  for (const beyond of [{ drift: DRIFT + 0.02 }, { guardDelayMs: SHORT.guardDelayMs + 300 }]) {
    const broken = Object.keys(await explore({ ...ASSUMED, ...beyond })).filter((outcome) => outcome.startsWith("!"));
    assert.deepEqual(broken.sort(), ["! too much lost", "! two writers"]);
  }
});

test("daemons that pause for 20 s, with a disk that takes 3 s to sync, neither freeze nor disarm a lease", async () => {
  for (const maxLossMs of LOSSES_MS)
    for (const home of [1 - DRIFT, 1 + DRIFT]) {
      const model = new LeaseModel({ guardDelayMs: 0, maxLossMs });
      for (let ms = 0; ms < 200_000; ms += SHORT.renewMs) {
        const pausedMs = Math.max(0, (ms % 50_500) - 30_500);
        model.renew("direct", pausedMs);
        model.answer(model.renewals.pop());
        model.take(model.grants.pop());
        if (pausedMs === 0 && ms % 2_000 === 0) model.beginTransfer();
        if (pausedMs === 0 && ms % 2_000 === 1_000) model.endTransfer();
        if (ms % 3_000 === 0) await model.sync();
        model.pass(SHORT.renewMs, { home, standby: 2 - home });
        model.order({});
        if (ms > 10_000) assert.ok(model.leftMs >= SHORT.disarmMs, `${model.leftMs} ms left at ${ms} of ${maxLossMs}`);
      }
    }
});
