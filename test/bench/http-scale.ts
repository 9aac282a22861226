// Measures how quickly the autoscaler reacts: to a request for a stopped service, and to five times the load.

import { setTimeout as sleep } from "node:timers/promises";
import { systemClock } from "../../proto/base/clock.ts";
import { TaskState, isTerminal } from "../../proto/model/task/state.ts";
import type { ClusterView } from "../cluster/support/cluster-view.ts";
import type { Bench } from "./main.ts";
import { BenchLab } from "./support/bench-lab.ts";
import { inTurns } from "./support/interleave.ts";
import { HOST, internalCa, onManager, startLoad } from "./support/routed-lab.ts";
import type { BenchRow } from "./support/row.ts";
import { run } from "./support/run.ts";
import { median } from "./support/statistics.ts";

const IMAGE = "tsswarm/demo:1";
const WAKES = 9;
const STEPS = 3;
/** Two tasks suffice for it, and five times as much needs nine. */
const BASE_PER_SECOND = 170;

export const bench: Bench = (signal) =>
  BenchLab.with({ name: "hsc", workers: 1 }, async (lab) => [await wake(lab, signal), await step(lab, signal)], signal);

/** The peer ends when its task runs, so it includes the start of the CLI but not the wait of `service scale`. */
async function wake(lab: BenchLab, signal: AbortSignal): Promise<BenchRow> {
  const tsswarm = (line: string): Promise<void> => lab.tsswarm(line.split(" "), signal);
  const stopped = (name: string): Promise<true> =>
    lab.until((view) => (view.tasks(name).every(({ status }) => isTerminal(status.state)) ? true : undefined));
  const autoscale = "--autoscale min=0,max=1,requests=100,idle=10s";
  await tsswarm(`service create --name idle --route host=idle.test,port=80,tls=none ${autoscale} ${IMAGE}`);
  await tsswarm(`service create --name manual --route host=manual.test,port=80,tls=none --replicas 0 ${IMAGE}`);
  const curl = onManager(lab, "curl", "-sSf", "--noproxy", "*", "-H", "Host: idle.test", "http://127.0.0.1/");
  return inTurns({ what: "first byte from a stopped service", peer_name: "service scale", runs: WAKES }, [
    async () => {
      await stopped("idle");
      return run(["nsenter", ...curl], { env: process.env }, signal);
    },
    async () => {
      const startedMs = systemClock.monotonicMs();
      const isRunning = (view: ClusterView): true | undefined =>
        view.tasks("manual").some(({ status }) => status.state === TaskState.RUNNING) || undefined;
      const [tookMs] = await Promise.all([
        lab.until(isRunning).then(() => systemClock.monotonicMs() - startedMs),
        tsswarm("service scale -d manual=1"),
      ]);
      await tsswarm("service scale -d manual=0");
      await stopped("manual");
      return tookMs;
    },
  ]);
}

/** The time includes the start of the second load client. */
async function step(lab: BenchLab, signal: AbortSignal): Promise<BenchRow> {
  const route = `host=${HOST},port=80,tls=internal`;
  const create = `service create --name shop --route ${route} --autoscale min=2,max=20,requests=100 ${IMAGE}`;
  const routers = lab.lab.nodes.map(({ address }) => ({ address, port: 443 }));
  const times: number[] = [];
  for (let round = 0; round < STEPS; round++) {
    await lab.tsswarm(create.split(" "), signal);
    const load = { host: HOST, path: "/", routers, caPem: await internalCa(lab), requests: 0 };
    const loads = [startLoad(lab, { ...load, perSecond: BASE_PER_SECOND })];
    await sleep(10_000, undefined, { signal });
    const startedMs = systemClock.monotonicMs();
    loads.push(startLoad(lab, { ...load, perSecond: 4 * BASE_PER_SECOND }));
    try {
      await lab.until((view) => ((view.service("shop")?.scaling?.to ?? 0) >= 9 ? true : undefined));
      times.push(systemClock.monotonicMs() - startedMs);
    } finally {
      await Promise.all(loads.map((end) => end()));
    }
    await lab.tsswarm(["service", "rm", "shop"], signal);
    await lab.until((view) => (view.service("shop") === undefined ? true : undefined));
  }
  return {
    what: "fivefold load, until enough replicas are requested",
    unit: "ms",
    ours: Math.round(median(times)),
    runs: STEPS,
  };
}
