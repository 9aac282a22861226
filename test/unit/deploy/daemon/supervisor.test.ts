// Tests systemd notifications: the daemon is ready once every component responds, and alive only while they all do.

import assert from "node:assert/strict";
import { test } from "node:test";
import { createLogger } from "../../../../proto/base/log.ts";
import { reportTo, takeSupervisor } from "../../../../deploy/daemon/host/systemd-notify.ts";
import { ManualClock, settled } from "../../../support/time/manual-clock.ts";

const SUPERVISOR = { socket: "/run/notify", everyMs: 30_000 };

/** A daemon with scripted health, and the notifications that it sent. */
function daemon(health: () => Promise<string>): {
  readonly clock: ManualClock;
  readonly said: string[];
  readonly logged: string[];
  readonly stop: () => Promise<void>;
} {
  const clock = new ManualClock();
  const said: string[] = [];
  const logged: string[] = [];
  const logger = createLogger({
    component: "test",
    level: "info",
    now: () => clock.now(),
    write: (line) => logged.push(line),
  });
  const send = (socket: string, text: string): boolean => {
    assert.equal(socket, SUPERVISOR.socket);
    return said.push(text) > 0;
  };
  const stopping = new AbortController();
  const reporting = reportTo(SUPERVISOR, { clock, logger, send, health }, stopping.signal);
  const stop = (): Promise<void> => {
    stopping.abort();
    return reporting;
  };
  return { clock, said, logged, stop };
}

test("a daemon reports ready when it responds, pings the watchdog while it does, and reports stopping", async () => {
  let status = "Not in a cluster";
  const { clock, said, stop } = daemon(() => Promise.resolve(status));
  await settled();
  assert.deepEqual(said.splice(0), ["READY=1\nSTATUS=Not in a cluster"]);
  status = "Worker,\nrunning";
  await clock.advance(60_000);
  assert.deepEqual(said.splice(0), Array(2).fill("WATCHDOG=1\nSTATUS=Worker, running"));
  await stop();
  assert.match(said.join(), /^STOPPING=1\n/);
  assert.equal(clock.pending, 0);
});

test("a failed or unresponsive component suppresses watchdog pings, and this is logged", async () => {
  let health = (): Promise<string> => Promise.reject(new Error("no socket"));
  const { clock, said, logged, stop } = daemon(() => health());
  await clock.advance(2_000);
  assert.deepEqual(said, []);
  assert.match(logged.splice(0).join(), /failed its health check.*no socket/);
  health = () => Promise.resolve("fine");
  await clock.advance(1_000);
  assert.equal(said.splice(0).length, 1);
  health = () => new Promise(() => undefined);
  await clock.advance(600_000);
  assert.deepEqual(said, []);
  assert.match(logged.join(), /is not responding/);
  await stop();
});

test("detects the supervisor from the environment, and hides those variables from child processes", () => {
  const env = { NOTIFY_SOCKET: "/run/notify", WATCHDOG_USEC: "120000000", WATCHDOG_PID: "7", HOME: "/" };
  assert.deepEqual(takeSupervisor(env, 7), { socket: "/run/notify", everyMs: 30_000 });
  assert.deepEqual(env, { HOME: "/" });
  assert.equal(takeSupervisor(env, 7), undefined);
  const watched = (more: NodeJS.ProcessEnv): number | undefined =>
    takeSupervisor({ NOTIFY_SOCKET: "@notify", ...more }, 7)?.everyMs;
  assert.equal(watched({ WATCHDOG_USEC: "8000000" }), 2_000);
  const unwatched = watched({});
  assert.equal(watched({ WATCHDOG_USEC: "8000000", WATCHDOG_PID: "8" }), unwatched, "another process is watched");
});
