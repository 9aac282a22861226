// Measures what a fleet costs its managers: starting its tasks, idling, and changing one task.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { labNodePaths } from "../../../../deploy/lab/lab.ts";
import { systemClock } from "../../../../proto/base/clock.ts";
import { cpuMs } from "../cpu-time.ts";
import { memoryOf } from "../process-memory.ts";
import { type Fleet, listTasks, sum } from "./fleet.ts";
import { REPLICAS, TASKS_PER_APP, deployApps, untilRunning } from "./workload.ts";

/** Long enough for V8 to release the memory of the last burst. */
const SETTLE_MS = 40_000;
const IDLE_MS = 30_000;
const DELIVERY_MS = 1_000;

export interface IdleCost {
  /** For each manager, in percent of one core. */
  readonly cpuPercent: readonly number[];
  readonly residentMb: readonly number[];
  readonly diskMb: readonly number[];
}

export async function startCost(
  fleet: Fleet,
  apps: number,
): Promise<{ readonly cpuMsPerTask: number; readonly perSecond: number }> {
  const [beforeMs, startedMs] = [sum(pids(fleet).map(cpuMs)), systemClock.monotonicMs()];
  await deployApps(fleet, apps);
  const tasks = apps * TASKS_PER_APP;
  const cpuMsPerTask = (sum(pids(fleet).map(cpuMs)) - beforeMs) / tasks;
  const perSecond = (tasks * 1_000) / (systemClock.monotonicMs() - startedMs);
  assert.equal((await listTasks(fleet)).length, tasks, "every task starts at its first attempt");
  return { cpuMsPerTask, perSecond };
}

export async function idleCost(fleet: Fleet): Promise<IdleCost> {
  const { lab } = fleet.lab;
  await systemClock.sleep(SETTLE_MS, fleet.signal);
  const before = pids(fleet).map(cpuMs);
  await systemClock.sleep(IDLE_MS, fleet.signal);
  const dirs = lab.nodes.map(({ name }) => `${labNodePaths(lab.name, name).stateDir}/manager`);
  return {
    cpuPercent: pids(fleet).map((pid, index) => ((cpuMs(pid) - (before[index] ?? 0)) * 100) / IDLE_MS),
    residentMb: pids(fleet).map((pid) => memoryOf(pid).residentMb),
    diskMb: dirs.map((dir) => Number.parseInt(execFileSync("du", ["-sBMB", dir], { encoding: "utf8" }), 10)),
  };
}

/** Adds one task to the first application. Only `web` has a published port, which every node serves. */
export async function changeCost(
  fleet: Fleet,
  tier: keyof typeof REPLICAS,
): Promise<{ readonly nodes: number; readonly bytes: number }> {
  const { lab, signal, workers } = fleet;
  await systemClock.sleep(DELIVERY_MS, signal);
  const before = await workers.statuses();
  await lab.tsswarm(["service", "scale", "-d", `${tier}-0=${REPLICAS[tier] + 1}`], signal);
  await untilRunning(fleet, sum(before.map(({ runningTasks }) => runningTasks)) + 1);
  await systemClock.sleep(DELIVERY_MS, signal);
  const bytes = (await workers.statuses()).map(
    (each, index) => each.receivedBytes - (before[index]?.receivedBytes ?? 0),
  );
  const nodes = bytes.filter((each) => each > 0).length;
  const members = new Set((await listTasks(fleet, ["web-0", "api-0"])).map(({ nodeId }) => nodeId));
  assert.equal(nodes, tier === "web" ? before.length : members.size, "only the nodes that need the task hear of it");
  return { nodes, bytes: sum(bytes) };
}

function pids({ lab }: Fleet): readonly number[] {
  return lab.lab.nodes.map(({ name }) => lab.pidOf(name));
}
