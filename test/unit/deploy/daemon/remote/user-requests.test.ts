// A user's requests are slowed down after a burst, and rejected if the wait would be long.

import assert from "node:assert/strict";
import { test } from "node:test";
import { UserRequests } from "../../../../../deploy/daemon/remote/user-admission.ts";
import { ManualClock, settled } from "../../../../support/time/manual-clock.ts";

test("a burst passes, later requests wait, and other users do not", async () => {
  const clock = new ManualClock(0);
  const requests = new UserRequests(clock);
  let served = 0;
  const request = async (name: string, ended = new AbortController()): Promise<void> => {
    await requests.admit(name, ended.signal).finally(() => ended.abort());
    served++;
  };
  for (let count = 0; count < 500; count++) await request("ci");
  for (let count = 0; count < 20; count++) void request("ci");
  await request("ann");
  await settled();
  assert.equal(served, 501);
  await clock.advance(100);
  assert.equal(served, 511);
  await clock.advance(100);

  // Cancelled requests still use up their turn.
  for (let count = 0; count < 500; count++) {
    const ended = new AbortController();
    const waiting = request("ci", ended);
    ended.abort();
    await assert.rejects(waiting, { name: "AbortError" });
  }
  await assert.rejects(request("ci"), { code: "ResourceExhausted", message: /100 requests per second/ });
});
