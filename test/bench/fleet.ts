// Runs three real managers with 10, 100 and 1,000 workers of 30 tasks each, and compares the costs per task and per node.
// The workers are real agents on fake hosts. TSSWARM_FLEET_NODES sets another size for the largest fleet.

import { type IdleCost, changeCost, idleCost, startCost } from "./support/fleet/costs.ts";
import { loseHosts, restartManagers } from "./support/fleet/failures.ts";
import { type Fleet, sum, withFleet } from "./support/fleet/fleet.ts";
import { deployApps, removeApps } from "./support/fleet/workload.ts";
import type { BenchRow } from "./support/row.ts";
import { ratioOf, rounded } from "./support/statistics.ts";
import type { Bench } from "./main.ts";

const SMALL = 10;
const MEDIUM = 100;
/** Deployed and removed first, so that compiling the code does not count against the smaller fleets. */
const WARM_UP_APPS = 50;
const DEAD_HOSTS = 3;

type Value = readonly [what: string, unit: string, value: number];

interface Result {
  readonly nodes: number;
  readonly idle: IdleCost;
  readonly deadHostSeconds: number;
  readonly values: readonly Value[];
}

export const bench: Bench = async (signal) => {
  const nodes = Number(process.env["TSSWARM_FLEET_NODES"] ?? 1_000);
  if (!Number.isInteger(nodes) || nodes <= MEDIUM || nodes > 5_000)
    throw new Error(`TSSWARM_FLEET_NODES must be a number from ${MEDIUM + 1} to 5000`);
  const run = (size: number): Promise<Result> => withFleet(size, (fleet) => measure(fleet, size), signal);
  const [small, medium, large] = [await run(SMALL), await run(MEDIUM), await run(nodes)];
  const compared = ([what, unit, ours]: Value, peer: number, other: Result): BenchRow => ({
    ...rowOf([what, unit, ours], large),
    peer: rounded(peer),
    peer_name: `${other.nodes} nodes`,
    ratio: ratioOf({ ours, peer }),
  });
  const peers = withCostsPerNode(medium, small);
  return [
    ...small.values.map((value) => rowOf(value, small)),
    ...withCostsPerNode(large, small).map((value, index) => compared(value, peers[index]?.[2] ?? NaN, medium)),
    {
      ...compared(["longest time to find a dead host", "s", large.deadHostSeconds], small.deadHostSeconds, small),
      runs: DEAD_HOSTS,
    },
  ];
};

async function measure(fleet: Fleet, nodes: number): Promise<Result> {
  console.error(`${nodes} nodes have joined`);
  await deployApps(fleet, WARM_UP_APPS);
  await removeApps(fleet, WARM_UP_APPS);
  const start = await startCost(fleet, nodes);
  console.error(`${nodes} nodes run their tasks`);
  const idle = await idleCost(fleet);
  const [internal, published] = [await changeCost(fleet, "api"), await changeCost(fleet, "web")];
  const failover = await restartManagers(fleet, [(await fleet.managers.leading(fleet.signal)).name]);
  const restart = await restartManagers(fleet, ["m1", "m2", "m3"]);
  const tenth = await loseHosts(fleet, Math.round(nodes / 10));
  const found: number[] = [];
  while (found.length < DEAD_HOSTS) found.push((await loseHosts(fleet, 1, 0)).found);
  const values: readonly Value[] = [
    ["managers' CPU per started task", "ms", start.cpuMsPerTask],
    ["tasks started", "/s", start.perSecond],
    ["idle CPU of the busiest manager", "%", Math.max(...idle.cpuPercent)],
    ["memory of the largest manager", "MB", Math.max(...idle.residentMb)],
    ["disk of a manager", "MB", Math.max(...idle.diskMb)],
    ["recipients of a new task on an overlay", "nodes", internal.nodes],
    ["sent for a new task on an overlay", "bytes", internal.bytes],
    ["sent for a new task with a published port", "bytes", published.bytes],
    ["reconnecting after the leader is killed", "s", failover],
    ["reconnecting after all managers are killed", "s", restart],
    ["finding a tenth of the hosts dead", "s", tenth.found],
    ["running their tasks elsewhere", "s", tenth.replaced],
  ];
  // Keeps these results visible if a larger fleet fails.
  console.error(values.map(([what, unit, value]) => `  ${what}: ${rounded(value)} ${unit}`).join("\n"));
  return { nodes, idle, deadHostSeconds: Math.max(...found), values };
}

/** Subtracts the smallest fleet, because the managers' fixed costs would hide any growth. */
function withCostsPerNode({ idle, nodes, values }: Result, base: Result): readonly Value[] {
  const perNode = (cost: keyof IdleCost): number => (sum(idle[cost]) - sum(base.idle[cost])) / (nodes - base.nodes);
  return [
    ...values,
    ["managers' idle CPU per added node", "ms/s", perNode("cpuPercent") * 10],
    ["managers' memory per added node", "MB", perNode("residentMb")],
  ];
}

function rowOf([what, unit, value]: Value, { nodes }: Result): BenchRow {
  return { what: `${nodes} nodes: ${what}`, unit, ours: rounded(value), runs: 1 };
}
