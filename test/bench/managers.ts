// Measures write throughput with three managers by creating zero-replica services over gRPC, through the leader and
// through a follower. Docker Swarm's results were recorded on a similar host. etcd's puts alternate with the creates.

import { BenchLab } from "./support/bench-lab.ts";
import { EtcdGroup } from "./support/etcd.ts";
import { median, ratioOf, rounded } from "./support/statistics.ts";
import { ManagerGroup } from "./support/manager-group.ts";
import type { Bench } from "./main.ts";
import type { BenchRow } from "./support/row.ts";
import { bench as historyCost } from "./managers-history.ts";

const LOADS = [
  { atATime: 1, count: 400, swarm: 107.9 },
  { atATime: 8, count: 2_000, swarm: 144.3 },
];
const RUNS = 5;
/** Warms up both sides before the first run, since real daemons run for months. */
const WARM_UP = { count: 6_000, atATime: 4 };

export const bench: Bench = async (signal) => {
  const options = { name: "mgr", managers: 3, workers: 0 };
  const rows = await EtcdGroup.with(
    (etcd) => BenchLab.with(options, (lab) => measure(lab, etcd, signal), signal),
    signal,
  );
  return [...rows, ...(await historyCost(signal))];
};

async function measure(lab: BenchLab, etcd: EtcdGroup, signal: AbortSignal): Promise<readonly BenchRow[]> {
  const group = new ManagerGroup(lab);
  try {
    const { leader, follower } = await group.settled(signal);
    for (const end of [leader, follower]) await group.createsPerSecond(end, WARM_UP, signal);
    await etcd.putsPerSecond(WARM_UP);
    const rows: BenchRow[] = [];
    for (const { atATime, count, swarm } of LOADS) {
      for (const [where, end] of Object.entries({ "the leader": leader, "a follower": follower })) {
        const load = { count: count / RUNS, atATime };
        const rates: number[] = [];
        const puts: number[] = [];
        for (let run = 0; run < RUNS; run++) {
          rates.push(await group.createsPerSecond(end, load, signal));
          if (end === leader) puts.push(await etcd.putsPerSecond(load));
        }
        const ours = rounded(median(rates));
        const what = `service create at ${where}, ${atATime} at a time`;
        const row = { what, unit: "/s", ours, runs: RUNS };
        rows.push({ ...row, peer: swarm, peer_name: "docker swarm (recorded)", ratio: ratioOf({ ours, peer: swarm }) });
        if (end !== leader) continue;
        const peer = rounded(median(puts));
        rows.push({ ...row, peer, peer_name: "etcd put at the leader", ratio: ratioOf({ ours, peer }) });
      }
    }
    return rows;
  } finally {
    group.close();
  }
}
