// Times the failover of PostgreSQL after a power cut, with a protected volume and with the Patroni example. A client
// inserts ten rows a second, and reconnects once a second.

import { mkdir } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { systemClock } from "../../proto/base/clock.ts";
import { TestLab } from "../cluster/support/test-lab.ts";
import { FailoverDatabase } from "../stateful/support/failover/database.ts";
import { Machines } from "../stateful/support/machines.ts";
import { debianArchive } from "../stateful/support/patroni-base.ts";
import { PatroniCluster } from "../stateful/support/patroni-cluster.ts";
import { Writers } from "../stateful/support/patroni-writers.ts";
import { untilProtected } from "../volumes/support/protection.ts";
import type { Bench } from "./main.ts";
import { BenchLab } from "./support/bench-lab.ts";
import { median, ratioOf, rounded } from "./support/statistics.ts";

/** For each kind of node. */
const RUNS = 5;
const OPTIONS = "volume-opt=size=1G,volume-opt=replicas=2,volume-opt=failover-max-loss=15s";
/** Each run waits a part of this, so that the cuts are spread over Patroni's loop and the replication's. */
const CYCLE_MS = 5_000;

interface Run {
  readonly wasLeader: boolean;
  readonly startedS: number;
  readonly writtenS: number;
}

export const bench: Bench = async (signal) => {
  const archive = await debianArchive();
  const own = await withMachines(1, protectedVolume, signal);
  const theirs = await withMachines(0, (machines) => patroni(machines, archive), signal);
  const started = (what: string, runs: readonly Run[]) => {
    const seconds = runs.map(({ startedS }) => startedS);
    return [
      { what: `${what} powered off to the task's start`, unit: "s", ours: median(seconds), runs: runs.length },
      { what: "the longest of these runs", unit: "s", ours: Math.max(...seconds), runs: runs.length },
    ];
  };
  const times = { ours: median(own.map(({ writtenS }) => writtenS)), peer: median(theirs) };
  const { leader = [], worker = [] } = Object.groupBy(own, ({ wasLeader }) => (wasLeader ? "leader" : "worker"));
  const what = "powered off to the next write";
  return [
    ...started("worker", worker),
    ...started("leader", leader),
    { what, unit: "s", ...times, peer_name: "Patroni", ratio: ratioOf(times), runs: theirs.length },
  ];
};

function withMachines<T>(workers: number, body: (machines: Machines) => Promise<T>, signal: AbortSignal): Promise<T> {
  const run = async ({ lab: plan }: BenchLab): Promise<T> => {
    const lab = new TestLab(plan);
    await mkdir(lab.scratch, { recursive: true });
    return body(new Machines(lab)).finally(() => lab.close());
  };
  return BenchLab.with({ name: "volume", managers: 3, workers }, run, signal);
}

/** The database alternates between the worker and m1. */
async function protectedVolume(machines: Machines): Promise<readonly Run[]> {
  const { clients, lab } = await FailoverDatabase.deploy(machines.lab, OPTIONS);
  const runs: Run[] = [];
  try {
    while (runs.length < 2 * RUNS) {
      await elect(machines, "m1");
      const { home, standby } = await untilProtected(lab, "data");
      await clients.untilWritten(home);
      await sleep(systemClock.now() % CYCLE_MS);
      const [old] = await lab.untilRunning("db", 1);
      const offMs = performance.now();
      await machines.powerOff([home]);
      const written = clients.untilWritten(standby);
      await lab.until((view) =>
        view
          .tasks("db")
          .find((task) => task.meta.createdAtMs > (old?.meta.createdAtMs ?? 0) && task.status.container?.pid),
      );
      const startedS = secondsBetween(offMs, performance.now());
      runs.push({ wasLeader: home === "m1", startedS, writtenS: secondsBetween(offMs, (await written).atMs) });
      await machines.start(home);
    }
  } finally {
    await clients.stop();
  }
  return runs;
}

/** Restarts the daemon of any other leader. */
async function elect(machines: Machines, node: string): Promise<void> {
  for (;;) {
    await machines.untilHealthy();
    const leader = await machines.leader();
    if (leader === node) return;
    await machines.killDaemon(leader);
    await machines.leader(leader);
    await machines.start(leader);
  }
}

async function patroni(machines: Machines, archive: string): Promise<readonly number[]> {
  const [cluster, writers] = [new PatroniCluster(machines), new Writers(machines)];
  await cluster.install(archive);
  await writers.start();
  const seconds: number[] = [];
  while (seconds.length < RUNS) {
    await machines.untilHealthy();
    const { node } = await cluster.untilComplete();
    await writers.untilWriting(machines.names);
    await sleep(systemClock.now() % CYCLE_MS);
    const offMs = performance.now();
    await machines.powerOff([node]);
    const waits = writers.waits(machines.names.filter((each) => each !== node));
    await Promise.any(waits);
    seconds.push(secondsBetween(offMs, performance.now()));
    await Promise.all(waits);
    await machines.start(node);
  }
  return seconds;
}

function secondsBetween(fromMs: number, toMs: number): number {
  return rounded((toMs - fromMs) / 1_000);
}
