// What a standby's keeper grants, and what it must assume after a crash or a reboot.

import assert from "node:assert/strict";
import { test } from "node:test";
import { grantIn, renewalIn } from "../../../../../agent/volume/lease/keeper/channel.ts";
import { Granter, isBehind } from "../../../../../agent/volume/lease/keeper/granter.ts";
import type { Ledger, Mark, StandbyOrder } from "../../../../../agent/volume/lease/keeper/types.ts";
import { LEASE_MS, SHORT, expiryWaitMs } from "../../../../../proto/model/volume/lease.ts";

const RENEWAL = { clockId: "c", lengthMs: SHORT.leaseMs, wantsWaiver: true, isStopped: false, flushMs: 0, problem: "" };

/** Both nodes' clocks show the same time. */
function standby(found: Mark = "new") {
  const state = { nowMs: 100_000, disk: found, ledger: undefined as Ledger | undefined, writes: [] as (() => void)[] };
  let order: StandbyOrder = { id: "l", volumes: [], maxLossMs: 15_000, found, stamps: [null, null] };
  const deps = {
    bootMs: () => state.nowMs,
    ledger: {
      read: () => state.ledger,
      write: (value: Ledger) => void (state.ledger = value),
      remove: () => undefined,
    },
    writeMark: (mark: Mark) =>
      new Promise<void>((done) => state.writes.push(done)).then(() => void (state.disk = mark)),
  };
  let granter = new Granter(deps, order);
  const follow = (change: Partial<StandbyOrder> = {}) => granter.follow((order = { ...order, ...change }));
  const stamp = (ageMs: number) => ({ clockId: "c", sentMs: state.nowMs - ageMs, atMs: state.nowMs - ageMs });
  return {
    state,
    follow,
    ledger: () => state.ledger ?? assert.fail("no ledger"),
    replicate: (ageMs = 0) => follow({ stamps: [stamp(0), stamp(ageMs)] }),
    renew: (change = {}) => granter.answer({ ...RENEWAL, sentMs: state.nowMs, ...change }),
    crash: () => {
      state.writes.length = 0;
      granter = new Granter(deps, order);
    },
    sync: async () => {
      follow();
      while (state.writes.length > 0) {
        state.writes.shift()?.();
        await new Promise(setImmediate);
        follow();
      }
    },
  };
}

async function started() {
  const node = standby();
  node.replicate();
  await node.sync();
  return node;
}

test("a grant needs a transfer and a mark, and is limited by the oldest replica", async () => {
  const node = standby();
  await node.sync();
  assert.equal(node.renew(), undefined);
  node.replicate(4_000);
  assert.equal(node.renew(), undefined);
  await node.sync();
  assert.equal(node.renew()?.deadlineMs, node.state.nowMs + 9_250);
  assert.equal(node.renew({ clockId: "other", wantsWaiver: false }), undefined);
});

test("a waiver waits for the mark, also after a crash, and ends when the replicas have caught up", async () => {
  const node = await started();
  node.state.nowMs += 8_000;
  assert.equal(node.renew()?.isWaived, false);
  await node.sync();
  assert.deepEqual([node.state.disk, node.renew({ wantsWaiver: false })?.isWaived], ["behind", false]);
  assert.equal(node.renew()?.deadlineMs, node.state.nowMs + SHORT.leaseMs);
  node.crash();
  assert.equal(node.renew()?.isWaived, false);
  node.state.nowMs += 6_000;
  node.follow({ end: "revoke" });
  await node.sync();
  assert.deepEqual([node.state.disk, node.ledger().isClosed], ["behind", false]);
  node.follow({ end: undefined });
  node.replicate();
  await node.sync();
  assert.deepEqual([node.state.disk, isBehind(node.ledger())], ["in-sync", false]);
});

test("a long grant is not shortened by later ones, and only a revocation closes a lease that is renewed", async () => {
  const node = await started();
  node.follow({ maxLossMs: 60_000 });
  node.renew({ lengthMs: LEASE_MS });
  node.renew({ isStopped: true });
  assert.equal(node.ledger().expiresMs, node.state.nowMs + expiryWaitMs(LEASE_MS));
  node.follow({ end: "revoke" });
  node.follow({ end: "expire" });
  assert.notEqual(node.renew(), undefined);
  node.follow({ end: "revoke" });
  await node.sync();
  assert.deepEqual([node.state.disk, node.renew()], ["closed", undefined]);
});

test("after a reboot, the longest grant must expire, and only a standby that was in sync closes the lease", async () => {
  for (const found of ["in-sync", "behind"] as const) {
    const node = standby(found);
    node.state.nowMs += expiryWaitMs(LEASE_MS) - 1;
    node.follow({ end: "expire" });
    assert.equal(node.ledger().isClosed, false);
    node.state.nowMs += 1;
    await node.sync();
    assert.equal(node.state.disk, found === "behind" ? found : "closed");
  }
});

test("malformed messages are ignored", () => {
  for (const sentMs of [-1, "1", Infinity, undefined]) {
    assert.equal(renewalIn({ ...RENEWAL, sentMs }), undefined);
    assert.equal(grantIn({ ...RENEWAL, deadlineMs: 1, snapshotMs: 1, sentMs }), undefined);
  }
});
