// Patches between JSON values, as they cross the WebSocket.

import assert from "node:assert/strict";
import { test } from "node:test";
import { type Patch, applyPatch, diff } from "../../../../deploy/dashboard/api/patch.ts";
import { deepFreeze } from "../../../../proto/base/freeze.ts";
import { fc } from "../../../support/fast-check.ts";

const sent = (value: unknown): unknown => JSON.parse(JSON.stringify(value));

/** Few distinct keys, so that two values overlap. Labels can have any name. */
const key = fc.constantFrom("a", "b", "0", "1", "length", "__proto__", "constructor", "toJSON");
const { json } = fc.letrec((tie) => ({
  json: fc.oneof(
    { maxDepth: 4 },
    fc.constantFrom(null, true, 0, 1, "", "a"),
    fc.array(tie("json"), { maxLength: 4 }),
    fc.array(fc.tuple(key, tie("json")), { maxLength: 4 }).map((entries) => Object.fromEntries(entries)),
  ),
}));

test("a page that applies every patch has the server's value, and earlier values do not change", async () => {
  await fc.assert(
    fc.property(fc.array(json, { minLength: 2, maxLength: 5 }), (values) => {
      let [previous, shown]: unknown[] = [];
      for (const value of values) {
        const patch = diff(previous, value);
        if (patch !== undefined) shown = deepFreeze(applyPatch(shown, sent(patch) as Patch));
        assert.deepEqual(shown, value);
        assert.equal(diff(value, sent(value)), undefined);
        previous = value;
      }
    }),
    { numRuns: 1_000 },
  );
});

test("a patch contains only the change, and the rest keeps its identity", () => {
  const before = { rows: [{ state: "running" }, { state: "pending" }], error: "late" };
  const patch = diff(before, { rows: [{ state: "running" }, { state: "failed" }], error: undefined });
  assert.deepEqual(patch, { rows: { 1: { state: ["failed"] } }, error: [] });
  const after = applyPatch(before, patch) as typeof before;
  assert.deepEqual(Object.keys(after), ["rows"]);
  assert.equal(after.rows[0], before.rows[0]);
});
