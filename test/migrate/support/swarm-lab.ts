// A lab whose three nodes also form a Docker swarm. m1 manages tsswarm's cluster and w1 Docker's, so both use their
// default ports. Docker's files and cgroups are inside the lab's, so `lab down` also removes them.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { delimiter, join } from "node:path";
import { after } from "node:test";
import { cgroupRoot, labDir, labNodePaths } from "../../../deploy/lab/lab.ts";
import { BIN_DIR } from "../../../deploy/lab/process.ts";
import type { Topology } from "../../../deploy/lab/topology.ts";
import { all } from "../../../deploy/migrate/hosts.ts";
import { openCgroups } from "../../../native/index.ts";
import { type TestLab, openTestLab } from "../../cluster/support/test-lab.ts";
import { eventually } from "../../cluster/support/timeouts.ts";
import { DOCKER_PROGRAMS, type DockerVersion, type Dockerd, launchDockerd } from "../../docker/support/dockerd.ts";
import { cachePath } from "../../support/setup-cache.ts";

export const NODES: readonly string[] = ["m1", "w1", "w2"];
export const DOCKER_MANAGER = "w1";
/** Not 2377, so that a node can be a manager in both clusters. */
const DOCKER_PORT = 2378;
/**
 * One default share for each container of both clusters. By default they would together get as much CPU time as one of
 * the machine's daemons, and requests would time out beside other labs.
 */
const CPU_SHARES = 16 * 1024;

export interface SwarmLabOptions {
  /** At most 6 letters. */
  readonly name: string;
  readonly docker: DockerVersion;
  readonly topology?: Topology;
}

/** Like `openTestLab`, this registers the teardown. */
export async function openSwarmLab({ docker, ...options }: SwarmLabOptions): Promise<SwarmLab> {
  // With dockerd and iptables in their PATH, the daemons leave Docker's port free and expect its chains.
  const installed = [DOCKER_PROGRAMS[docker][0], cachePath("iptables/usr/sbin")];
  process.env["PATH"] = [process.env["PATH"], ...installed].join(delimiter);
  // Hooks run in order, so Docker stops before the lab is removed.
  const cleanups = new AsyncDisposableStack();
  after(() => cleanups.disposeAsync());
  const swarm = new SwarmLab(await openTestLab({ ...options, workers: 2 }), docker, cleanups);
  removeAfterExit(swarm.lab.lab.name);
  try {
    const [cgroups, root] = [openCgroups(), cgroupRoot(swarm.lab.lab.name)];
    (cgroups.find(root) ?? cgroups.create(root, {})).update({ cpu: { shares: CPU_SHARES } });
    await all(NODES, (node) => swarm.startDockerd(node));
    const address = (node: string) => `${swarm.lab.address(node)}:${DOCKER_PORT}`;
    const addresses = (node: string) => ["--advertise-addr", address(node), "--listen-addr", `eth0:${DOCKER_PORT}`];
    await swarm.docker(DOCKER_MANAGER, "swarm", "init", ...addresses(DOCKER_MANAGER));
    const token = (await swarm.docker(DOCKER_MANAGER, "swarm", "join-token", "--quiet", "worker")).trim();
    await all(
      NODES.filter((node) => node !== DOCKER_MANAGER),
      (node) => swarm.docker(node, "swarm", "join", ...addresses(node), "--token", token, address(DOCKER_MANAGER)),
    );
    await swarm.untilDockerNodesReady();
    return swarm;
  } catch (error) {
    await swarm.close();
    throw error;
  }
}

/** Hooks do not run if a test file throws at its top level or is killed. The script waits for this process to exit. */
function removeAfterExit(name: string): void {
  const script = 'read -r _; [ ! -d "$1" ] || exec "$2" lab down --name "$3"';
  spawn("sh", ["-c", script, "sh", labDir(name), `${BIN_DIR}/tsswarm`, name], {
    detached: true,
    stdio: ["pipe", "ignore", "inherit"],
  }).unref();
}

export class SwarmLab {
  readonly lab: TestLab;
  readonly version: DockerVersion;
  /** Runs in reverse order before the lab is removed. */
  readonly cleanups: AsyncDisposableStack;
  readonly #dockerds = new Map<string, Dockerd>();

  constructor(lab: TestLab, version: DockerVersion, cleanups: AsyncDisposableStack) {
    this.lab = lab;
    this.version = version;
    this.cleanups = cleanups;
    cleanups.defer(() => all(NODES, (node) => this.killDockerd(node)));
  }

  /** Runs a Docker command that must succeed, and returns its output. */
  docker(node: string, ...args: readonly string[]): Promise<string> {
    return this.dockerWithInput({ node, input: "" }, ...args);
  }

  async dockerWithInput(
    { input, node }: { readonly node: string; readonly input: string },
    ...args: readonly string[]
  ): Promise<string> {
    const { code, stderr, stdout } = await this.dockerd(node).docker(args, { input });
    assert.equal(code, 0, `docker ${args.join(" ")} failed on ${node}: ${stdout}${stderr}`);
    return stdout;
  }

  /** For commands that may fail or that need an environment. */
  dockerd(node: string): Dockerd {
    return this.#dockerds.get(node) ?? assert.fail(`dockerd does not run on ${node}`);
  }

  /** Holds dockerd's `log` and its data root, `data`. */
  dockerDir(node: string): string {
    return join(labDir(this.lab.lab.name), node, "dockerd");
  }

  async startDockerd(node: string): Promise<void> {
    const { name } = this.lab.lab;
    const { netns, runDir } = labNodePaths(name, node);
    const dockerd = await launchDockerd({
      version: this.version,
      dir: this.dockerDir(node),
      socket: join(runDir, "dockerd.sock"),
      cgroup: `${cgroupRoot(name)}/docker-${node}`,
      netns,
      hostname: node,
      // Docker 20.10 resolves the registry despite the proxy, and queries to the outside take 10 s to time out.
      nameserver: "127.0.0.1",
      hasFirewall: true,
    });
    this.#dockerds.set(node, dockerd);
  }

  /** Also kills its containers. */
  async killDockerd(node: string): Promise<void> {
    await this.#dockerds.get(node)?.stop();
    this.#dockerds.delete(node);
  }

  /** Kills everything on the node and clears its firewall rules. Resolves once both daemons answer again. */
  async reboot(node: string): Promise<void> {
    await Promise.all([this.killDockerd(node), this.lab.powerOff(node)]);
    const { code, stderr } = await this.lab.on(node, ["nft", "flush", "ruleset"]);
    assert.equal(code, 0, stderr);
    await Promise.all([this.startDockerd(node), this.lab.start(node)]);
  }

  async untilDockerNodesReady(): Promise<void> {
    let states = "";
    const list = () => this.docker(DOCKER_MANAGER, "node", "ls", "--format", "{{.Status}}");
    await eventually(
      async () => (states = await list()) === "Ready\n".repeat(NODES.length) || undefined,
      () => `Docker's nodes are ready: ${states}`,
    );
  }

  async close(): Promise<void> {
    try {
      await this.cleanups.disposeAsync();
    } finally {
      await this.lab.close();
    }
  }
}
