// How soon deleted nftables tables are restored.

import assert from "node:assert/strict";
import { test } from "node:test";
import { TABLES } from "../../../../agent/network/bridge/rules.ts";
import { watchRules } from "../../../../agent/network/rules-watch.ts";
import { type NetworkWorker, nftables } from "../../../../native/index.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";

/** The kernel's message for the table: its family, then its name as attribute 1. */
const BRIDGE_TABLE = {
  type: nftables.addTable(TABLES.v4).type,
  payload: Buffer.from("\x02\0\0\0\x0c\0\x01\0tsswarm\0"),
};

function watched(restore: () => boolean) {
  const clock = new ManualClock();
  const state = { exists: true, repairs: 0 };
  const dump = () => Promise.resolve([state.exists ? [BRIDGE_TABLE] : []]);
  const repair = (): Promise<void> => {
    state.repairs += 1;
    state.exists = restore();
    return state.exists ? Promise.resolve() : Promise.reject(new Error("the firewall is being reloaded"));
  };
  watchRules({ clock, repair, worker: { run: dump } as unknown as NetworkWorker });
  const seconds = async (count: number): Promise<void> => {
    for (let at = 0; at < count; at++) await clock.advance(1_000);
  };
  return { state, seconds };
}

test("each flush is repaired by the next poll, also before the first poll and right after a repair", async () => {
  const { seconds, state } = watched(() => true);
  for (let flushes = 1; flushes <= 8; flushes++) {
    state.exists = false;
    await seconds(1);
    assert.deepEqual(state, { exists: true, repairs: flushes });
  }
  await seconds(5);
  assert.equal(state.repairs, 8);
});

test("a failed repair is retried every second", async () => {
  const { seconds, state } = watched(() => state.repairs === 3);
  await seconds(1);
  state.exists = false;
  await seconds(3);
  assert.deepEqual(state, { exists: true, repairs: 3 });
});
