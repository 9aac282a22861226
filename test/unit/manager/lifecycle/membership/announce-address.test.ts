// Tests how a manager announces a new address.

import assert from "node:assert/strict";
import { test } from "node:test";
import { announceAddress } from "../../../../../manager/app/startup/announce-address.ts";
import { AssertionError } from "../../../../../proto/base/assert.ts";
import { silentLogger as logger } from "../../../../../proto/base/log.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";

test("a failed assertion in an announcement does not stop the manager", async (t) => {
  const clock = new ManualClock();
  const join = t.mock.fn(() => Promise.resolve());
  join.mock.mockImplementationOnce(() => Promise.reject(new AssertionError("bug")));
  const options = { advertiseAddr: "new:2377", clock, logger, random: seededRandom(1) };
  const self = { log: { self: { addr: "old:2377", raftId: 1 } }, membership: { join } };
  await Promise.all([announceAddress(options as never, self as never, t.signal), clock.advance(500)]);
  assert.equal(join.mock.callCount(), 2);
});
