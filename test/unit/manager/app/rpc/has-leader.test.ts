// Tests which managers tell routers that the cluster has a leader.

import assert from "node:assert/strict";
import { test } from "node:test";
import { type MemberView, confirmsLeader } from "../../../../../manager/persistence/replication/membership-view.ts";

test("only a voter that hears from its leader confirms it", () => {
  const confirms = (self: Partial<MemberView>, other: Partial<MemberView>): boolean =>
    confirmsLeader([
      { isSelf: true, reachable: true, ...self },
      { reachable: true, ...other },
    ] as MemberView[]);
  assert.equal(confirms({ isLeader: true }, {}), true);
  assert.equal(confirms({}, { isLeader: true }), true);
  assert.equal(confirms({}, {}), false);
  assert.equal(confirms({ isLearner: true }, { isLeader: true }), false);
  assert.equal(confirms({}, { isLeader: true, reachable: false }), false);
});
