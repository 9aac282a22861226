// Tests that requests for current stats share the nodes' responses only if they ask for it.

import assert from "node:assert/strict";
import { test } from "node:test";
import { stats } from "../../../../manager/features/stats/stats.ts";
import { Figures, StatsRequest } from "../../../../proto/gen/figures.ts";
import { addNode, memoryStore } from "../../../support/manager/cluster-state.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";

test("a node's response is reused up to the requested age, and a failure is not", async (t) => {
  const clock = new ManualClock();
  const store = memoryStore(clock);
  await addNode(store, "n1");
  let queries = 0;
  async function* connect() {
    queries += 1;
    if (queries === 1) throw new Error("no session");
    yield await Promise.resolve({ frame: { $case: "figures", value: Figures.create({ count: queries }) } } as const);
  }
  const answeredBy = async (request: Partial<StatsRequest>) => {
    const context = { caller: { kind: "local" }, signal: t.signal } as const;
    const all = await Array.fromAsync(
      stats({ clock, store, streams: { connect } }, StatsRequest.create(request), context),
    );
    return all.at(-1)?.figures[0]?.count;
  };
  const shared = { maxAgeMs: 5_000 };
  assert.equal(await answeredBy(shared), undefined);
  assert.equal(await answeredBy(shared), 2);
  await clock.advance(4_999);
  assert.equal(await answeredBy({}), 3);
  assert.equal(await answeredBy({ ...shared, withServices: true }), 4);
  assert.equal(await answeredBy(shared), 2);
  await clock.advance(1);
  assert.equal(await answeredBy(shared), 5);
});
