// Tests that the hosts of down nodes are probed until they have been unresponsive for long enough.

import assert from "node:assert/strict";
import { test } from "node:test";
import { DownHosts } from "../../../../../manager/mechanisms/dispatcher/liveness/down-hosts.ts";
import {
  type HostAnswer,
  PROBE_MS,
  HOST_DEAD_MS,
} from "../../../../../manager/mechanisms/dispatcher/liveness/host-watch.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";

test("a host counts as silent only after an uninterrupted silence, and is then no longer probed", async () => {
  const clock = new ManualClock();
  const host = { answer: "answered" as HostAnswer, probes: 0, isSilent: false };
  const hosts = new DownHosts({
    clock,
    probe: () => ((host.probes += 1), Promise.resolve(host.answer)),
    addressOf: () => (host.isSilent ? undefined : "10.0.0.1"),
    onUnresponsive: () => (host.isSilent = true),
  });
  const stop = new AbortController();
  const running = hosts.run(stop.signal);
  hosts.follow("w1");
  const pass = async (answer: HostAnswer, ms: number): Promise<void> => {
    host.answer = answer;
    for (let left = ms; left > 0; left -= PROBE_MS) await clock.advance(PROBE_MS);
  };
  await pass("answered", 60_000);
  await pass("silent", HOST_DEAD_MS - 2 * PROBE_MS);
  await pass("answered", 2 * PROBE_MS);
  await pass("silent", HOST_DEAD_MS - 2 * PROBE_MS);
  assert.equal(host.isSilent, false);
  await pass("silent", 3 * PROBE_MS);
  assert.equal(host.isSilent, true);
  const { probes } = host;
  await pass("silent", 10_000);
  assert.equal(host.probes, probes);
  stop.abort(new Error("over"));
  await assert.rejects(running, /over/);
});
