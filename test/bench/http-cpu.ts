// Compares the CPU time of a kept-alive HTTPS request through a router with one through Caddy. Both forward to the same
// task and are loaded at the same time, so that a change in the machine's speed affects both. A request costs more at a
// low rate, where each one wakes the proxy, so there are two loads.

import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { promisify } from "node:util";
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
import { median, ratioOf, rounded } from "./support/statistics.ts";

const ROUNDS = 5;
const PACED = { host: HOST, path: "/bytes?n=1024", requests: 10_000, perSecond: 2_000 };
const WRK_SCRIPT = `${import.meta.dirname}/support/loopback.lua`;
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
      const router = { port: 443, caPem: await internalCa(lab), pids: [current, master] };
      return withCaddy(lab, task, (caddy) => compare(lab, router, caddy));
    },
    signal,
  );

async function compare(lab: BenchLab, router: Proxy, caddy: Proxy): Promise<readonly BenchRow[]> {
  const both = (what: string, load: (proxy: Proxy) => Promise<number>): Promise<BenchRow> =>
    inRounds(`CPU per kept-alive HTTPS request ${what}`, async () => {
      const [ours, peer] = await Promise.all([microsPerRequest(router, load), microsPerRequest(caddy, load)]);
      return { ours, peer };
    });
  const saturated = await both("at full load", (proxy) => fullLoad(lab, proxy));
  const before = { cpuMs: cpuMs(lab.pidOf("m1")), atMs: performance.now() };
  const paced = await both(`at ${PACED.perSecond} per second`, (proxy) => pacedLoad(lab, proxy));
  const daemon = (100 * (cpuMs(lab.pidOf("m1")) - before.cpuMs)) / (performance.now() - before.atMs);
  const megabytes = ({ pids }: Proxy): number =>
    Math.round(pids.reduce((sum, pid) => sum + memoryOf(pid).residentMb, 0));
  const memory = { ours: megabytes(router), peer: megabytes(caddy) };
  return [
    saturated,
    paced,
    { what: "CPU of the daemon meanwhile, as leader and router", unit: "%", ours: rounded(daemon), runs: 1 },
    { what: "memory of the proxy", unit: "MB", peer_name: "Caddy", runs: 1, ...memory, ratio: ratioOf(memory) },
  ];
}

async function inRounds(what: string, round: () => Promise<{ ours: number; peer: number }>): Promise<BenchRow> {
  // A warm-up.
  await round();
  const rounds: { ours: number; peer: number }[] = [];
  while (rounds.length < ROUNDS) rounds.push(await round());
  const ratios = rounds.map(ratioOf);
  return {
    what,
    unit: "µs",
    peer_name: "Caddy",
    runs: ROUNDS,
    ours: median(rounds.map(({ ours }) => ours)),
    peer: median(rounds.map(({ peer }) => peer)),
    ratio: median(ratios),
    range: [Math.min(...ratios), Math.max(...ratios)],
  };
}

/** `load` resolves with the number of requests. */
async function microsPerRequest(proxy: Proxy, load: (proxy: Proxy) => Promise<number>): Promise<number> {
  const used = (): number => proxy.pids.reduce((sum, pid) => sum + cpuMs(pid), 0);
  const beforeMs = used();
  const requests = await load(proxy);
  return Math.round(((used() - beforeMs) * 1_000) / requests);
}

async function pacedLoad(lab: BenchLab, { caPem, port }: Proxy): Promise<number> {
  const routers = [{ address: "127.0.0.1", port }];
  const { errors, failed, requests } = await startLoad(lab, { ...PACED, caPem, routers })();
  if (failed > 0) throw new Error(`${failed} requests to port ${port} failed: ${errors.join("; ")}`);
  return requests;
}

/** wrk resolves the name that it sends, so its script substitutes the address. */
async function fullLoad(lab: BenchLab, { port }: Proxy): Promise<number> {
  const url = `https://${HOST}:${port}${PACED.path}`;
  const words = onManager(lab, "wrk", "-t1", "-c32", "-d5s", "-s", WRK_SCRIPT, url);
  const { stdout } = await promisify(execFile)("nsenter", words);
  if (/Non-2xx|Socket errors/.test(stdout)) throw new Error(`requests to port ${port} failed: ${stdout}`);
  return Number(/(\d+) requests in/.exec(stdout)?.[1]);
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
