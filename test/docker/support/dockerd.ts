// Runs dockerd in private mount and PID namespaces, alone or on a lab node. A current one is the reference for Docker's
// behavior. `node deploy/setup.mjs docker` unpacks that, and the profile `migrate` also unpacks Debian 12's.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, delimiter, dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { openCgroups } from "../../../native/index.ts";
import { type Ran, type RunOptions, runProgram } from "../../cluster/support/program.ts";
import { libraryPath } from "../../stateful/support/debian-image.ts";
import { cachePath } from "../../support/setup-cache.ts";

export const DOCKER_CLI: string = cachePath("dockerd/usr/bin/docker");
export type DockerVersion = "20.10" | "28.5";
/** The directories of each version's programs, starting with that of dockerd. */
export const DOCKER_PROGRAMS: Readonly<Record<DockerVersion, readonly string[]>> = {
  "20.10": ["image-peers/usr/sbin", "image-peers/usr/bin"].map(cachePath),
  "28.5": ["dockerd/usr/sbin", "dockerd/usr/bin", "runc/usr/sbin"].map(cachePath),
};
const DEMO_IMAGE = join(import.meta.dirname, "../../../dist/demo-image.tar");
export const ADDRESS = "192.168.200.1";
/** Not the default, which a neighbor uses. */
const PORT = 2378;
const TIMEOUT_MS = 60_000;

const PRIVATE_NETWORK = `
  ip link add eth0 type veth peer name eth1
  ip address add ${ADDRESS}/24 dev eth0
  for device in lo eth0 eth1; do ip link set $device up; done`;
/**
 * Runs as PID 1 until its standard input closes, so that nothing outlives the test process. The socket's directory is
 * mounted again, because it may be below /run.
 */
const INIT = `
  [ -z "$3" ] || hostname "$3"
  cd "$2"
  mount -t tmpfs run /run
  # Its load balancers ignore the data root.
  mount --mkdir -t tmpfs files /var/lib/docker
  mount --mkdir --no-canonicalize --bind . "$2"
  cd /
  if [ -f "$1/resolv.conf" ]; then
    # It may be a link into /run.
    target=$(realpath -m /etc/resolv.conf)
    [ -e "$target" ] || install -D /dev/null "$target"
    mount --bind "$1/resolv.conf" "$target"
  fi
  dockerd --config-file "$1/daemon.json" >>"$1/log" 2>&1 &
  read -r _`;
const IPTABLES = `#!/bin/sh
export LD_LIBRARY_PATH="${libraryPath(cachePath("iptables"))}"
XTABLES_LIBDIR="$LD_LIBRARY_PATH/xtables" exec "${cachePath("iptables/usr/sbin")}/\${0##*/}-nft" "$@"`;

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

export interface LaunchOptions {
  readonly version: DockerVersion;
  /** Holds the log and the data root, `data`. It remains after `stop`, which is like a power failure. */
  readonly dir: string;
  readonly socket: string;
  /** The parent of the containers' cgroups. */
  readonly cgroup: string;
  /** The name of a network namespace. Defaults to a private one. */
  readonly netns?: string | undefined;
  readonly hostname?: string;
  /** Replaces the host's DNS servers. */
  readonly nameserver?: string;
  readonly hasFirewall: boolean;
  /** Further keys of daemon.json. */
  readonly settings?: Readonly<Record<string, unknown>>;
}

/** Resolves once a one-node swarm exists and has the image `tsswarm/demo:1`. */
export async function startDockerd({ neighbor, hasFirewall = false }: DockerdOptions = {}): Promise<Dockerd> {
  const dir = mkdtempSync(join(tmpdir(), "tsswarm-dockerd-"));
  const address = neighbor?.address ?? ADDRESS;
  let dockerd: Dockerd | undefined;
  const stop = async (): Promise<void> => {
    await dockerd?.stop();
    rmSync(dir, { recursive: true, force: true });
  };
  try {
    dockerd = await launchDockerd({
      version: "28.5",
      dir,
      socket: join(dir, "sock"),
      cgroup: `/${basename(dir)}`,
      netns: neighbor?.netns,
      hasFirewall,
      settings: { ip6tables: false },
    });
    for (const args of [
      ["swarm", "init", "--advertise-addr", address, "--listen-addr", `${address}:${PORT}`],
      ["load", "-i", DEMO_IMAGE],
    ]) {
      const { code, stderr } = await dockerd.docker(args);
      if (code !== 0) throw new Error(`docker ${args.join(" ")}: ${stderr}\n${logTail(dir)}`);
    }
    return { ...dockerd, stop };
  } catch (error) {
    await stop();
    throw error;
  }
}

/** Resolves once the API answers. */
export async function launchDockerd(options: LaunchOptions): Promise<Dockerd> {
  const { cgroup, dir, hostname = "", netns, socket, version } = options;
  const programs = DOCKER_PROGRAMS[version];
  assert.ok(programs.every(existsSync), `Docker ${version} is not unpacked: run "node deploy/setup.mjs migrate"`);
  configure(options);
  const [program, net, script] =
    netns === undefined ? ["unshare", "--net", PRIVATE_NETWORK + INIT] : ["nsenter", `--net=/run/netns/${netns}`, INIT];
  const unshare = ["unshare", "--uts", "--pid", "--mount-proc", "--kill-child"];
  const init = spawn(program, [net, ...unshare, "sh", "-ec", script, "sh", dir, dirname(socket), hostname], {
    env: { ...process.env, PATH: [dir, ...programs, process.env["PATH"]].join(delimiter) },
    stdio: ["pipe", "ignore", "inherit"],
  });
  const exited = once(init, "exit");
  const dockerd: Dockerd = {
    socket,
    docker: (args, runOptions) => runProgram([DOCKER_CLI, "-H", `unix://${socket}`, ...args], runOptions),
    async stop() {
      init.stdin.destroy();
      await exited;
      await openCgroups().removeTree(cgroup, AbortSignal.timeout(TIMEOUT_MS));
    },
  };
  try {
    const deadlineMs = performance.now() + TIMEOUT_MS;
    while ((await dockerd.docker(["version"])).code !== 0) {
      if (performance.now() > deadlineMs) throw new Error(`no answer on ${socket}`);
      await sleep(200);
    }
  } catch (cause) {
    await dockerd.stop();
    throw new Error(`dockerd did not start:\n${logTail(dir)}`, { cause });
  }
  return dockerd;
}

function configure({ cgroup, dir, hasFirewall, nameserver, settings, socket, version }: LaunchOptions): void {
  const config = {
    "data-root": join(dir, "data"),
    hosts: [`unix://${socket}`, "unix:///run/docker.sock"],
    "cgroup-parent": cgroup,
    "exec-opts": ["native.cgroupdriver=cgroupfs"],
    iptables: hasFirewall,
    // The key determines the engine's ID, and is in the host's /etc/docker by default.
    ...(version === "20.10" ? { "deprecated-key-path": join(dir, "key.json") } : {}),
    ...settings,
  };
  mkdirSync(dir, { recursive: true });
  writeFileSync(join(dir, "daemon.json"), JSON.stringify(config));
  if (nameserver !== undefined) writeFileSync(join(dir, "resolv.conf"), `nameserver ${nameserver}\n`);
  if (hasFirewall)
    for (const name of ["iptables", "ip6tables"]) writeFileSync(join(dir, name), IPTABLES, { mode: 0o755 });
}

function logTail(dir: string): string {
  return readFileSync(join(dir, "log"), { encoding: "utf8", flag: "a+" }).slice(-2000);
}
