// Tests that a NAT router is not taken for the host behind it. The loopback address stands in for the router.

import assert from "node:assert/strict";
import { test } from "node:test";
import { tcpHostProbe } from "../../../../manager/leader/host-probe.ts";
import { systemClock } from "../../../../proto/base/clock.ts";

test("a host behind NAT is probed through the tunnel, or else at its address if that may be its own", async () => {
  const tunnel = new Map([
    ["alive", true],
    ["dead", false],
  ]);
  const probe = tcpHostProbe(systemClock, (nodeId) => {
    const answers = tunnel.get(nodeId);
    return answers === undefined ? undefined : Promise.resolve(answers);
  });
  const ask = (nodeId: string, isShared: boolean): Promise<string> =>
    probe("127.0.0.1", { timeoutMs: 20_000, signal: AbortSignal.timeout(30_000), behindNat: { nodeId, isShared } });
  assert.equal(await ask("alive", true), "answered");
  assert.equal(await ask("dead", false), "silent");
  assert.equal(await ask("no tunnel", true), "silent");
  assert.equal(await ask("no tunnel", false), "answered");
});
