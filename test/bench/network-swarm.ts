// Compares the routing mesh and the overlay with Docker Swarm's own, which needs IPVS, in two VMs that are nodes of both
// clusters. Traffic enters at the first VM and is served on the second. The processors are emulated, so only the ratios
// mean anything. Each is the median of the ratios of interleaved rounds.

import type { Bench } from "./main.ts";
import type { BenchRow } from "./support/row.ts";
import { median, ratioOf, rounded } from "./support/statistics.ts";
import {
  PUBLISHED_PORT,
  type Side,
  type TwinClusters,
  iperfInClient,
  withTwinClusters,
} from "./support/twin-clusters.ts";

const ROUNDS = 31;
const SECONDS = 1;
const CONNECTIONS = 32;
const MEGA = 1e6;

interface Load {
  readonly what: string;
  readonly unit: string;
  readonly measure: (clusters: TwinClusters, side: Side) => Promise<number>;
}

const LOADS: readonly Load[] = [
  requests("mesh, keep-alive", []),
  requests("mesh, new connections", ["-H", "Connection: close"]),
  stream({ what: "overlay tcp to a virtual IP", host: "server" }),
  stream({ what: "overlay tcp to a task", host: "tasks.server" }),
];

export const bench: Bench = (signal) => withTwinClusters(rounds, signal);

async function rounds(clusters: TwinClusters): Promise<readonly BenchRow[]> {
  const results = LOADS.map((load) => ({ load, pairs: [] as { ours: number; peer: number }[] }));
  // Round 0 is a warm-up, in which QEMU translates the code.
  for (let round = 0; round <= ROUNDS; round += 1)
    for (const { load, pairs } of results) {
      const earlyPeer = round % 2 === 0 ? await load.measure(clusters, "docker") : undefined;
      const ours = await load.measure(clusters, "tsswarm");
      const peer = earlyPeer ?? (await load.measure(clusters, "docker"));
      if (round > 0) pairs.push({ ours, peer });
    }
  return results.map(({ load: { what, unit }, pairs }) => {
    const ratios = pairs.map(ratioOf);
    return {
      what,
      unit,
      ours: rounded(median(pairs.map(({ ours }) => ours))),
      peer: rounded(median(pairs.map(({ peer }) => peer))),
      peer_name: "docker swarm",
      ratio: median(ratios),
      range: [Math.min(...ratios), Math.max(...ratios)],
      runs: ROUNDS,
    };
  });
}

/** wrk runs on this host, so that the VMs spend no time on the client. */
function requests(what: string, flags: readonly string[]): Load {
  const measure: Load["measure"] = async ({ net, first }, side) => {
    const url = `http://${first.address}:${PUBLISHED_PORT[side]}/`;
    const { stdout, stderr } = await net.run(["wrk", "-t1", `-c${CONNECTIONS}`, `-d${SECONDS}s`, ...flags, url]);
    const value = Number(/Requests\/sec:\s+([\d.]+)/.exec(stdout)?.[1]);
    if (!(value > 0) || /Socket errors|Non-2xx/.test(stdout)) throw new Error(`${side}, ${what}: ${stdout}${stderr}`);
    return value;
  };
  return { what, unit: "per s", measure };
}

function stream({ what, host }: { readonly what: string; readonly host: string }): Load {
  const measure: Load["measure"] = async ({ first }, side) => {
    const output = await first.must(`${iperfInClient(side)} -c ${host} -t ${SECONDS} -C cubic -J`);
    const { end } = JSON.parse(output) as { readonly end?: { readonly sum_received?: { bits_per_second: number } } };
    const value = (end?.sum_received?.bits_per_second ?? Number.NaN) / MEGA;
    if (!(value > 0)) throw new Error(`${side}, ${what}: ${output}`);
    return value;
  };
  return { what, unit: "Mb/s", measure };
}
