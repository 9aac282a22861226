// Runs the mesh benchmark's rounds in a private network namespace. Two clusters share one bridge: one uses the mesh,
// and the other uses the same devices with minimal source NAT rules.

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { spinUntil } from "../../support/time/spin-until.ts";
import { type LabNode, type LabTask, MeshLab, TARGET_PORT, inside } from "../../container/support/mesh-lab.ts";
import { printRows } from "./own-namespaces.ts";
import type { BenchRow } from "./row.ts";
import { median, rounded } from "./statistics.ts";

const ROUNDS = 15;
const SECONDS = 1;
const CONNECTIONS = 32;
const PORT = 8_080;
const DIRECT_PORT = 8_000;
const KINDS = { "keep-alive": [], "new connections": ["-H", "Connection: close"] } as const;

/** A high priority reduces noise from other processes. */
const FIRST = ["nice", "-n", "-20"] as const;

type Kind = keyof typeof KINDS;

interface Way {
  readonly name: "direct" | "entry" | "mesh" | "snat";
  readonly url: string;
}

const servers: ChildProcess[] = [];

/** One worker that answers every request with a few bytes. */
async function serve(dir: string, peer: { readonly pid: number }, port: number): Promise<void> {
  const home = join(dir, `nginx-${peer.pid}-${port}`);
  mkdirSync(home);
  const config = join(home, "nginx.conf");
  writeFileSync(
    config,
    `daemon off; worker_processes 1; master_process off; pid ${home}/pid; error_log ${home}/error.log;
     events { worker_connections 4096; }
     http { access_log off; keepalive_requests 100000000; tcp_nodelay on; client_body_temp_path ${home}/a;
            proxy_temp_path ${home}/b; fastcgi_temp_path ${home}/c; uwsgi_temp_path ${home}/d; scgi_temp_path ${home}/e;
            server { listen ${port}; location / { return 200 "hello"; } } }`,
  );
  const words = ["-t", `${peer.pid}`, "-n", ...FIRST, "nginx", "-p", home, "-c", config];
  servers.push(spawn("nsenter", words, { stdio: "inherit" }));
  await spinUntil(() => inside(peer, "ss -Hltn").includes(`:${port} `));
}

/** Returns requests per second. */
async function measure(client: { readonly pid: number }, way: Way, kind: Kind): Promise<number> {
  const words = ["-t1", `-c${CONNECTIONS}`, `-d${SECONDS}s`, ...KINDS[kind], way.url];
  const child = spawn("nsenter", ["-t", `${client.pid}`, "-n", ...FIRST, "wrk", ...words], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  let said = "";
  child.stdout.on("data", (data: Buffer) => (said += data.toString()));
  await once(child, "close");
  if (/Socket errors|Non-2xx/.test(said)) throw new Error(`${way.name}, ${kind}: ${said}`);
  const value = Number(/Requests\/sec:\s+([\d.]+)/.exec(said)?.[1] ?? Number.NaN);
  if (!(value > 0)) throw new Error(`${way.name}, ${kind}: no figure in ${said}`);
  return value;
}

/** Replaces the mesh's rules with source NAT to an address that other nodes can reply to. */
function translateClients(nodes: readonly LabNode[], tasks: readonly LabTask[]): void {
  const turns = tasks.map(({ address }, index) => `${index} : ${address.v4} . ${TARGET_PORT}`).join(", ");
  for (const [index, node] of nodes.entries()) {
    const own = `10.254.0.${index + 1}`;
    inside(
      node.host,
      `nft flush ruleset
       nft -f - <<RULES
       table ip translated {
         chain pre { type nat hook prerouting priority dstnat; fib daddr type local tcp dport ${PORT} dnat to numgen inc mod ${tasks.length} map { ${turns} }; }
         chain post { type nat hook postrouting priority srcnat; oifname tsm0 snat to ${own}; }
       }
RULES`,
    );
    const routes = nodes.map((_other, at) =>
      at === index ? "" : `ip route add 10.254.0.${at + 1} via 10.255.0.${at + 1} dev vx0 onlink;`,
    );
    inside(node.host, `nsenter --net=${node.dir}/ingress sh -ec "nft flush ruleset; ${routes.join(" ")}"`);
  }
}

async function run(dir: string, signal: AbortSignal): Promise<readonly BenchRow[]> {
  const lab = await MeshLab.start({ nodes: 3, dir: join(dir, "mesh") });
  const peer = await MeshLab.start({ nodes: 3, dir: join(dir, "snat"), beside: lab });
  try {
    for (const each of [lab, peer]) {
      each.publish("web", `${PORT}`);
      const tasks = [];
      for (const number of [2, 3]) tasks.push(await each.addTask("web", each.node(number), { silent: true }));
      await each.apply();
      for (const task of tasks) await serve(dir, task.peer, TARGET_PORT);
      if (each === peer) translateClients(peer.nodes, tasks);
    }
    // A port with a single task, on the node where clients enter.
    const own = await MeshLab.start({ nodes: 1, dir: join(dir, "own"), beside: peer });
    own.publish("web", `${PORT}`);
    const task = await own.addTask("web", own.node(1), { silent: true });
    await own.apply();
    await serve(dir, task.peer, TARGET_PORT);
    await serve(dir, own.node(1).host, DIRECT_PORT);
    try {
      return await rounds(
        lab.client,
        [
          { name: "direct", url: `http://${own.node(1).address.v4}:${DIRECT_PORT}/` },
          { name: "entry", url: `http://${own.node(1).address.v4}:${PORT}/` },
          { name: "mesh", url: `http://${lab.node(1).address.v4}:${PORT}/` },
          { name: "snat", url: `http://${peer.node(1).address.v4}:${PORT}/` },
        ],
        signal,
      );
    } finally {
      await own.stop();
    }
  } finally {
    for (const server of servers) server.kill("SIGKILL");
    await peer.stop();
    await lab.stop();
  }
}

async function rounds(
  client: { readonly pid: number },
  ways: readonly Way[],
  signal: AbortSignal,
): Promise<readonly BenchRow[]> {
  const rows: BenchRow[] = [];
  for (const kind of Object.keys(KINDS) as Kind[]) {
    const samples = new Map(ways.map(({ name }) => [name, [] as number[]]));
    for (let round = -1; round < ROUNDS; round += 1) {
      // Compared variants run back to back, in reverse order every other round.
      for (const way of round % 2 === 0 ? ways : ways.toReversed()) {
        signal.throwIfAborted();
        const value = await measure(client, way, kind);
        if (round >= 0) samples.get(way.name)?.push(value);
      }
    }
    const row = (
      what: string,
      pair: { readonly ours: Way["name"]; readonly peer: Way["name"]; readonly peerName: string },
    ): BenchRow => {
      const ours = samples.get(pair.ours) ?? [];
      const peer = samples.get(pair.peer) ?? [];
      return {
        what: `${what}, ${kind}`,
        unit: "per s",
        ours: rounded(median(ours)),
        peer: rounded(median(peer)),
        peer_name: pair.peerName,
        ratio: Math.round(median(ours.map((value, at) => value / (peer[at] ?? Number.NaN))) * 100) / 100,
        runs: ROUNDS,
      };
    };
    rows.push(
      row("published port on entry node to server on the host", {
        ours: "entry",
        peer: "direct",
        peerName: "server on the host",
      }),
      row("mesh to snat mesh", { ours: "mesh", peer: "snat", peerName: "mesh that hides its clients" }),
    );
  }
  return rows;
}

await printRows(run);
