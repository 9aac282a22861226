// The connection that the pipes of one job share.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { PeerLink } from "../../../../agent/volume/jobs/pipe.ts";
import { ReusedLink } from "../../../../agent/volume/jobs/reused-link.ts";
import { systemClock } from "../../../../proto/base/clock.ts";

test("a link is dialed again only for another address, after a minute, or once it is closed", () => {
  let nowMs = 0;
  const events: string[] = [];
  const reused = new ReusedLink({ ...systemClock, monotonicMs: () => nowMs });
  const use = (addr: string): void => {
    const dial = (): PeerLink => {
      events.push(`+${addr}`);
      return { client: { pipe: () => assert.fail("no call") }, close: () => void events.push(`-${addr}`) };
    };
    reused.open(addr, dial).close();
  };
  for (const addr of ["a", "a", "b", "b"]) use(addr);
  assert.equal(events.splice(0).join(), "+a,-a,+b");
  nowMs = 60_000;
  use("b");
  reused.close();
  use("b");
  assert.equal(events.join(), "-b,+b,-b,+b");
});
