// Compares stacks with Docker in interleaved rounds, on one node each: `stack deploy` until the 20 tasks of ten
// services run, and `stack config`. dockerd writes no firewall rules and gets the image by ID to skip the registry,
// both of which favor it.

import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { demoImage } from "../../deploy/lab/demo-image.ts";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { BIN_DIR } from "../../deploy/lab/process.ts";
import { systemClock } from "../../proto/base/clock.ts";
import { ApiClient } from "../support/servers/api-client.ts";
import type { Bench } from "./main.ts";
import type { BenchRow } from "./support/row.ts";
import { BenchLab } from "./support/bench-lab.ts";
import { Docker } from "./support/docker.ts";
import { inTurns } from "./support/interleave.ts";
import { run } from "./support/run.ts";

const IMAGE = "tsswarm/demo:1";
const SERVICES = 10;
const REPLICAS = 2;
const POLL_MS = 50;
const WAIT_MS_MAX = 180_000;

interface Cluster {
  readonly api: ApiClient;
  readonly file: string;
  command(words: readonly string[]): Promise<unknown>;
}

export const bench: Bench = async (signal) => {
  const folder = mkdtempSync(join(tmpdir(), "tsswarm-bench-stack-"));
  try {
    const config = await configs(folder, signal);
    const beside = (lab: BenchLab): Promise<BenchRow> =>
      Docker.with((docker) => deploys({ lab, docker, folder }, signal), signal, { runsContainers: true });
    return [await BenchLab.with({ name: "stack", workers: 0 }, beside, signal), config];
  } finally {
    rmSync(folder, { recursive: true });
  }
};

function writeStack({ path, image }: { readonly path: string; readonly image: string }): string {
  const service = (_: unknown, index: number): string => `
  s${index}:
    image: ${image}
    environment:
      - LEVEL=\${LEVEL:-info}
    stop_grace_period: 1s
    deploy:
      replicas: ${REPLICAS}`;
  writeFileSync(path, `version: "3.8"\nservices:${Array.from({ length: SERVICES }, service).join("")}\n`);
  return path;
}

/** Debian's docker lacks this subcommand, so the peer is the docker on the PATH, if that has it. */
function configs(folder: string, signal: AbortSignal): Promise<BenchRow> {
  const words = ["stack", "config", "-c", writeStack({ path: join(folder, "config.yml"), image: IMAGE })];
  const env = { ...process.env, DOCKER_HOST: `unix://${join(folder, "none")}` };
  const peers = spawnSync("docker", words, { env }).status === 0 ? ["docker"] : [];
  const rivals = [join(BIN_DIR, "tsswarm"), ...peers].map((program) => () => run([program, ...words], { env }, signal));
  return inTurns({ what: "stack config", peer_name: "docker", runs: 21 }, rivals);
}

async function deploys(
  { lab, docker, folder }: { readonly lab: BenchLab; readonly docker: Docker; readonly folder: string },
  signal: AbortSignal,
): Promise<BenchRow> {
  const api = new ApiClient(docker.socket);
  execFileSync("nsenter", [`--net=/proc/${docker.pid}/ns/net`, "ip", "link", "set", "lo", "up"]);
  await docker.run(["load", "--input", demoImage()], signal);
  await docker.run(["swarm", "init", "--advertise-addr", "127.0.0.1"], signal);
  const { Id: image } = await api.ok<{ Id: string }>(`GET /images/${IMAGE}/json`);
  const ours: Cluster = {
    api: new ApiClient(labNodePaths(lab.lab.name, "m1").socket),
    file: writeStack({ path: join(folder, "ours.yml"), image: IMAGE }),
    command: (words) => lab.tsswarm([...words, "--detach"], signal),
  };
  const file = writeStack({ path: join(folder, "theirs.yml"), image });
  const theirs: Cluster = { api, file, command: (words) => docker.run(words, signal) };
  const rivals = [ours, theirs].map((cluster) => (round: number) => deployMs(cluster, `round${round}`, signal));
  return inTurns({ what: "stack deploy, 10 services of 2 replicas", peer_name: "docker swarm", runs: 5 }, rivals);
}

async function deployMs(cluster: Cluster, name: string, signal: AbortSignal): Promise<number> {
  const { api, file } = cluster;
  const bounded = AbortSignal.any([signal, AbortSignal.timeout(WAIT_MS_MAX)]);
  const running = async (): Promise<number> =>
    (await api.ok<{ Status: { State: string } }[]>("GET /tasks")).filter(({ Status }) => Status.State === "running")
      .length;
  const startedMs = systemClock.monotonicMs();
  await cluster.command(["stack", "deploy", "--resolve-image", "never", "-c", file, name]);
  while ((await running()) < SERVICES * REPLICAS) await systemClock.sleep(POLL_MS, bounded);
  const tookMs = systemClock.monotonicMs() - startedMs;
  await cluster.command(["stack", "rm", name]);
  for (const list of ["GET /tasks", "GET /containers/json?all=1"])
    while ((await api.ok<unknown[]>(list)).length > 0) await systemClock.sleep(POLL_MS, bounded);
  return tookMs;
}
