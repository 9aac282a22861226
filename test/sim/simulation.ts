// One simulation run. A group forms, clients, agents and users use it under faults, and then the faults stop and the
// cluster must settle. The same seed gives the same run, event by event.

import { getEventListeners } from "node:events";
import { LOCAL } from "../support/clusters/network-control.ts";
import { startAgents, startClients, startUsers } from "./actors.ts";
import { SimCluster, type SimulationOptions } from "./cluster.ts";
import { runFinalChecks } from "./final-checks.ts";
import { withSeededCrypto } from "./mixed/control/seeded-crypto.ts";
import { Nemesis } from "./nemesis.ts";
import { Releases } from "./releases.ts";
import { repair, settle } from "./settle.ts";

const FORMING_MS = 60_000;
/** Four election timeouts of one to two seconds each, plus a margin for a slow clock. */
const LEADER_MS = 8_800;

export interface Outcome {
  /** Undefined if all checks passed. */
  readonly violation: string | undefined;
  /** A hash of everything that happened. */
  readonly hash: number;
  readonly events: number;
  readonly simulatedMs: number;
  readonly acknowledged: number;
  readonly reads: number;
  readonly ambiguous: number;
  readonly elections: number;
  readonly applied: number;
  readonly unknownVerdicts: number;
  readonly gapShare: number;
  /** How often each of the workload's situations occurred. */
  readonly situations: Readonly<Record<string, number>>;
}

export async function simulate(options: SimulationOptions): Promise<Outcome> {
  const start = (): Promise<Outcome> => run(new SimCluster(options));
  const hasKeys = options.workload === "mixed" || options.workload === "failover";
  return hasKeys ? withSeededCrypto(options.seed, start) : start();
}

async function run(cluster: SimCluster): Promise<Outcome> {
  const fail = (error: unknown): void =>
    cluster.checks.fail(error instanceof Error ? (error.stack ?? error.message) : String(error));
  process.on("unhandledRejection", fail);
  try {
    await play(cluster);
  } catch (error) {
    fail(error);
  } finally {
    process.off("unhandledRejection", fail);
    // Calls to killed managers never end, and their listeners on this shared signal would keep the whole run in memory.
    for (const listener of getEventListeners(LOCAL.signal, "abort"))
      LOCAL.signal.removeEventListener("abort", listener as () => void);
  }
  return {
    violation: cluster.checks.violation,
    hash: cluster.hash,
    events: cluster.scheduler.events,
    simulatedMs: Math.round(cluster.scheduler.nowMs),
    acknowledged: cluster.registers.acknowledged,
    reads: cluster.registers.reads,
    ambiguous: cluster.registers.ambiguous,
    elections: cluster.checks.elections,
    applied: cluster.checks.appliedCount,
    unknownVerdicts: cluster.unknownVerdicts,
    gapShare: cluster.checks.events.gapShare,
    situations: cluster.workload.situations?.() ?? {},
  };
}

async function play(cluster: SimCluster): Promise<void> {
  await form(cluster);
  const { faults, faultsMs, isOver, script } = cluster.workload;
  if (script !== undefined) {
    cluster.isFaulty = false;
    startAgents(cluster);
    return script(cluster);
  }
  startClients(cluster);
  startAgents(cluster);
  startUsers(cluster);
  const nemesis = new Nemesis({
    machines: cluster.machines,
    admin: cluster.admin,
    network: cluster.network,
    networkState: cluster.networkState,
    calmMs: cluster.workload.calmMs,
    random: cluster.fork(),
    trace: (line) => cluster.trace(line),
    after: (ms, action) => cluster.scheduler.after(ms, action),
  });
  if (faults.managers) nemesis.start();
  await cluster.until(faultsMs ?? cluster.random.int(5_000, 20_000), () => false);
  cluster.trace("the faults stop");
  nemesis.end();
  cluster.isFaulty = false;
  const isLed = await cluster.until(LEADER_MS, () => cluster.admin.leader() !== undefined);
  cluster.checks.check(isLed, () => `no leader within ${LEADER_MS} ms after the faults stopped`);
  await cluster.until(2_000, () => false);
  cluster.isWorking = false;
  const isDeployed = (): boolean => isOver?.(cluster.admin.leader()?.store.view()) ?? true;
  cluster.checks.check(await cluster.until(Releases.END_MS, isDeployed), () => "a deploy does not end");
  await repair(cluster);
  await settle(cluster);
  await runFinalChecks(cluster);
}

/** Runs until the initial group has formed and holds the objects that clients use. */
async function form(cluster: SimCluster): Promise<void> {
  const [first] = cluster.machines;
  if (first === undefined) return;
  first.isFirst = true;
  const spare = cluster.machines.length > 3 && cluster.random.float() < 0.5 ? 1 : 0;
  for (const machine of cluster.machines.slice(0, cluster.machines.length - spare)) cluster.admin.want(machine);
  first.boot();
  cluster.admin.start();
  const isFormed = await cluster.until(FORMING_MS, () => cluster.isWhole());
  cluster.checks.check(isFormed, () => "the group does not form");
}
