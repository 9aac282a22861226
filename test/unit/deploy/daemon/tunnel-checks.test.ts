// Tests a joining host's check of the tunnel's port, against a leader that only the test plays.

import assert from "node:assert/strict";
import { Socket } from "node:dgram";
import { test } from "node:test";
import { checkJoin } from "../../../../deploy/daemon/membership/tunnel-checks.ts";
import { systemClock } from "../../../../proto/base/clock.ts";
import { seededRandom } from "../../../../proto/base/random.ts";

test("the check follows a new leader, and names the one that it cannot reach", async (t) => {
  let sentTo: unknown;
  t.mock.method(Socket.prototype, "send", (...args: unknown[]) => void (sentTo = args[2]));
  const join = (isOpen: boolean): Promise<void> => {
    const probeTunnel = ({ nonce }: { readonly nonce: number }) => {
      const leaderAddr = nonce === 0 ? "127.0.0.2" : "127.0.0.3";
      const received = isOpen && sentTo === leaderAddr;
      return Promise.resolve({ port: 24_797, hostAddr: "127.0.0.9", leaderAddr, received });
    };
    const host = {
      clock: systemClock,
      random: seededRandom(1),
      addresses: { advertiseAddr: "127.0.0.1:2377", dataPathAddr: "" },
      components: { clusterNetworks: { tryTunnel: () => Promise.resolve() } },
    };
    return checkJoin(host as never, { client: { probeTunnel } } as never, t.signal);
  };
  await join(true);
  await assert.rejects(join(false), /blocked from this host to the manager at 127\.0\.0\.3:/);
});
