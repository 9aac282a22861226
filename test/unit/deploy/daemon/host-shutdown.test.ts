// How long a host that shuts down waits for the handover of its protected volumes.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { ShutdownNotice } from "../../../../agent/shutdown-notice.ts";
import { shutDownNode } from "../../../../deploy/daemon/host/host-shutdown.ts";
import { createLogger } from "../../../../proto/base/log.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";

const MINUTE_MS = 60_000;

/** Shuts down a node whose only task stops after `stopMs`, while the leader moves its volume. */
function shutDown(stopMs: number) {
  const clock = new ManualClock();
  const logger = createLogger({ component: "test", level: "error", now: () => 0, write: () => undefined });
  const notice = new ShutdownNotice({ clock, logger });
  const steps: string[] = [];
  const step = (name: string) => () => Promise.resolve(steps.push(name));
  let pid = 1;
  const stopped = clock.sleep(stopMs, new AbortController().signal).then(() => void (pid = 0));
  const view = () => ({ name: "db", state: { pid }, config: { container: { stopGraceMs: -1 } } });
  const components = {
    engine: { list: () => [{ view }], shutDown: () => stopped },
    endBuilds: () => Promise.resolve(),
    volumeLeases: { disarmAll: step("disarm"), flush: step("flush") },
  };
  const agent = {
    prepareShutdown: (signal: AbortSignal) => notice.give(signal),
    stopTasks: () => stopped,
    untilReported: () => Promise.resolve(),
    untilHandedOver: (ms: number, signal: AbortSignal) => notice.untilHandedOver(ms, signal),
  };
  void shutDownNode({ clock, logger, components } as never, { agent } as never).then(step("off"));
  notice.answered({ hasMovingTasks: true, awaitsHandover: true });
  return { clock, notice, steps };
}

test("a host stays for the last copy and the activation after a slow stop, and keeps its leases", async () => {
  const { clock, notice, steps } = shutDown(95_000);
  await clock.advance(2 * MINUTE_MS);
  notice.answered({ awaitsHandover: true });
  await clock.advance(MINUTE_MS);
  assert.deepEqual(steps, []);
  notice.answered({});
  await clock.advance(1);
  assert.deepEqual(steps, ["flush", "off"]);
});

test("without a leader, the standby gets the last writes and the host goes", async () => {
  const { clock, notice, steps } = shutDown(95_000);
  await clock.advance(2 * MINUTE_MS);
  notice.disconnected();
  await clock.advance(9_000);
  assert.deepEqual(steps, []);
  await clock.advance(2_000);
  assert.deepEqual(steps, ["flush", "off"]);
});

test("a handover that never ends is given up before systemd ends the shutdown", async () => {
  const unit = readFileSync(new URL("../../../../deploy/tsswarm-shutdown.service", import.meta.url), "utf8");
  const { clock, steps } = shutDown(21.4 * MINUTE_MS);
  await clock.advance((Number(/^TimeoutStopSec=(\d+)min$/m.exec(unit)?.[1]) - 1) * MINUTE_MS);
  assert.deepEqual(steps, ["flush", "off"]);
});
