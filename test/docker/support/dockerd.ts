// Runs a current dockerd as the reference for Docker's behavior: a one-node swarm in private network, mount and PID
// namespaces. `node deploy/setup.mjs docker` unpacks it.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, delimiter, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { openCgroups } from "../../../native/index.ts";
import { type Ran, type RunOptions, runProgram } from "../../cluster/support/program.ts";
import { libraryPath } from "../../stateful/support/debian-image.ts";
import { cachePath } from "../../support/setup-cache.ts";

export const DOCKER_CLI: string = cachePath("dockerd/usr/bin/docker");
const PROGRAMS = ["dockerd/usr/bin", "dockerd/usr/sbin", "runc/usr/sbin"].map(cachePath);
const DEMO_IMAGE = join(import.meta.dirname, "../../../dist/demo-image.tar");
export const ADDRESS = "192.168.200.1";
/** Not the default, which a neighbor uses. */
const PORT = 2378;
const TIMEOUT_MS = 60_000;

const PRIVATE_NETWORK = `
  ip link add eth0 type veth peer name eth1
  ip address add ${ADDRESS}/24 dev eth0
  for device in lo eth0 eth1; do ip link set $device up; done`;
/** Runs as PID 1 until its standard input closes, so that nothing outlives the test process. */
const INIT = `
  mount -t tmpfs run /run
  dockerd --config-file "$1/daemon.json" >"$1/log" 2>&1 &
  read -r _`;
const IPTABLES = `#!/bin/sh
export LD_LIBRARY_PATH="${libraryPath(cachePath("iptables"))}"
XTABLES_LIBDIR="$LD_LIBRARY_PATH/xtables" exec "${cachePath("iptables/usr/sbin/iptables-nft")}" "$@"`;

export interface Dockerd {
  /** The path of its API socket. */
  readonly socket: string;
  /** Runs the Docker CLI against it. */
  docker(args: readonly string[], options?: RunOptions): Promise<Ran>;
  stop(): Promise<void>;
}

/** A lab node on which dockerd runs beside tsswarmd. */
export interface Neighbor {
  readonly netns: string;
  readonly address: string;
}

interface DockerdOptions {
  readonly neighbor?: Neighbor;
  /** Gives it iptables, without which containers cannot resolve names. The setup profile `compose` unpacks it. */
  readonly hasFirewall?: boolean;
}

/** Resolves once the swarm exists and has the image `tsswarm/demo:1`. */
export async function startDockerd({ neighbor, hasFirewall = false }: DockerdOptions = {}): Promise<Dockerd> {
  const dir = mkdtempSync(join(tmpdir(), "tsswarm-dockerd-"));
  const socket = join(dir, "sock");
  const cgroup = `/${basename(dir)}`;
  const config = {
    "data-root": join(dir, "data"),
    hosts: [`unix://${socket}`, "unix:///run/docker.sock"],
    "cgroup-parent": cgroup,
    "exec-opts": ["native.cgroupdriver=cgroupfs"],
    iptables: hasFirewall,
    ip6tables: false,
  };
  writeFileSync(join(dir, "daemon.json"), JSON.stringify(config));
  if (hasFirewall) writeFileSync(join(dir, "iptables"), IPTABLES, { mode: 0o755 });
  const [program, net, script] =
    neighbor === undefined
      ? ["unshare", "--net", PRIVATE_NETWORK + INIT]
      : ["nsenter", `--net=/run/netns/${neighbor.netns}`, INIT];
  const init = spawn(
    program,
    [net, "unshare", "--pid", "--mount-proc", "--kill-child", "sh", "-ec", script, "sh", dir],
    {
      env: { ...process.env, PATH: [dir, ...PROGRAMS, process.env["PATH"]].join(delimiter) },
      stdio: ["pipe", "ignore", "inherit"],
    },
  );
  const exited = once(init, "exit");
  const dockerd: Dockerd = {
    socket,
    docker: (args, options) => runProgram([DOCKER_CLI, "-H", `unix://${socket}`, ...args], options),
    async stop() {
      init.stdin.destroy();
      await exited;
      await openCgroups().removeTree(cgroup, AbortSignal.timeout(TIMEOUT_MS));
      rmSync(dir, { recursive: true, force: true });
    },
  };
  try {
    await prepare(dockerd, neighbor?.address ?? ADDRESS);
  } catch (cause) {
    const log = readFileSync(join(dir, "log"), { encoding: "utf8", flag: "a+" });
    await dockerd.stop();
    throw new Error(`dockerd did not start:\n${log.slice(-2000)}`, { cause });
  }
  return dockerd;
}

async function prepare(dockerd: Dockerd, address: string): Promise<void> {
  const deadlineMs = performance.now() + TIMEOUT_MS;
  while ((await dockerd.docker(["version"])).code !== 0 && performance.now() < deadlineMs) await sleep(200);
  for (const args of [
    ["swarm", "init", "--advertise-addr", address, "--listen-addr", `${address}:${PORT}`],
    ["load", "-i", DEMO_IMAGE],
  ]) {
    const { code, stderr } = await dockerd.docker(args);
    if (code !== 0) throw new Error(`docker ${args.join(" ")}: ${stderr}`);
  }
}
