// A lab for one test file: real daemons in namespaces, with helpers for the CLI and API clients. It is always torn down
// when the file ends, and the next run cleans up after a killed one.

import assert from "node:assert/strict";
import { type SpawnOptions, spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { mkdir, rm } from "node:fs/promises";
import { after } from "node:test";
import { untilUp } from "../../../deploy/lab/cluster.ts";
import { LAB_NETWORK, type Lab, labDir, listLabs, nodeOf, labNodePaths, planLab } from "../../../deploy/lab/lab.ts";
import { type Direction, cutNode, healNode } from "../../../deploy/lab/network.ts";
import { BIN_DIR, daemonPid, killDaemon, powerOff, startDaemon, unmountAll } from "../../../deploy/lab/process.ts";
import type { Topology } from "../../../deploy/lab/topology.ts";
import { labDown, labUp } from "../../../deploy/lab/up-down.ts";
import { systemClock } from "../../../proto/base/clock.ts";
import { ControlService } from "../../../proto/gen/control.ts";
import { LocalService } from "../../../proto/gen/local.ts";
import type { NormalizedTask } from "../../../proto/model/objects.ts";
import { TaskState } from "../../../proto/model/task/state.ts";
import { createClient } from "../../../proto/rpc/client.ts";
import { type RpcChannel, unixChannel } from "../../../proto/rpc/channel.ts";
import type { Client } from "../../../proto/rpc/methods.ts";
import { onInterrupt } from "../../support/interrupt.ts";
import { BOUND_MS, bound, eventually } from "./timeouts.ts";
import { type ClusterView, untilView } from "./cluster-view.ts";
import { labUpWithCopiedImages } from "./copied-images.ts";
import { type Ran, type RunOptions, runProgram } from "./program.ts";

/** Matches the names of labs created by tests, which include the test process's PID. */
const OURS = /^t(\d+)-/;

export interface TestLabOptions {
  /** Identifies the test file in the lab's name. At most 6 letters. */
  readonly name: string;
  /** Defaults to one. */
  readonly managers?: number;
  readonly workers: number;
  readonly heartbeatPeriodMs?: number;
  /** "gpu=4" for every node, "w1:gpu=4" for one. */
  readonly genericResources?: readonly string[];
  readonly cdiSpecDir?: string;
  readonly metrics?: boolean;
  /** Defaults to false, unlike in a real cluster, because wireguard-go is slow. */
  readonly encryptDataPath?: boolean;
  readonly topology?: Topology;
  readonly delayMs?: number;
  /** Replaces the default setup. Pass `labUp` if the demo images must be loaded and not copied. */
  readonly up?: (lab: Lab, signal: AbortSignal) => Promise<void>;
}

/** Keeps daemons from reaching registries outside the lab, by pointing their proxy at a closed local port. */
const NO_WAY_OUT = { HTTPS_PROXY: "http://127.0.0.1:9", HTTP_PROXY: "http://127.0.0.1:9", NO_PROXY: LAB_NETWORK };

/** Call this at the top of a test file. It registers the teardown for process exit. */
export async function openTestLab(options: TestLabOptions): Promise<TestLab> {
  const name = `t${process.pid}-${options.name}`;
  const lab = planLab({ managers: 1, encryptDataPath: false, ...options, name, nowMs: systemClock.now() });
  const test = new TestLab(lab);
  // Registry credentials are private to the lab too.
  Object.assign(process.env, NO_WAY_OUT, { DOCKER_CONFIG: `${test.scratch}/docker`, SUDO_USER: "" });
  after(() => test.close());
  onInterrupt(() => removeLabSync(name));
  await removeStaleLabs();
  // The cached image store has the format of the default driver.
  const canCopy = process.env["TSSWARM_TEST_STORAGE_DRIVER"] === undefined;
  const { up = canCopy && process.env["TSSWARM_TEST_COPY_IMAGES"] === "1" ? labUpWithCopiedImages : labUp } = options;
  await up(lab, bound());
  await mkdir(test.scratch, { recursive: true });
  return test;
}

/**
 * Blocks, so that the test cannot start anything else. `lab down` gets its own session, out of reach of further signals
 * to the process group, and is retried in case one arrives before that.
 */
function removeLabSync(name: string): void {
  const options: SpawnOptions = { detached: true, stdio: ["ignore", "ignore", "inherit"], timeout: BOUND_MS };
  for (let attempt = 0; attempt < 3; attempt++)
    if (spawnSync(`${BIN_DIR}/tsswarm`, ["lab", "down", "--name", name], options).signal === null) return;
}

async function removeStaleLabs(): Promise<void> {
  for (const lab of await listLabs()) {
    const pid = OURS.exec(lab.name)?.[1];
    if (pid === undefined || existsSync(`/proc/${pid}`)) continue;
    // The lab's namespaces have names only in the mount namespace of its test.
    const [daemon] = lab.nodes.flatMap(({ name }) => daemonPid(lab, name) ?? []);
    const enter = daemon === undefined ? [] : ["nsenter", "--mount", `--target=${daemon}`];
    // This fails if another test file removes the lab first.
    await runProgram([
      "flock",
      import.meta.filename,
      ...enter,
      `${BIN_DIR}/tsswarm`,
      "lab",
      "down",
      "--name",
      lab.name,
    ]);
  }
}

export class TestLab {
  readonly #channels = new Map<string, RpcChannel>();
  /** The node that receives commands and API calls. */
  entryNode = "m1";
  #lab: Lab;

  constructor(lab: Lab) {
    this.#lab = lab;
  }

  get lab(): Lab {
    return this.#lab;
  }

  /** A host directory for bind mounts and files. It is removed with the lab. */
  get scratch(): string {
    return `${labDir(this.#lab.name)}/scratch`;
  }

  /** The control API client for the entry node. */
  get control(): Client<typeof ControlService> {
    return createClient(ControlService, this.#channel(this.entryNode));
  }

  local(node: string): Client<typeof LocalService> {
    return createClient(LocalService, this.#channel(node));
  }

  address(node: string): string {
    return nodeOf(this.#lab, node).address;
  }

  /** Runs a program in the node's network namespace. */
  on(node: string, words: readonly string[], options: RunOptions = {}): Promise<Ran> {
    return runProgram(["nsenter", `--net=/run/netns/${labNodePaths(this.#lab.name, node).netns}`, "--", ...words], {
      ...options,
      env: { TSSWARM_HOST: `unix://${labNodePaths(this.#lab.name, node).socket}`, ...options.env },
    });
  }

  /** Runs the real CLI on the node. */
  tsswarm(node: string, words: readonly string[], options: RunOptions = {}): Promise<Ran> {
    return this.on(node, [`${BIN_DIR}/tsswarm`, ...words], options);
  }

  /** Runs a CLI command that must succeed on the entry node, and returns its output. */
  async run(...words: readonly string[]): Promise<string> {
    const ran = await this.tsswarm(this.entryNode, words);
    assert.equal(ran.code, 0, `tsswarm ${words.join(" ")} failed: ${ran.stdout}${ran.stderr}`);
    return ran.stdout;
  }

  /** Runs `service create -d` and returns the service ID. */
  async create(name: string, ...words: readonly string[]): Promise<string> {
    return (await this.run("service", "create", "-d", "--name", name, ...words)).trim();
  }

  /** Removes services and waits until the cluster has no trace of them. */
  async remove(...names: readonly string[]): Promise<void> {
    await this.run("service", "rm", ...names);
    await this.until((view) =>
      names.every((name) => view.service(name) === undefined && view.tasks(name).length === 0) ? true : undefined,
    );
  }

  until<T>(pick: (view: ClusterView) => T | undefined): Promise<T> {
    return untilView(this.control, pick);
  }

  /** Waits until exactly `count` tasks are desired and running, and returns them. */
  untilRunning(service: string, count: number): Promise<readonly NormalizedTask[]> {
    return this.until((view) => {
      const wanted = view.wanted(service);
      const running = wanted.filter(
        ({ desiredState, status }) => desiredState === TaskState.RUNNING && status.state === TaskState.RUNNING,
      );
      return running.length === count && wanted.length === count ? running : undefined;
    });
  }

  /** Requests the URL from a node. Returns the body, or undefined if there is no response. */
  async http(from: string, url: string): Promise<string | undefined> {
    const ran = await this.on(from, ["curl", "-sf", "--max-time", "5", url]);
    return ran.code === 0 ? ran.stdout : undefined;
  }

  /** Sends SIGKILL to the daemon only. */
  kill(node: string): Promise<void> {
    return killDaemon(this.#lab, node);
  }

  powerOff(node: string): Promise<void> {
    return powerOff(this.#lab, node);
  }

  /** Starts the node's daemon and waits until it answers. */
  async start(node: string): Promise<void> {
    await startDaemon(this.#lab, nodeOf(this.#lab, node));
    await untilUp(this.#lab, nodeOf(this.#lab, node), bound());
  }

  /** The new hosts have the old names and addresses, and nothing else. */
  async replaceHosts(nodes: readonly string[]): Promise<void> {
    await Promise.all(nodes.map((node) => this.powerOff(node)));
    for (const node of nodes) {
      const { runDir, stateDir } = labNodePaths(this.#lab.name, node);
      for (const dir of [stateDir, runDir]) {
        await unmountAll(dir);
        await rm(dir, { recursive: true });
      }
      await this.start(node);
    }
  }

  /** Stops the node's daemon gracefully. */
  async stop(node: string): Promise<void> {
    const pid = daemonPid(this.#lab, node);
    assert.ok(pid !== undefined, `the daemon of ${node} runs`);
    process.kill(pid, "SIGTERM");
    await eventually(
      () => (existsSync(`/proc/${pid}`) ? undefined : true),
      () => `the daemon of ${node} ends`,
    );
  }

  cut(node: string, direction: Direction): Promise<void> {
    return cutNode(this.#lab, { node, direction }, bound());
  }

  heal(node: string): Promise<void> {
    return healNode(this.#lab, node, bound());
  }

  /** Replaces the lab's description, which teardown also uses. */
  adopt(lab: Lab): void {
    this.#lab = lab;
  }

  async close(): Promise<void> {
    for (const channel of this.#channels.values()) channel.close();
    this.#channels.clear();
    await rm(this.scratch, { recursive: true, force: true });
    if (existsSync(labDir(this.#lab.name))) await labDown(this.#lab, bound());
  }

  #channel(node: string): RpcChannel {
    const known = this.#channels.get(node);
    if (known !== undefined) return known;
    const channel = unixChannel(labNodePaths(this.#lab.name, node).socket);
    this.#channels.set(node, channel);
    return channel;
  }
}
