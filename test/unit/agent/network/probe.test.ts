// Tests a node's probes for network doctor: packets scoped to one run, and the search for the largest that gets
// through.

import assert from "node:assert/strict";
import { test } from "node:test";
import { fc } from "../../../support/fast-check.ts";
import { bytesMin, decodeProbe, encodeProbe, sizesBetween } from "../../../../agent/network/path/probe-packet.ts";
import { type ProbeSender, largestPacketSize, probePath } from "../../../../agent/network/path/probe-path.ts";
import { ProbeTarget } from "../../../../proto/gen/streams.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";

const TOKEN = Uint8Array.from({ length: 16 }, (_, at) => at);
const OTHER = Uint8Array.from({ length: 16 }, () => 9);
const WHERE = { address: "10.0.0.2", port: 40_000 };
const TARGET = ProbeTarget.create({
  number: 2,
  addr: "10.0.0.2",
  port: 40_000,
  tunnelAddr: "10.255.0.3",
  tunnelPort: 40_001,
  bytes: 1_500,
});

/** A path that carries packets of up to `mtu` bytes. With 0 it carries none. */
function way(mtu: number, asked: number[] = []): ProbeSender {
  return {
    send: ({ bytes }) => {
      asked.push(bytes);
      return Promise.resolve(bytes <= mtu ? { kind: "answered", ms: 2 } : { kind: "silent" });
    },
  };
}

test("a packet has the requested size including headers, and only its own run accepts it", () => {
  for (const [address, headers] of [
    ["10.0.0.2", 28],
    ["fd00::2", 48],
  ] as const) {
    const packet = { kind: "question", number: 7, sequence: 70_000 } as const;
    const content = encodeProbe(packet, { token: TOKEN, address, bytes: 1_500 });
    assert.equal(content.length, 1_500 - headers);
    assert.deepEqual(decodeProbe(content, TOKEN), packet);
    assert.equal(decodeProbe(content, OTHER), undefined);
    assert.equal(decodeProbe(content.subarray(0, 31), TOKEN), undefined);
    assert.equal(encodeProbe(packet, { token: TOKEN, address, bytes: 0 }).length + headers, bytesMin(address));
  }
  assert.equal(decodeProbe(Buffer.alloc(64), TOKEN), undefined);
});

test("intermediate sizes are within the range and ascending, and cover all of it if they fit", async () => {
  await fc.assert(
    fc.property(
      fc.nat(2_000),
      fc.integer({ min: 1, max: 9_000 }),
      fc.integer({ min: 1, max: 20 }),
      (passed, gap, count) => {
        const failed = passed + gap;
        const sizes = sizesBetween({ passed, failed }, count);
        assert.equal(sizes.length, Math.min(count, gap - 1));
        for (const [at, size] of sizes.entries()) assert.ok(size > (sizes[at - 1] ?? passed) && size < failed);
      },
    ),
  );
});

test("finds the exact size of the largest packet that gets through", async () => {
  await fc.assert(
    fc.property(fc.integer({ min: bytesMin(WHERE.address), max: 65_535 }), async (mtu) => {
      assert.equal(await largestPacketSize(way(mtu), WHERE, { rttMs: 1, bytes: 65_535 }), mtu);
    }),
  );
});

test("does not search a path that carries the requested size", async () => {
  const asked: number[] = [];
  assert.equal(await largestPacketSize(way(9_000, asked), WHERE, { rttMs: 1, bytes: 1_500 }), 1_500);
  assert.deepEqual(asked, [1_500]);
});

test("evaluates the underlay and the tunnel separately", async () => {
  const whole = await probePath(TARGET, { direct: way(1_500), tunnel: way(1_450), tunnelMtu: 1_450 });
  assert.deepEqual(whole, { number: 2, rttUs: 2_000, tunnelRttUs: 2_000, mtu: 1_500, tunnelFull: true, error: "" });
  const narrow = await probePath(TARGET, { direct: way(1_400), tunnel: way(1_350), tunnelMtu: 1_450 });
  assert.deepEqual([narrow.mtu, narrow.tunnelRttUs, narrow.tunnelFull], [1_400, 2_000, false]);
  const closed = await probePath(TARGET, { direct: way(1_500), tunnel: way(0), tunnelMtu: 1_450 });
  assert.deepEqual([closed.rttUs, closed.tunnelRttUs, closed.tunnelFull], [2_000, undefined, false]);
  const bare = await probePath(TARGET, { direct: way(0), tunnel: undefined, tunnelMtu: 0 });
  assert.deepEqual(bare, { number: 2, rttUs: undefined, tunnelRttUs: undefined, mtu: 0, tunnelFull: false, error: "" });
});

test("explains why the kernel refused to send a packet", async () => {
  const direct: ProbeSender = { send: () => Promise.resolve({ kind: "refused", code: "EPERM" }) };
  const { error, mtu } = await probePath(TARGET, { direct, tunnel: undefined, tunnelMtu: 0 });
  assert.deepEqual([error, mtu], ["blocked by the sender's firewall: EPERM", 0]);
});

test("a peer that stalls for a second is not mistaken for a low MTU, whenever it does", async () => {
  for (const mtu of [1_400, 1_500])
    for (let fromMs = 0; fromMs < 1_000; fromMs += 50) {
      const clock = new ManualClock();
      const stallMs = clock.monotonicMs() + fromMs;
      const send: ProbeSender["send"] = ({ bytes, timeoutMs }) => {
        const sinceMs = clock.monotonicMs() - stallMs;
        const ms = sinceMs < 0 ? 1 : Math.max(1, 1_000 - sinceMs);
        return new Promise((resolve) => {
          if (bytes <= mtu && ms < timeoutMs) clock.after(ms, () => resolve({ kind: "answered", ms }));
          else clock.after(timeoutMs, () => resolve({ kind: "silent" }));
        });
      };
      const found = largestPacketSize({ send }, WHERE, { rttMs: 1, bytes: 1_500 });
      await clock.advance(3_000);
      assert.equal(await found, mtu, `from ${fromMs} ms`);
    }
});
