// Starts, observes and powers off the fleet's workers, which run in the network namespace of the lab's switch.

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, mkdtempSync, openSync, rmSync } from "node:fs";
import { join } from "node:path";
import { type Lab, switchNamespace } from "../../../../deploy/lab/lab.ts";
import { ip, run } from "../../../../deploy/lab/run.ts";
import { type ChildAbort, childSignal } from "../../../../proto/base/abort.ts";
import { systemClock } from "../../../../proto/base/clock.ts";
import type { AgentCommand } from "./agent-process.ts";
import type { AgentStatus } from "./fleet-agent.ts";

/** All of it is local to the switch, whose kernel therefore answers the leader's probes. */
const SUBNET = "10.78.0.0/16";
const AGENTS_PER_PROCESS = 250;
const NFT = ["nft", "-f", "-"];
const POLL_MS = 250;
const WAIT_MS_MAX = 600_000;

export class FleetWorkers implements AsyncDisposable {
  readonly #lab: Lab;
  readonly #namespace: string;
  readonly #run: ChildAbort;
  /** In memory, because real workers do not share the managers' disk. */
  readonly #dir = mkdtempSync("/dev/shm/tsswarm-fleet-");
  readonly #processes: ChildProcess[] = [];
  readonly #exits: Promise<unknown>[] = [];

  constructor(lab: Lab, signal: AbortSignal) {
    this.#lab = lab;
    this.#namespace = switchNamespace(lab.name);
    this.#run = childSignal(signal);
  }

  /** Also aborts when a process of agents exits. */
  get signal(): AbortSignal {
    return this.#run.signal;
  }

  /** Resolves when every worker is connected. */
  async start(count: number, token: string): Promise<void> {
    await ip(this.#namespace, ["link set lo up", `route add local ${SUBNET} dev lo`], this.#run.signal);
    // One kernel answers for all hosts, so its ICMP rate limit would look like a low path MTU.
    await this.#exec(["tee", "/proc/sys/net/ipv4/icmp_ratemask"], "0");
    await this.#exec(
      NFT,
      `table ip fleet {
      set off { type ipv4_addr; }
      chain input { type filter hook input priority 0; ip daddr @off drop; }
      chain output { type filter hook output priority 0; ip saddr @off drop; }
    }`,
    );
    const settings = { token, dir: this.#dir, managers: this.#lab.nodes.map(({ address }) => `${address}:2377`) };
    const started = Array.from({ length: Math.ceil(count / AGENTS_PER_PROCESS) }, (_, index) => {
      const length = Math.min(AGENTS_PER_PROCESS, count - index * AGENTS_PER_PROCESS);
      const addrs = Array.from({ length }, (_each, host) => `10.78.${index}.${host + 1}`);
      return this.#send(this.#spawn(), { kind: "start", addrs, settings });
    });
    await Promise.all(started);
    await this.until("all workers connect", (all) => all.every(({ isConnected }) => isConnected));
  }

  /** Of the workers that have power, always in the same order. */
  async statuses(): Promise<readonly AgentStatus[]> {
    return (await Promise.all(this.#processes.map((child) => this.#send(child, { kind: "status" })))).flat();
  }

  async until(what: string, isDone: (all: readonly AgentStatus[]) => boolean | Promise<boolean>): Promise<void> {
    const endMs = systemClock.monotonicMs() + WAIT_MS_MAX;
    while (!(await isDone(await this.statuses()))) {
      if (systemClock.monotonicMs() > endMs) throw new Error(`timed out waiting until ${what}`);
      await systemClock.sleep(POLL_MS, this.#run.signal);
    }
  }

  /** Silences the hosts without closing their connections. Returns the Unix time of that. */
  async powerOff(addrs: readonly string[]): Promise<number> {
    await this.#exec(NFT, `add element ip fleet off { ${addrs.join()} }`);
    const atMs = systemClock.now();
    await Promise.all(this.#processes.map((child) => this.#send(child, { kind: "stop", addrs })));
    return atMs;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const child of this.#processes) child.kill("SIGKILL");
    await Promise.all(this.#exits);
    this.#run.release();
    rmSync(this.#dir, { recursive: true, force: true });
  }

  #spawn(): ChildProcess {
    const log = openSync(join(this.#dir, "agents.log"), "a");
    const program = [process.execPath, "--v8-pool-size=1", join(import.meta.dirname, "agent-process.ts")];
    const words = [`--net=/run/netns/${this.#namespace}`, ...program];
    // The kernel shares the CPU equally among sessions, and each daemon has its own. The workers stay in this one,
    // because real workers do not compete with the leader.
    const child = spawn("nsenter", words, { stdio: ["ignore", log, "inherit", "ipc"] });
    closeSync(log);
    this.#processes.push(child);
    this.#exits.push(once(child, "exit").then(() => this.#run.abort(new Error("a process of agents has exited"))));
    return child;
  }

  async #send(child: ChildProcess, command: AgentCommand): Promise<readonly AgentStatus[]> {
    const { signal } = this.#run;
    signal.throwIfAborted();
    child.send(command);
    return (await once(child, "message", { signal }))[0] as readonly AgentStatus[];
  }

  async #exec(words: readonly string[], input: string): Promise<void> {
    await run("ip", ["netns", "exec", this.#namespace, ...words], { signal: this.#run.signal, input: `${input}\n` });
  }
}
