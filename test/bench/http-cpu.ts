// Compares the CPU time of a kept-alive HTTPS request through a router with one through Caddy. Both forward to the same
// task and are loaded at the same time and rate, so that a change in the machine's speed affects both. The router's time
// includes the daemon's.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { defined } from "../../proto/base/assert.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { caddyPath } from "../http/support/programs.ts";
import { makeCertificates } from "../support/registry/certificates.ts";
import type { Bench } from "./main.ts";
import { BenchLab } from "./support/bench-lab.ts";
import { cpuMs } from "./support/cpu-time.ts";
import { memoryOf } from "./support/process-memory.ts";
import { HOST, haproxyOf, internalCa, onManager, startLoad } from "./support/routed-lab.ts";
import type { BenchRow } from "./support/row.ts";
import { median, ratioOf } from "./support/statistics.ts";

const ROUNDS = 5;
const LOAD = { host: HOST, path: "/bytes?n=1024", requests: 20_000, perSecond: 2_000 };
const CADDY_PORT = 8443;

interface Proxy {
  readonly port: number;
  readonly caPem: string;
  readonly pids: readonly number[];
}

export const bench: Bench = (signal) =>
  BenchLab.with(
    { name: "hcp", workers: 0 },
    async (lab) => {
      const route = `host=${HOST},port=80,tls=internal`;
      await lab.tsswarm(["service", "create", "--name", "shop", "--route", route, "tsswarm/demo:1"], signal);
      const task = await lab.until((view) => view.tasks("shop")[0]?.networks[0]?.addresses[0]?.split("/")[0]);
      const { current, master } = await haproxyOf(lab, signal);
      const router = { port: 443, caPem: await internalCa(lab), pids: [current, master, lab.pidOf("m1")] };
      return withCaddy(lab, task, (caddy) => compare(lab, router, caddy));
    },
    signal,
  );

async function compare(lab: BenchLab, router: Proxy, caddy: Proxy): Promise<readonly BenchRow[]> {
  const rounds: { ours: number; peer: number }[] = [];
  for (let round = 0; round <= ROUNDS; round++) {
    const [ours, peer] = await Promise.all([microsPerRequest(lab, router), microsPerRequest(lab, caddy)]);
    // The first round is a warm-up.
    if (round > 0) rounds.push({ ours, peer });
  }
  const ratios = rounds.map(ratioOf);
  const megabytes = (pids: readonly number[]): number =>
    Math.round(pids.reduce((sum, pid) => sum + memoryOf(pid).residentMb, 0));
  const memory = { ours: megabytes(router.pids.slice(0, 2)), peer: megabytes(caddy.pids) };
  return [
    {
      ...{ what: "CPU per kept-alive HTTPS request", unit: "µs", peer_name: "Caddy", runs: ROUNDS },
      ours: median(rounds.map(({ ours }) => ours)),
      peer: median(rounds.map(({ peer }) => peer)),
      ratio: median(ratios),
      range: [Math.min(...ratios), Math.max(...ratios)],
    },
    { what: "memory of the proxy", unit: "MB", peer_name: "Caddy", runs: 1, ...memory, ratio: ratioOf(memory) },
  ];
}

async function microsPerRequest(lab: BenchLab, { caPem, pids, port }: Proxy): Promise<number> {
  const used = (): number => pids.reduce((sum, pid) => sum + cpuMs(pid), 0);
  const beforeMs = used();
  const { errors, failed, requests } = await startLoad(lab, {
    ...LOAD,
    caPem,
    routers: [{ address: "127.0.0.1", port }],
  })();
  if (failed > 0) throw new Error(`${failed} requests to port ${port} failed: ${errors.join("; ")}`);
  return Math.round(((used() - beforeMs) * 1_000) / requests);
}

async function withCaddy<T>(lab: BenchLab, task: string, body: (caddy: Proxy) => Promise<T>): Promise<T> {
  const dir = mkdtempSync(`${tmpdir()}/tsswarm-caddy-`);
  const { caPem, server } = await makeCertificates({ names: [HOST] });
  writeFileSync(`${dir}/cert.pem`, server.certPem);
  writeFileSync(`${dir}/key.pem`, server.keyPem);
  const site = `${HOST}:${CADDY_PORT} {\n tls cert.pem key.pem\n reverse_proxy ${task}:80\n}`;
  writeFileSync(`${dir}/Caddyfile`, `{\n admin off\n auto_https off\n}\n${site}\n`);
  const child = spawn("nsenter", onManager(lab, caddyPath(), "run"), {
    cwd: dir,
    env: { HOME: dir, PATH: process.env["PATH"] },
    stdio: ["ignore", "ignore", "pipe"],
  });
  const exited = once(child, "exit");
  let log = "";
  child.stderr.on("data", (data: Buffer) => (log += data.toString()));
  try {
    await eventually(
      () => log.includes("serving initial configuration") || undefined,
      () => `Caddy starts: ${log}`,
    );
    return await body({ port: CADDY_PORT, caPem, pids: [defined(child.pid, "Caddy has started")] });
  } finally {
    child.kill();
    await exited;
    rmSync(dir, { recursive: true });
  }
}
