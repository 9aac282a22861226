// Docker's Python SDK, which drops output that arrives with the header, loses none in a thousand calls.

import assert from "node:assert/strict";
import { test } from "node:test";
import { lostOutputs } from "../cluster/support/python-sdk.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";

const lab = await openTestLab({ name: "sdk", workers: 0 });
const CALLS = 1_000;

// Under another name the SDK gets no fixed delay, so only the wait for its read protects it.
for (const userAgent of [undefined, "another-client"])
  for (const kind of ["exec", "attach"] as const)
    for (const clients of [1, 10])
      test(`${kind} as ${userAgent ?? "the SDK"}, ${clients} at a time, loses no output`, async () => {
        const calls = { kind, userAgent, count: CALLS / clients };
        const lost = await Promise.all(Array.from({ length: clients }, () => lostOutputs(lab, calls)));
        assert.deepEqual(lost, Array<number>(clients).fill(0));
      });
