// The dashboard with 100 nodes and 5,000 tasks: the time until Chromium shows the overview, the size of the first page,
// and what 20 open pages cost a manager that also serves them. Each page has its own user, so they share nothing. All
// nodes but the manager are simulated. The writes are updates of 100 services, 16 at a time, and the rates with and
// without pages alternate.

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { type Browser, chromium } from "playwright-core";
import { labNodePaths, nodeOf } from "../../deploy/lab/lab.ts";
import { BIN_DIR } from "../../deploy/lab/process.ts";
import { abortable, childSignal } from "../../proto/base/abort.ts";
import { defined } from "../../proto/base/assert.ts";
import { ServiceSpec } from "../../proto/gen/specs.ts";
import { TaskState } from "../../proto/model/task/state.ts";
import { createTestUser } from "../support/users.ts";
import type { Bench } from "./main.ts";
import { BenchLab } from "./support/bench-lab.ts";
import { type ManagerEnd, ManagerGroup } from "./support/manager-group.ts";
import type { BenchRow } from "./support/row.ts";
import { median, ratioOf, rounded } from "./support/statistics.ts";

const NODES = 100;
const SERVICES = 100;
const REPLICAS = 50;
const PAGES = 20;
const CLIENTS = 16;
const ROUNDS = 5;
/** The interval at which the overview reads the nodes' stats. */
const MEASURE_MS = 10_000;
/** Longer than a user's watch outlasts the last page. */
const CLOSE_MS = 11_000;
const MS_PER_TICK = 10;
const DAEMON_FLAGS = { m1: ["--dashboard-addr", "0.0.0.0", "--dashboard-url", "https://127.0.0.1:7443"] };

interface Setup {
  readonly lab: BenchLab;
  readonly manager: ManagerEnd;
  readonly address: string;
  /** Starts a support program in the manager's network. The benchmark fails if it exits before it is killed. */
  readonly start: (words: readonly string[], input: string) => ChildProcess;
  readonly signal: AbortSignal;
}

export const bench: Bench = (parent) =>
  BenchLab.with(
    { name: "dash", workers: 0, daemonFlags: DAEMON_FLAGS },
    async (lab) => {
      const run = childSignal(parent);
      const { signal } = run;
      const group = new ManagerGroup(lab);
      const netns = `--net=/run/netns/${labNodePaths(lab.lab.name, "m1").netns}`;
      const start: Setup["start"] = ([file = "", ...words], input) => {
        const command = [netns, process.execPath, `${import.meta.dirname}/support/${file}`, ...words];
        const child = spawn("nsenter", command, { signal, stdio: ["pipe", "pipe", "inherit"] });
        child.on("error", (error) => run.abort(error));
        child.on("exit", () => child.killed || run.abort(new Error(`${file} has exited`)));
        child.stdin.end(input);
        return child;
      };
      try {
        const address = `${nodeOf(lab.lab, "m1").address}:2377`;
        const setup = { lab, manager: await group.leading(signal), address, start, signal };
        await abortable(populate(setup), signal);
        const updates = await Promise.all(Array.from({ length: SERVICES }, () => group.updater(setup.manager, signal)));
        return [...(await firstPage(setup)), ...(await writeRates(setup, updates))];
      } finally {
        run.abort();
        group.close();
      }
    },
    parent,
  );

async function populate({ address, lab, manager: { control }, signal, start }: Setup): Promise<void> {
  const { rootCa } = await control.getCluster({}, { signal });
  start(["simulated-nodes.ts", address, `${NODES - 1}`], rootCa?.joinTokenWorker ?? "");
  await lab.until(
    (view) => view.nodes().filter((node) => node.description.hostname !== "").length === NODES || undefined,
  );
  const names = Array.from({ length: SERVICES }, (_, index) => `web-${index}`);
  const task = { container: { image: "tsswarm/demo:1" }, placement: { constraints: ["node.role==worker"] } };
  for (const name of names) {
    const spec = ServiceSpec.create({ name, mode: { $case: "replicated", value: { replicas: REPLICAS } }, task });
    await control.createService({ spec }, { signal });
  }
  await lab.until((view) => {
    const isRunning = (name: string): boolean =>
      view.tasks(name).filter(({ status }) => status.state === TaskState.RUNNING).length === REPLICAS;
    return names.every(isRunning) || undefined;
  });
}

async function firstPage(setup: Setup): Promise<readonly BenchRow[]> {
  const browser = await chromium.launch({ executablePath: "/usr/bin/chromium", args: ["--no-proxy-server"] });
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
  { lab, signal }: Setup,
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
    await page.close();
    child.kill();
  }
}

async function writeRates(setup: Setup, updates: (() => Promise<void>)[]): Promise<readonly BenchRow[]> {
  const { address, manager, signal, start } = setup;
  const contexts: unknown[] = [];
  for (let index = 0; index < PAGES; index += 1) {
    const { file } = await createTestUser(manager.control, { name: `user-${index}`, role: "viewer" });
    contexts.push({ ...file, endpoints: [`tcp://${address}`] });
  }
  const [withPages, without]: [Writes[], Writes[]] = [[], []];
  await write(setup, updates);
  for (let round = 0; round < ROUNDS; round += 1) {
    if (round > 0) await sleep(CLOSE_MS, undefined, { signal });
    without.push(await write(setup, updates));
    const pages = start(["dashboard-pages.ts"], JSON.stringify(contexts));
    await once(defined(pages.stdout ?? undefined, "the output"), "data", { signal });
    withPages.push(await write(setup, updates));
    pages.kill();
  }
  const row = (what: string, unit: string, field: keyof Writes): BenchRow => {
    const [ours = NaN, peer = NaN] = [withPages, without].map((all) => rounded(median(all.map((each) => each[field]))));
    return {
      what: `${PAGES} pages: ${what}`,
      unit,
      ours,
      peer,
      peer_name: "no pages",
      ratio: ratioOf({ ours, peer }),
      runs: ROUNDS,
    };
  };
  return [row("write rate", "/s", "perSecond"), row("CPU time of the daemon and dashboard per write", "ms", "cpuMs")];
}

type Writes = Readonly<Record<"perSecond" | "cpuMs", number>>;

async function write({ lab }: Setup, updates: (() => Promise<void>)[]): Promise<Writes> {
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
  const cpuMs = (cpuMsOf(lab.pidOf("m1")) - startCpuMs) / writes;
  return { perSecond: (writes * 1_000) / (performance.now() - startMs), cpuMs };
}

/** Includes the children, one of which serves the dashboard. */
function cpuMsOf(pid: number): number {
  const [user = 0, system = 0] = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]?.split(" ").slice(11) ?? [];
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").match(/\d+/g) ?? [];
  return [...children].reduce(
    (sum, child) => sum + cpuMsOf(Number(child)),
    (Number(user) + Number(system)) * MS_PER_TICK,
  );
}
