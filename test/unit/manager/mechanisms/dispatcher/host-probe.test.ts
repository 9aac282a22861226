// Tests how a host is probed. The loopback address stands in for the host, or for its router.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { tcpHostProbe } from "../../../../../manager/mechanisms/dispatcher/liveness/host-probe.ts";
import { systemClock } from "../../../../../proto/base/clock.ts";

test("a host behind NAT is probed through the tunnel, or else at its router's address", async () => {
  const tunnel = new Map([
    ["alive", true],
    ["dead", false],
  ]);
  const probe = tcpHostProbe(systemClock, (nodeId) => {
    const answers = tunnel.get(nodeId);
    return answers === undefined ? undefined : Promise.resolve(answers);
  });
  const ask = (nodeId: string): Promise<string> =>
    probe("127.0.0.1", { timeoutMs: 20_000, signal: AbortSignal.timeout(30_000), behindNat: { nodeId } });
  assert.equal(await ask("alive"), "answered");
  assert.equal(await ask("dead"), "silent");
  assert.equal(await ask("no tunnel"), "answered");
});

test("a response that arrived while this process was stalled counts", async () => {
  const stall = (): unknown => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
  // From here, the event loop reaches its timers before it polls the socket.
  await setImmediate();
  const answer = tcpHostProbe(systemClock)("127.0.0.1", { timeoutMs: 5, signal: AbortSignal.timeout(30_000) });
  process.nextTick(stall);
  assert.equal(await answer, "answered");
});
