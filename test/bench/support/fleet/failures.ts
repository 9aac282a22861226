// Failures in a fleet. Each function returns a duration in seconds, and throws if healthy nodes were disturbed.

import assert from "node:assert/strict";
import { nodeOf } from "../../../../deploy/lab/lab.ts";
import { killDaemon, startDaemon } from "../../../../deploy/lab/process.ts";
import { systemClock } from "../../../../proto/base/clock.ts";
import { type Fleet, listTasks, loggedAtMs, sum } from "./fleet.ts";
import { untilRunning } from "./workload.ts";

/** More than three heartbeat periods, after which a node whose heartbeats are starved is marked down. */
const OBSERVE_MS = 18_000;

/** Kills these managers and starts them again. Returns the time until every worker has a new network table. */
export async function restartManagers(fleet: Fleet, names: readonly string[]): Promise<number> {
  const { signal, workers } = fleet;
  const { lab } = fleet.lab;
  const placement = async (): Promise<ReadonlySet<string>> =>
    new Set(
      (await listTasks(fleet)).map((task) => [task.id, task.nodeId, task.desiredState, task.status.state].join()),
    );
  const [placed, before] = [await placement(), await workers.statuses()];
  const startedMs = systemClock.monotonicMs();
  await Promise.all(names.map((name) => killDaemon(lab, name)));
  await Promise.all(names.map((name) => startDaemon(lab, nodeOf(lab, name))));
  await workers.until("all workers reconnect", (all) =>
    all.every(({ isConnected, sessions }, index) => isConnected && sessions > (before[index]?.sessions ?? 0)),
  );
  const seconds = (systemClock.monotonicMs() - startedMs) / 1_000;
  await systemClock.sleep(OBSERVE_MS, signal);
  assert.equal(loggedAtMs(fleet, "node is down").length, 0, "no node is marked down");
  assert.deepEqual(await placement(), placed, "no task moves");
  return seconds;
}

/** Powers off hosts. Returns the times until the last is marked down, and until their tasks run elsewhere. */
export async function loseHosts(
  fleet: Fleet,
  count: number,
  observeMs: number = OBSERVE_MS,
): Promise<{ readonly found: number; readonly replaced: number }> {
  const { signal, workers } = fleet;
  const before = await workers.statuses();
  const elections = loggedAtMs(fleet, "elected leader");
  assert.notEqual(elections.length, 0, "the logs record elections");
  const lost = before.filter((_, index) => index % Math.floor(before.length / count) === 0).slice(0, count);
  const offAtMs = await workers.powerOff(lost.map(({ addr }) => addr));
  await untilRunning(fleet, sum(before.map(({ runningTasks }) => runningTasks)));
  const replaced = (systemClock.now() - offAtMs) / 1_000;
  await systemClock.sleep(observeMs, signal);
  const downAtMs = loggedAtMs(fleet, "node is down").filter((atMs) => atMs >= offAtMs);
  assert.equal(downAtMs.length, count, "only the lost nodes are marked down");
  assert.deepEqual(loggedAtMs(fleet, "elected leader"), elections, "there is no election");
  const sessionsOf = (all: typeof before): number => sum(all.map(({ sessions }) => sessions));
  assert.equal(sessionsOf(await workers.statuses()), sessionsOf(before) - sessionsOf(lost), "no other session ends");
  return { found: (Math.max(...downAtMs) - offAtMs) / 1_000, replaced };
}
