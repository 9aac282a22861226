// The dashboard with 100 nodes and 5,000 tasks: the time until Chromium shows the overview, the size of the first page,
// and what 20 open pages cost a manager that also serves them. Each page has its own user, and so its own watch.
// A machine's speed varies more than that cost, so two identical clusters take writes at the same time, and take turns
// at having the pages. The writes are updates of 100 services, 16 at a time.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { type Browser, chromium } from "playwright-core";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { BIN_DIR } from "../../deploy/lab/process.ts";
import { abortable } from "../../proto/base/abort.ts";
import { defined } from "../../proto/base/assert.ts";
import { memoryRows } from "./dashboard-memory.ts";
import type { Bench } from "./main.ts";
import { type DashboardCluster, NODES, USERS, withDashboardCluster } from "./support/dashboard-cluster.ts";
import type { BenchRow } from "./support/row.ts";
import { median, ratioOf, rounded } from "./support/statistics.ts";
import { cpuMs } from "./support/cpu-time.ts";

const CLIENTS = 16;
const ROUNDS = 6;
/** The interval at which the overview reads the stats of this many nodes. */
const MEASURE_MS = 30_000;
/** Longer than a user's watch outlasts the last page. */
const CLOSE_MS = 11_000;

export const bench: Bench = (signal) =>
  withDashboardCluster(
    "dash1",
    async (first) => [
      ...(await memoryRows(first)),
      ...(await firstPage(first)),
      ...(await withDashboardCluster("dash2", (second) => writeRates(first, second), first.signal)),
    ],
    signal,
  );

async function firstPage(setup: DashboardCluster): Promise<readonly BenchRow[]> {
  const browser = await chromium.launch({
    executablePath: "/usr/bin/chromium",
    args: ["--no-proxy-server"],
    // Playwright would exit the process before the lab is removed.
    handleSIGINT: false,
  });
  const rounds: Awaited<ReturnType<typeof openOverview>>[] = [];
  try {
    for (let round = 0; round < ROUNDS; round += 1) rounds.push(await openOverview(setup, browser));
  } finally {
    await browser.close();
  }
  const row = (what: string, unit: string, field: keyof (typeof rounds)[number]): BenchRow => ({
    what,
    unit,
    ours: Math.round(median(rounds.map((round) => round[field]))),
    runs: ROUNDS,
  });
  return [
    row("overview usable, first page of a new dashboard process", "ms", "coldMs"),
    row("overview usable, reloaded", "ms", "warmMs"),
    row("first page, files transferred", "bytes", "bytes"),
  ];
}

/** The overview is usable once it has painted every node with its tasks. */
async function openOverview(
  { lab, signal }: DashboardCluster,
  browser: Browser,
): Promise<Readonly<Record<"coldMs" | "warmMs" | "bytes", number>>> {
  const env = { ...process.env, TSSWARM_HOST: `unix://${labNodePaths(lab.lab.name, "m1").socket}` };
  const child = spawn(`${BIN_DIR}/tsswarm`, ["dashboard", "--port", "0"], { env });
  const page = await browser.newPage({ viewport: { width: 1360, height: 850 } });
  const usable = (): Promise<number> => {
    const painted = page.evaluate<number>(`(async () => {
      const frame = () => new Promise(requestAnimationFrame);
      while (document.querySelectorAll(".overview-node .overview-tiles").length < ${NODES - 1}) await frame();
      await frame();
      await new Promise((painted) => setTimeout(painted));
      return performance.now();
    })()`);
    return abortable(painted, signal);
  };
  try {
    const [link] = (await once(createInterface(child.stdout), "line", { signal })) as [string];
    await page.goto(link, { waitUntil: "commit" });
    const coldMs = await usable();
    const bytes = await page.evaluate<number>(
      "performance.getEntries().reduce((sum, each) => sum + (each.transferSize ?? 0), 0)",
    );
    await page.reload({ waitUntil: "commit" });
    return { coldMs, warmMs: await usable(), bytes };
  } finally {
    child.kill();
    await page.close();
  }
}

async function writeRates(first: DashboardCluster, second: DashboardCluster): Promise<readonly BenchRow[]> {
  const { signal } = second;
  const rounds: (readonly [withPages: Writes, without: Writes])[] = [];
  await Promise.all([write(first), write(second)]);
  for (let round = 0; round < ROUNDS; round += 1) {
    const [shown, other] = round % 2 === 0 ? [first, second] : [second, first];
    const pages = shown.start(["dashboard-pages.ts"], JSON.stringify(shown.contexts));
    await Promise.all([
      once(defined(pages.stdout ?? undefined, "the output"), "data", { signal }),
      sleep(CLOSE_MS, undefined, { signal }),
    ]);
    rounds.push(await Promise.all([write(shown), write(other)]));
    pages.kill();
  }
  const row = (what: string, unit: string, field: keyof Writes): BenchRow => {
    const pairs = rounds.map(([ours, peer]) => ({ ours: ours[field], peer: peer[field] }));
    const mean = (side: "ours" | "peer"): number => rounded(pairs.reduce((sum, pair) => sum + pair[side], 0) / ROUNDS);
    const means = { ours: mean("ours"), peer: mean("peer") };
    const range = [Math.min(...pairs.map(ratioOf)), Math.max(...pairs.map(ratioOf))] as const;
    return {
      what: `${USERS} pages: ${what}`,
      unit,
      ...means,
      peer_name: "no pages",
      ratio: ratioOf(means),
      range,
      runs: ROUNDS,
    };
  };
  return [row("write rate", "/s", "perSecond"), row("CPU time of the daemon and dashboard per write", "ms", "cpuMs")];
}

type Writes = Readonly<Record<"perSecond" | "cpuMs", number>>;

async function write({ lab, updates }: DashboardCluster): Promise<Writes> {
  const [startMs, startCpuMs] = [performance.now(), cpuMsOf(lab.pidOf("m1"))];
  let writes = 0;
  const client = async (): Promise<void> => {
    for (; performance.now() < startMs + MEASURE_MS; writes += 1) {
      const update = defined(updates.shift(), "an idle service");
      await update();
      updates.push(update);
    }
  };
  await Promise.all(Array.from({ length: CLIENTS }, client));
  const usedMs = cpuMsOf(lab.pidOf("m1")) - startCpuMs;
  return { perSecond: (writes * 1_000) / (performance.now() - startMs), cpuMs: usedMs / writes };
}

/** Includes the children, one of which serves the dashboard. */
function cpuMsOf(pid: number): number {
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").match(/\d+/g) ?? [];
  return [...children].reduce((sum, child) => sum + cpuMsOf(Number(child)), cpuMs(pid));
}
