// The memory of a manager's dashboard process at 5,000 tasks, with 20 users relative to one. Ten of them are deployers
// of different stacks, five are admins and five viewers. Each has the overview open while services are updated.

import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { defined } from "../../proto/base/assert.ts";
import type { UserSetup } from "../support/manager/users.ts";
import type { Bench } from "./main.ts";
import { type DashboardCluster, STACKS, USERS, withDashboardCluster } from "./support/dashboard-cluster.ts";
import { memoryOf, memoryPeakOf, pidsOf } from "./support/process-memory.ts";
import type { BenchRow } from "./support/row.ts";
import { median, ratioOf } from "./support/statistics.ts";

const SAMPLES = 40;
const SAMPLE_MS = 250;

type Usage = Readonly<Record<"median" | "peak", number>>;

export const bench: Bench = (signal) => withDashboardCluster("dash1", memoryRows, signal);

/** The cluster's dashboard must not have had any pages yet. */
export async function memoryRows({
  addUser,
  lab,
  signal,
  start,
  updates,
}: DashboardCluster): Promise<readonly BenchRow[]> {
  const isChild = (pid: number): boolean =>
    readFileSync(`/proc/${pid}/status`, "utf8").includes(`PPid:\t${lab.pidOf("m1")}\n`);
  const server = defined(pidsOf("dashboard-server").find(isChild), "the dashboard's process");
  const contexts = await Promise.all(Array.from({ length: USERS }, (_, index) => addUser(userAt(index))));
  const opened: ChildProcess[] = [];
  const measure = async (added: readonly unknown[]): Promise<Usage> => {
    const peakMb = memoryPeakOf(server);
    const pages = start(["dashboard-pages.ts"], JSON.stringify(added));
    opened.push(pages);
    await once(defined(pages.stdout ?? undefined, "the output"), "data", { signal });
    const samples: number[] = [];
    for (const update of updates.slice(0, SAMPLES)) {
      await Promise.all([update(), sleep(SAMPLE_MS, undefined, { signal })]);
      samples.push(memoryOf(server).residentMb);
    }
    return { median: median(samples), peak: peakMb() };
  };
  const [one, all] = [await measure(contexts.slice(0, 1)), await measure(contexts.slice(1))];
  for (const pages of opened) pages.kill();
  return (["median", "peak"] as const).map((field) => {
    const pair = { ours: Math.round(all[field]), peer: Math.round(one[field]) };
    const what = `${USERS} users: ${field} resident memory of the dashboard`;
    return { what, unit: "MB", ...pair, peer_name: "1 user", ratio: ratioOf(pair), runs: 1 };
  });
}

function userAt(index: number): UserSetup {
  const name = `mixed-${index}`;
  if (index < STACKS) return { name, role: "deployer", stacks: [`team${index}`] };
  return { name, role: index % 2 === 0 ? "admin" : "viewer" };
}
