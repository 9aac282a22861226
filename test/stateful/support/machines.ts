// Controls the hosts of a lab that runs this version or an earlier release: commands, daemons, power, and node status.
// Independent of the database.

import assert from "node:assert/strict";
import { BIN_DIR, daemonPid } from "../../../deploy/lab/process.ts";
import { untilUp } from "../../../deploy/lab/cluster.ts";
import { nodeOf } from "../../../deploy/lab/lab.ts";
import { errorText } from "../../../proto/base/errors.ts";
import { ManagerStatus_Reachability, NodeStatus_State } from "../../../proto/gen/objects.ts";
import { type NormalizedNode, normalizeNode } from "../../../proto/model/objects.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import { bound, eventually } from "../../cluster/support/timeouts.ts";
import { type Ran, runProgram } from "../../cluster/support/program.ts";
import { type TestLab, openTestLab } from "../../cluster/support/test-lab.ts";
import { buildRelease } from "../../releases/build.ts";

const MANAGERS = 3;
/** A node is marked down after three missed heartbeats. */
const HEARTBEAT = "2s";
const POLL_MS = 200;
const COMMAND_MS_MAX = 240_000;

export class Machines {
  readonly lab: TestLab;
  readonly names: readonly string[];
  readonly #tsswarm: string;
  /** The cluster's managers when it was last healthy. */
  #managers: readonly string[];
  #unlockKey: string | undefined;

  constructor(lab: TestLab, tsswarm = `${BIN_DIR}/tsswarm`) {
    this.lab = lab;
    this.names = lab.lab.nodes.map(({ name }) => name);
    this.#tsswarm = tsswarm;
    this.#managers = this.names.slice(0, MANAGERS);
  }

  /** `release` is the commit whose daemons and CLI are used. Defaults to this version. */
  static async open({
    name,
    release,
    workers = 1,
  }: {
    readonly workers?: number;
    readonly name: string;
    readonly release: string | undefined;
  }): Promise<Machines> {
    const tsswarm = `${release === undefined ? BIN_DIR : (await buildRelease(release)).binDir}/tsswarm`;
    const up = async (lab: { readonly name: string }): Promise<void> => {
      const size = ["--managers", `${MANAGERS}`, "--workers", `${workers}`, "--dispatcher-heartbeat", HEARTBEAT];
      // Earlier releases lack the flag, and do not encrypt.
      const plain = release === undefined ? ["--encrypt-data-path=false"] : [];
      const words = [tsswarm, "lab", "up", "--name", lab.name, ...size, ...plain];
      succeeded(words, await runProgram(words, { timeoutMs: COMMAND_MS_MAX }));
    };
    return new Machines(await openTestLab({ name, managers: MANAGERS, workers, up }), tsswarm);
  }

  get managers(): readonly string[] {
    return this.#managers;
  }

  /** Runs a command that may fail, by default on a manager. */
  attempt(words: readonly string[], node: string = this.lab.entryNode): Promise<Ran> {
    return this.lab.on(node, [this.#tsswarm, ...words], { timeoutMs: COMMAND_MS_MAX });
  }

  /** Runs a command that must succeed, and returns its output. */
  async run(words: readonly string[], node?: string): Promise<string> {
    return succeeded(words, await this.attempt(words, node));
  }

  killDaemon(node: string): Promise<void> {
    this.#avoid(node);
    return this.lab.kill(node);
  }

  /** Cuts the links first, so that no peer sees a connection close. Then kills the daemons, shims and containers. */
  async powerOff(nodes: readonly string[]): Promise<void> {
    for (const node of nodes) this.#avoid(node);
    await Promise.all(nodes.map((node) => this.lab.cut(node, "both")));
    await Promise.all(nodes.map((node) => this.lab.powerOff(node)));
  }

  /** Turns autolock on, or rotates its key. */
  async newUnlockKey(): Promise<void> {
    const words = this.#unlockKey === undefined ? ["update", "--autolock"] : ["unlock-key", "--rotate"];
    const output = await this.run(["swarm", ...words]);
    this.#unlockKey = /SWMKEY-\S+/.exec(output)?.[0] ?? assert.fail(output);
  }

  /** Connects the node, and starts and unlocks its daemon, unless that runs. */
  async start(node: string): Promise<void> {
    const { lab } = this.lab;
    if (daemonPid(lab, node) !== undefined) return;
    await this.lab.heal(node);
    const words = [this.#tsswarm, "lab", "start", "--name", lab.name, node];
    succeeded(words, await runProgram(words));
    await untilUp(lab, nodeOf(lab, node), bound());
    if (this.#unlockKey === undefined || !this.#managers.includes(node)) return;
    const unlock = [this.#tsswarm, "swarm", "unlock"];
    succeeded(unlock, await this.lab.on(node, unlock, { input: this.#unlockKey }));
  }

  /** Waits for a leader other than `former`, and returns its name. */
  leader(former?: string): Promise<string> {
    return this.#untilNodes("a new leader", (nodes) =>
      nodes
        .filter(({ managerStatus }) => managerStatus?.leader === true)
        .map(nameOf)
        .find((name) => name !== former),
    );
  }

  async untilDown(node: string): Promise<void> {
    await this.lab.until((view) => (view.node(node)?.status.state === NodeStatus_State.DOWN ? true : undefined));
  }

  /** Waits until every host is a ready node and `managerCount` of them are reachable managers. */
  async untilHealthy(managerCount: number = MANAGERS): Promise<void> {
    this.#managers = await this.#untilNodes(`all nodes ready, ${managerCount} of them managers`, (nodes) => {
      const ready = nodes.filter(isReady).map(nameOf);
      const managers = nodes.filter(({ managerStatus }) => managerStatus !== undefined);
      const hasManagers = managers.length === managerCount && managers.every(isReachable);
      return hasManagers && this.names.every((name) => ready.includes(name)) ? managers.map(nameOf).sort() : undefined;
    });
  }

  /** Polls, because the watch stream does not say which managers lead or are reachable. */
  #untilNodes<T>(what: string, pick: (nodes: readonly NormalizedNode[]) => T | undefined): Promise<T> {
    let seen = "";
    const ask = async (): Promise<T | undefined> => {
      const [answer] = await Promise.allSettled([
        collectPages(this.lab.control.listNodes({ filters: [] }, { signal: bound() })),
      ]);
      if (answer.status === "rejected") {
        seen = errorText(answer.reason);
        return undefined;
      }
      const nodes = answer.value.nodes.map(normalizeNode);
      seen = nodes.map(describe).join(", ");
      return pick(nodes);
    };
    return eventually(ask, () => `${what}; ${seen}`, { stepMs: POLL_MS });
  }

  /** Sends commands for the cluster to another manager from here on. */
  #avoid(node: string): void {
    if (this.lab.entryNode === node) this.lab.entryNode = this.#managers.find((name) => name !== node) ?? node;
  }
}

function nameOf(node: NormalizedNode): string {
  return node.description.hostname;
}

function describe(node: NormalizedNode): string {
  const role = node.managerStatus === undefined ? "worker" : `${isReachable(node) ? "" : "un"}reachable manager`;
  return `${nameOf(node)} (${role}) is ${isReady(node) ? "" : "not "}ready`;
}

function isReady(node: NormalizedNode): boolean {
  return node.status.state === NodeStatus_State.READY;
}

function isReachable({ managerStatus }: NormalizedNode): boolean {
  return managerStatus?.leader === true || managerStatus?.reachability === ManagerStatus_Reachability.REACHABLE;
}

/** Returns the output of a command that must have succeeded. */
export function succeeded(words: readonly string[], ran: Ran): string {
  assert.ok(ran.code === 0, `${words.join(" ")} exited with ${ran.code}:\n${ran.stdout}${ran.stderr}`);
  return ran.stdout;
}
