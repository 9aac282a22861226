// Tests that a service watch continues when the manager serving it goes away.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Context } from "../../../../../deploy/cli/context.ts";
import { reconnectingWatch } from "../../../../../deploy/cli/service/progress/reconnecting-watch.ts";
import { SwarmError } from "../../../../../proto/base/errors.ts";
import { Service } from "../../../../../proto/gen/objects.ts";

const LOST = new SwarmError("Unavailable", "the manager that answered is gone or no longer leads; try again");

/**
 * Each watch yields the versions of one list and then fails, except the last. With `gone`, the service has been
 * removed.
 */
function watched(watches: readonly (readonly number[])[], { gone = false, stepMs = 0 } = {}): AsyncIterable<unknown> {
  let begun = 0;
  let nowMs = 0;
  const control = {
    getService: () =>
      gone ? Promise.reject(new SwarmError("NotFound", "no such service: web")) : Promise.resolve(Service.create()),
    watch: async function* () {
      const versions = watches[begun] ?? [];
      begun += 1;
      for (const version of versions) yield await Promise.resolve({ changes: [], version });
      if (begun < watches.length) throw LOST;
    },
  };
  const context = {
    control: () => Promise.resolve(control),
    signal: new AbortController().signal,
    now: () => (nowMs += stepMs),
  };
  return reconnectingWatch(context as unknown as Context, "s1");
}

async function told(messages: AsyncIterable<unknown>): Promise<readonly string[]> {
  const all: string[] = [];
  for await (const each of messages as ReturnType<typeof reconnectingWatch>)
    all.push(`${each.message.version}${each.isSnapshot ? " snapshot" : ""}`);
  return all;
}

test("a watch continues with another manager, and signals the restart", async () => {
  assert.deepEqual(await told(watched([[1, 2], [], [5, 6]])), ["1 snapshot", "2", "5 snapshot", "6"]);
});

test("a watch ends with the reason when the service is gone, or no manager responds for a long time", async () => {
  await assert.rejects(told(watched([[1], [2]], { gone: true })), { code: "NotFound" });
  await assert.rejects(told(watched([[1], [], []], { stepMs: 20_000 })), LOST);
});
