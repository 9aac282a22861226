// The components of one simulated cluster, with the time, randomness and trace that they share.

import { crc32 } from "node:zlib";
import type { Logger } from "../../proto/base/log.ts";
import { type Random, seededRandom } from "../../proto/base/random.ts";
import { Admin } from "./admin.ts";
import type { SimAgent } from "./agent.ts";
import { Checks } from "./checks.ts";
import type { Machine } from "./machine.ts";
import { CALM } from "./nemesis.ts";
import { Network, type NetworkState } from "./network.ts";
import { newMachines } from "./new-machines.ts";
import { Registers } from "./registers.ts";
import { Scheduler } from "./scheduler.ts";
import { traceLogger } from "./trace-logger.ts";
import { Users } from "./users.ts";
import { type Workload, type WorkloadName, createWorkload } from "./workload.ts";

export interface SimulationOptions {
  readonly seed: number;
  /** Omit for the default workload. */
  readonly workload?: WorkloadName | undefined;
  /** Receives each trace line as it is produced. */
  readonly onTrace?: (line: string) => void;
}

export class SimCluster {
  readonly id = "the-cluster";
  readonly #options: SimulationOptions;
  readonly scheduler: Scheduler = new Scheduler();
  readonly random: Random;
  readonly checks: Checks;
  readonly network: Network;
  readonly networkState: NetworkState = { ...CALM };
  readonly registers: Registers;
  readonly workload: Workload;
  readonly agents: SimAgent[] = [];
  readonly machines: Machine[] = [];
  readonly admin: Admin;
  hash = 0;
  isWorking = true;
  isFaulty = true;
  unknownVerdicts = 0;

  constructor(options: SimulationOptions) {
    this.#options = options;
    this.random = seededRandom(options.seed);
    const trace = (line: string): void => this.trace(line);
    const hasBallast = this.random.float() < 0.1;
    this.checks = new Checks({ nowMs: () => this.scheduler.nowMs });
    this.network = new Network({
      scheduler: this.scheduler,
      random: this.fork(),
      state: this.networkState,
      trace,
      onSend: (from, message) => {
        this.hash = crc32(`${from.name} ${message.type} ${message.to} ${message.term} ${message.index}`, this.hash);
        const running = this.machines.find((machine) => machine.name === from.name)?.running;
        if (running?.raftId === from.raftId) this.checks.sent(running, message);
      },
    });
    this.workload = createWorkload(options.workload, {
      seed: options.seed,
      clusterId: this.id,
      users: new Users(this.fork()),
      scheduler: this.scheduler,
      machines: this.machines,
      admin: () => this.admin,
      isFaulty: () => this.isFaulty,
      elections: () => this.checks.elections,
      fork: () => this.fork(),
      trace,
      fail: (violation) => this.checks.fail(violation),
    });
    this.registers = new Registers({ count: 3, random: this.fork(), trace });
    this.machines.push(...newMachines(this, { hasBallast, isDefaultWorkload: options.workload === undefined }));
    const after = (ms: number, action: () => void): (() => void) => this.scheduler.after(ms, action);
    this.admin = new Admin({
      machines: this.machines,
      random: this.fork(),
      clusterId: this.id,
      trace,
      after,
      storesRoles: this.workload.storesRoles === true,
    });
  }

  /** Runs simulated time until the condition holds. Returns false after `ms` or on a violation. */
  async until(ms: number, condition: () => boolean): Promise<boolean> {
    let isMet = condition();
    if (isMet || this.checks.violation !== undefined) return isMet;
    await this.scheduler.run(ms, {
      afterEvent: () => this.#look(),
      isOver: () => {
        isMet = condition();
        return isMet || this.checks.violation !== undefined;
      },
    });
    return isMet;
  }

  #look(): void {
    for (const { running } of this.machines) if (running !== undefined) this.checks.look(running);
    this.workload.afterEvent?.();
  }

  /** Whether every desired member is a running voter under its own id and has caught up with the leader. */
  isWhole(): boolean {
    const leader = this.admin.leader();
    if (leader === undefined) return false;
    const members = leader.log.members();
    if (members.length !== this.admin.wanted.size || members.some((member) => member.isLearner)) return false;
    return [...this.admin.wanted].every(({ name, raftId, running }) => {
      const isMember = members.some((member) => member.nodeId === name && member.raftId === raftId);
      return isMember && running?.appliedIndex === leader.appliedIndex;
    });
  }

  trace(line: string): void {
    this.hash = crc32(`${this.#stamp()} ${line}`, this.hash);
    this.#options.onTrace?.(`${this.#stamp()} ${line}`);
  }

  logger(name: string): Logger {
    const { onTrace } = this.#options;
    const logger = traceLogger(name, onTrace && ((line) => onTrace(`${this.#stamp()}   ${line}`)));
    return this.workload.logger?.(logger) ?? logger;
  }

  #stamp(): string {
    return (this.scheduler.nowMs / 1_000).toFixed(3).padStart(8);
  }

  fork(): Random {
    return seededRandom(this.random.int(0, 2 ** 31));
  }
}
