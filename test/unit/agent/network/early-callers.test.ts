// A DNS answer has a replica's own address only right after it has connected, and behind the virtual IP.

import assert from "node:assert/strict";
import { test } from "node:test";
import { withTasks } from "../../../../agent/network/dns/answer.ts";
import { EarlyCallers } from "../../../../agent/network/vip/early-callers.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";

test("a caller is forgotten ten seconds after its latest connection", async () => {
  const clock = new ManualClock();
  const callers = new EarlyCallers(clock);
  for (const address of ["10.0.0.3", "10.0.0.4"]) callers.add(address);
  await clock.advance(9_000);
  callers.add("10.0.0.3");
  assert.deepEqual(callers.recent, new Set(["10.0.0.3", "10.0.0.4"]));
  await clock.advance(1_000);
  assert.deepEqual(callers.recent, new Set(["10.0.0.3"]));
});

test("an answer with a caller's address keeps its family and is not cached", () => {
  const virtual = { type: "A", name: "web", ttl: 5, data: "10.0.0.2" } as const;
  assert.deepEqual(withTasks({ answers: [virtual] }, ["fd00::3"]).answers, [virtual]);
  assert.deepEqual(withTasks({ answers: [virtual] }, ["fd00::3", "10.0.0.3"]).answers, [
    { ...virtual, ttl: 0 },
    { ...virtual, ttl: 0, data: "10.0.0.3" },
  ]);
});
