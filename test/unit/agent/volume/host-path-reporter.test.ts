// A task waits for a report of the host paths that is newer than itself.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { HostPathReporter } from "../../../../agent/volume/host-path-reporter.ts";
import { SwarmError, unavailable } from "../../../../proto/base/errors.ts";
import { silentLogger } from "../../../../proto/base/log.ts";
import { because } from "../../../../proto/base/reason.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";

/** `respond` settles the leader's next call, and then returns whether the task that `wait` stands for may go on. */
function open(t: TestContext) {
  const clock = new ManualClock();
  const reporter = new HostPathReporter({ clock, logger: silentLogger });
  const stop = new AbortController();
  t.after(() => stop.abort());
  let call = Promise.withResolvers<{ paths: string[] }>();
  let isReleased = false;
  void reporter.run({ reportHostPaths: () => call.promise }, "", stop.signal).catch(() => undefined);
  return {
    clock,
    wait: (): void => void reporter.untilReported(stop.signal).then(() => (isReleased = true)),
    respond: async (error?: Error): Promise<boolean> => {
      await setImmediate();
      const current = call;
      call = Promise.withResolvers();
      if (error === undefined) current.resolve({ paths: [] });
      else current.reject(error);
      await setImmediate();
      return isReleased;
    },
  };
}

test("neither a report that was under way nor a failed one releases a task", async (t) => {
  const { clock, respond, wait } = open(t);
  wait();
  assert.deepEqual([await respond(), await respond(unavailable("no leader"))], [false, false]);
  await clock.advance(5_000);
  assert.equal(await respond(), true);
});

test("a leader of 0.4.0 holds back no task", async (t) => {
  const { respond, wait } = open(t);
  const unknown = new SwarmError("FailedPrecondition", "unknown call", { reason: because("unimplemented") });
  await respond(unknown);
  wait();
  assert.equal(await respond(unknown), true);
});
