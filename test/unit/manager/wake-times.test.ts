// Checks the heap of wake-up times against a plain map.

import assert from "node:assert/strict";
import { test } from "node:test";
import { fc } from "../../support/fast-check.ts";
import { earlier } from "../../../manager/mechanisms/passes/pass.ts";
import { WakeTimes } from "../../../manager/mechanisms/passes/wake-times.ts";

const step = fc.record({
  action: fc.constantFrom("set", "set", "set", "delete", "advance"),
  key: fc.nat(40).map(String),
  delayMs: fc.nat(100),
});

test("a key becomes due once, at the last time that was set for it", async () => {
  const property = fc.property(fc.array(step, { minLength: 300, maxLength: 400 }), (steps) => {
    const wakes = new WakeTimes();
    const model = new Map<string, number>();
    let now = 0;
    for (const { action, delayMs, key } of steps) {
      if (action === "set") for (const each of [wakes, model]) each.set(key, now + delayMs);
      else if (action === "delete") for (const each of [wakes, model]) each.delete(key);
      else {
        now += delayMs % 10;
        const dirty = new Set<string>();
        wakes.moveDue(now, dirty);
        const expected = new Set<string>();
        for (const [each, at] of model) if (at <= now) expected.add(each);
        assert.deepEqual(dirty, expected);
        for (const each of dirty) model.delete(each);
      }
      assert.equal(wakes.get(key), model.get(key));
      assert.equal(wakes.next(), earlier([...model.values()]));
    }
  });
  await fc.assert(property, { seed: 1, numRuns: 50 });
});
