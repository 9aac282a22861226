// Counts failed HTTPS requests to two routers during rolling updates, certificate renewals and a restart of each daemon.
// The service has default settings and no health check, and the client never retries.

import { untilUp } from "../../deploy/lab/cluster.ts";
import { killDaemon, startDaemon } from "../../deploy/lab/process.ts";
import { type Pebble, startLabPebble } from "../http/support/pebble.ts";
import type { Bench } from "./main.ts";
import { BenchLab } from "./support/bench-lab.ts";
import { HOST, haproxyOf, startLoad } from "./support/routed-lab.ts";
import type { BenchRow } from "./support/row.ts";

const UPDATES = 20;
const CERTIFICATE_LIFETIME_S = 120;
/** Slow enough that every stop finds open requests. */
const LOAD = { host: HOST, path: "/sleep?ms=10", requests: 100_000 };

export const bench: Bench = (signal) =>
  BenchLab.with(
    { name: "hup", workers: 1 },
    async (lab) => {
      const pebble = await startLabPebble(lab.lab, { lifetimeSeconds: CERTIFICATE_LIFETIME_S });
      try {
        return await measure(lab, pebble, signal);
      } finally {
        await pebble.stop();
      }
    },
    signal,
  );

async function measure(lab: BenchLab, pebble: Pebble, signal: AbortSignal): Promise<readonly BenchRow[]> {
  const tsswarm = (line: string): Promise<void> => lab.tsswarm(line.split(" "), signal);
  await tsswarm(`swarm update --acme-email ops@example.com --acme-agree-tos ${pebble.flags.join(" ")}`);
  await tsswarm(`service create --name shop --replicas 3 --route ${HOST}:80 tsswarm/demo:1`);
  const before = await haproxyOf(lab, signal);
  const routers = lab.lab.nodes.map(({ address }) => ({ address, port: 443 }));
  const endLoad = startLoad(lab, { ...LOAD, routers, caPem: pebble.rootPem });
  try {
    for (let update = 1; update <= UPDATES; update++) {
      await tsswarm(`service update --image tsswarm/demo:${1 + (update % 2)} shop`);
      if (update !== UPDATES / 2) continue;
      for (const node of lab.lab.nodes) {
        await killDaemon(lab.lab, node.name);
        await startDaemon(lab.lab, node);
        await untilUp(lab.lab, node, signal);
      }
    }
  } catch (error) {
    await endLoad();
    throw error;
  }
  const { certificates, errors, failed, requests } = await endLoad();
  for (const error of errors) console.error(error);
  if (certificates < 2) throw new Error("the client saw no renewed certificate");
  const reloads = (await haproxyOf(lab, signal)).reloads - before.reloads;
  return [
    { what: `requests during ${UPDATES} updates and two daemon restarts`, unit: "requests", ours: requests, runs: 1 },
    { what: "renewed certificates among them", unit: "certificates", ours: certificates - 1, runs: 1 },
    { what: "failed requests", unit: "requests", ours: failed, runs: 1 },
    { what: "reloads of HAProxy", unit: "reloads", ours: reloads, runs: 1 },
  ];
}
