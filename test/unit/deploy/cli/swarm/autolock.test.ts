// Tests what the CLI says when it cannot print a new unlock key.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Context } from "../../../../../deploy/cli/context.ts";
import { reportAutolock } from "../../../../../deploy/cli/swarm/autolock.ts";

test("a new key that cannot be read is reported as stored, with the command that prints it", async () => {
  const written: string[] = [];
  const context = {
    control: () => Promise.resolve({ getUnlockKey: () => Promise.reject(new Error("no leader")) }),
    signal: new AbortController().signal,
    stderr: { write: (text: string) => written.push(text) },
  } as unknown as Context;
  await assert.rejects(reportAutolock(context), /no leader/);
  assert.match(written.join(""), /the change is stored.*swarm unlock-key/);
});
