// Tests building the table of `top` from the output of ps.

import assert from "node:assert/strict";
import { test } from "node:test";
import { tableOf } from "../../../../agent/stats/container/top.ts";

test("only the container's processes and their threads are kept", () => {
  const output = "  PID CMD\n    1 init\n    - -\n   70 sleep 1000\n    - -\n    7 other\n";
  assert.deepEqual(tableOf(output, new Set([70])), {
    titles: ["PID", "CMD"],
    rows: [
      ["70", "sleep 1000"],
      ["-", "-"],
    ],
  });
  assert.throws(() => tableOf("CMD\ninit\n", new Set()), /Couldn't find PID field/);
});
