// One simulation run. A group forms, clients, agents and users use it under faults, and then the faults stop and the
// cluster must settle. The same seed gives the same run, event by event.

import { crc32 } from "node:zlib";
import { type Random, seededRandom } from "../../proto/base/random.ts";
import { SwarmError, errorText } from "../../proto/base/errors.ts";
import type { NormalizedService } from "../../proto/model/objects.ts";
import { isUpdateInProgress } from "../../proto/model/service/update-plan.ts";
import type { HostProbe } from "../../manager/dispatcher/liveness/host-watch.ts";
import type { Store } from "../../manager/store/store.ts";
import { checkClusterInvariants } from "../support/cluster-invariants.ts";
import { checkLinearizable } from "../support/linearizability.ts";
import { Admin, createMachines } from "./admin.ts";
import { SimAgent } from "./agent.ts";
import { canonicalState } from "./canonical-state.ts";
import { Checks } from "./checks.ts";
import { CLIENT_TIMEOUT_MS, startClient } from "./client.ts";
import { Machine, type Running } from "./machine.ts";
import { withSeededCrypto } from "./mixed/control/seeded-crypto.ts";
import { CALM, Nemesis } from "./nemesis.ts";
import { Users } from "./users.ts";
import { Network, type NetworkState } from "./network.ts";
import type { SimProcess } from "./process.ts";
import { Registers, swapModel } from "./registers.ts";
import { Releases } from "./releases.ts";
import { Scheduler } from "./scheduler.ts";
import { DrainChecks } from "./drain-checks.ts";
import { ServiceChecks, restProblem } from "./service-checks.ts";
import { WORKERS, createBallast, createWorkers } from "./initial-objects.ts";
import { traceLogger } from "./trace-logger.ts";
import { type Workload, type WorkloadName, createWorkload } from "./workload.ts";

const CLUSTER = "the-cluster";
const FORMING_MS = 60_000;
/** Four election timeouts of one to two seconds each, plus a margin for a slow clock. */
const LEADER_MS = 8_800;
const REST_MS = 240_000;
/** Retries of the repairs that let the cluster settle, which the log may reject at first. */
const REFUSALS_MAX = 100;
/** Enough for every slot to reach its deadline in turn, again during a rollback, and for nodes lost meanwhile. */
const UPDATES_MS = 240_000;
/** An outage of up to this length may or may not get the node marked down. */
const AWAY_MAX_MS = 25_000;
/** The cluster is settled after this long without changes. It exceeds every pass delay and update progress deadline. */
const QUIET_MS = 15_000;
const RETRY_MS = 130_000;

export interface Outcome {
  /** Undefined if all checks passed. */
  readonly violation: string | undefined;
  /** A hash of everything that happened. */
  readonly hash: number;
  readonly events: number;
  readonly simulatedMs: number;
  readonly acknowledged: number;
  readonly reads: number;
  readonly ambiguous: number;
  readonly elections: number;
  readonly applied: number;
  readonly unknownVerdicts: number;
  readonly gapShare: number;
  /** How often each of the workload's situations occurred. */
  readonly situations: Readonly<Record<string, number>>;
}

export interface SimulationOptions {
  readonly seed: number;
  /** Omit for the default workload. */
  readonly workload?: WorkloadName | undefined;
  /** Receives each trace line as it is produced. */
  readonly onTrace?: (line: string) => void;
}

export async function simulate(options: SimulationOptions): Promise<Outcome> {
  const run = (): Promise<Outcome> => new Simulation(options).run();
  return options.workload === "mixed" ? withSeededCrypto(options.seed, run) : run();
}

class Simulation {
  readonly #options: SimulationOptions;
  readonly #scheduler = new Scheduler();
  readonly #random: Random;
  readonly #checks: Checks;
  readonly #network: Network;
  readonly #networkState: NetworkState = { ...CALM };
  readonly #registers: Registers;
  readonly #serviceChecks = new ServiceChecks();
  readonly #drainChecks = new DrainChecks();
  readonly #workload: Workload;
  readonly #agents: SimAgent[] = [];
  readonly #machines: Machine[] = [];
  readonly #admin: Admin;
  /** Large objects that make a snapshot span several chunks. */
  readonly #ballast: number;
  #hash = 0;
  #isWorking = true;
  #isFaulty = true;
  #unknownVerdicts = 0;

  constructor(options: SimulationOptions) {
    this.#options = options;
    this.#random = seededRandom(options.seed);
    const trace = (line: string): void => this.#trace(line);
    const hasBallast = this.#random.float() < 0.1;
    this.#checks = new Checks({ nowMs: () => this.#scheduler.nowMs });
    this.#network = new Network({
      scheduler: this.#scheduler,
      random: this.#fork(),
      state: this.#networkState,
      trace,
      onSend: (from, message) => {
        this.#hash = crc32(`${from.name} ${message.type} ${message.to} ${message.term} ${message.index}`, this.#hash);
        const running = this.#machines.find((machine) => machine.name === from.name)?.running;
        if (running?.raftId === from.raftId) this.#checks.sent(running, message);
      },
    });
    this.#workload = createWorkload(options.workload, {
      seed: options.seed,
      clusterId: CLUSTER,
      users: new Users(this.#fork()),
      scheduler: this.#scheduler,
      machines: this.#machines,
      admin: () => this.#admin,
      isFaulty: () => this.#isFaulty,
      elections: () => this.#checks.elections,
      fork: () => this.#fork(),
      trace,
      fail: (violation) => this.#checks.fail(violation),
    });
    this.#ballast = hasBallast && this.#workload.managers === undefined ? 8 : 0;
    this.#registers = new Registers({ count: 3, random: this.#fork(), trace });
    this.#makeMachines();
    const after = (ms: number, action: () => void): (() => void) => this.#scheduler.after(ms, action);
    this.#admin = new Admin({ machines: this.#machines, random: this.#fork(), clusterId: CLUSTER, trace, after });
  }

  async run(): Promise<Outcome> {
    const fail = (error: unknown): void =>
      this.#checks.fail(error instanceof Error ? (error.stack ?? error.message) : String(error));
    process.on("unhandledRejection", fail);
    try {
      await this.#play();
    } catch (error) {
      fail(error);
    } finally {
      process.off("unhandledRejection", fail);
    }
    return {
      violation: this.#checks.violation,
      hash: this.#hash,
      events: this.#scheduler.events,
      simulatedMs: Math.round(this.#scheduler.nowMs),
      acknowledged: this.#registers.acknowledged,
      reads: this.#registers.reads,
      ambiguous: this.#registers.ambiguous,
      elections: this.#checks.elections,
      applied: this.#checks.appliedCount,
      unknownVerdicts: this.#unknownVerdicts,
      gapShare: this.#checks.events.gapShare,
      situations: this.#workload.situations?.() ?? {},
    };
  }

  async #play(): Promise<void> {
    await this.#form();
    const { faults, faultsMs, isOver } = this.#workload;
    const clients = faultsMs === undefined ? this.#random.int(1, 7) : 0;
    const pauseMs = 20 + this.#random.float() ** 2 * 300;
    const world = {
      scheduler: this.#scheduler,
      machines: this.#machines,
      admin: this.#admin,
      registers: this.#registers,
      checks: this.#checks,
      pauseMs,
      isWorking: () => this.#isWorking,
    };
    for (let client = 0; client < clients; client += 1) startClient(world, this.#fork());
    this.#startAgents();
    this.#act();
    const nemesis = new Nemesis({
      machines: this.#machines,
      admin: this.#admin,
      network: this.#network,
      networkState: this.#networkState,
      calmMs: this.#workload.calmMs,
      random: this.#fork(),
      trace: (line) => this.#trace(line),
      after: (ms, action) => this.#scheduler.after(ms, action),
    });
    if (faults.managers) nemesis.start();
    await this.#until(faultsMs ?? this.#random.int(5_000, 20_000), () => false);
    this.#trace("the faults stop");
    nemesis.end();
    this.#isFaulty = false;
    const isLed = await this.#until(LEADER_MS, () => this.#admin.leader() !== undefined);
    this.#checks.check(isLed, () => `no leader within ${LEADER_MS} ms after the faults stopped`);
    await this.#until(2_000, () => false);
    this.#isWorking = false;
    const isDeployed = (): boolean => isOver?.(this.#admin.leader()?.store.view()) ?? true;
    this.#checks.check(await this.#until(Releases.END_MS, isDeployed), () => "a deploy does not end");
    await this.#repair();
    await this.#rest();
    await this.#judge();
  }

  /** Runs until the initial group has formed and holds the objects that clients use. */
  async #form(): Promise<void> {
    const [first] = this.#machines;
    if (first === undefined) return;
    first.isFirst = true;
    const spare = this.#machines.length > 3 && this.#random.float() < 0.5 ? 1 : 0;
    for (const machine of this.#machines.slice(0, this.#machines.length - spare)) this.#admin.want(machine);
    first.boot();
    this.#admin.start();
    const isFormed = await this.#until(FORMING_MS, () => this.#isWhole());
    this.#checks.check(isFormed, () => "the group does not form");
  }

  /** Runs simulated time until the condition holds. Returns false after `ms` or on a violation. */
  async #until(ms: number, condition: () => boolean): Promise<boolean> {
    let isMet = condition();
    if (isMet || this.#checks.violation !== undefined) return isMet;
    await this.#scheduler.run(ms, {
      afterEvent: () => this.#look(),
      isOver: () => {
        isMet = condition();
        return isMet || this.#checks.violation !== undefined;
      },
    });
    return isMet;
  }

  #look(): void {
    for (const { running } of this.#machines) if (running !== undefined) this.#checks.look(running);
  }

  /** Whether every desired member is a running voter under its own id and has caught up with the leader. */
  #isWhole(): boolean {
    const leader = this.#admin.leader();
    if (leader === undefined) return false;
    const members = leader.log.members();
    if (members.length !== this.#admin.wanted.size || members.some((member) => member.isLearner)) return false;
    return [...this.#admin.wanted].every(({ name, raftId, running }) => {
      const isMember = members.some((member) => member.nodeId === name && member.raftId === raftId);
      return isMember && running?.appliedIndex === leader.appliedIndex;
    });
  }

  /**
   * Without faults, every update ends by itself, whatever its image. Users then repair anything that would never
   * settle.
   */
  async #repair(): Promise<void> {
    const underWay = (): readonly NormalizedService[] | undefined =>
      this.#admin
        .leader()
        ?.store.view()
        .services.all()
        .filter(({ updateStatus, pendingDelete }) => !pendingDelete && isUpdateInProgress(updateStatus));
    const isOver = await this.#until(UPDATES_MS, () => underWay()?.length === 0);
    this.#checks.check(
      isOver,
      () =>
        `updates have not ended ${UPDATES_MS} ms after the faults: ${(underWay() ?? []).map(({ spec, updateStatus }) => `${spec.name}: ${updateStatus?.message ?? ""}`).join("; ")}`,
    );
    for (const agent of this.#agents) agent.comeBack();
    const repair = { isOver: false, refusals: 0 };
    while (!repair.isOver && this.#checks.violation === undefined) {
      const leader = this.#admin.leader();
      const attempt = { isOver: false };
      leader?.process.run(() => {
        this.#workload.repair(leader.store).then(
          () => {
            repair.isOver = true;
          },
          (error: unknown) => {
            repair.refusals += 1;
            if (!(error instanceof SwarmError) || repair.refusals > REFUSALS_MAX) this.#checks.fail(errorText(error));
            this.#scheduler.after(1_000, () => (attempt.isOver = true));
          },
        );
      });
      await this.#until(CLIENT_TIMEOUT_MS, () => repair.isOver || attempt.isOver);
    }
  }

  /** Waits for the cluster to settle: all members agree and no task has pending work. */
  async #rest(): Promise<void> {
    let version = -1;
    let sinceMs = 0;
    const isAtRest = await this.#until(REST_MS, () => {
      const leader = this.#admin.leader();
      if (leader?.store.version !== version || !this.#isWhole()) {
        version = leader?.store.version ?? -1;
        sinceMs = this.#scheduler.nowMs;
      }
      const quietMs = this.#scheduler.nowMs - sinceMs;
      return (
        quietMs > QUIET_MS && (quietMs > RETRY_MS || !(leader && this.#workload.isRetrying?.(leader.store.view())))
      );
    });
    this.#checks.check(isAtRest, () => `the cluster does not come to rest within ${REST_MS} ms: ${this.#describe()}`);
    const view = this.#admin.leader()?.store.view();
    const problem = view && this.#workload.restProblem?.(view);
    if (problem !== undefined) this.#checks.fail(problem);
  }

  #describe(): string {
    const leader = this.#admin.leader();
    const members = leader?.log.members().map(({ nodeId, raftId, isLearner }) => ({ nodeId, raftId, isLearner }));
    const machines = this.#machines.map(({ name, raftId, running }) => ({
      name,
      raftId,
      applied: running?.appliedIndex,
    }));
    return JSON.stringify({ leader: leader?.name, members, machines });
  }

  /** Runs the final checks on the managers' state, the clients' results and the running tasks. */
  async #judge(): Promise<void> {
    const checks = this.#checks;
    for (const { name, running } of this.#admin.wanted) {
      if (running === undefined) continue;
      // A node may still be marked down now, and followers learn of it slightly later.
      const isSame = (): boolean =>
        canonicalState(Buffer.concat([...running.store.save()])).join() === checks.oracleState().join();
      const agrees = isSame() || (await this.#until(2_000, isSame));
      checks.check(agrees, () => `${name} holds another state than was committed`);
      let isRead = false;
      const barrier = running.log.readBarrier(new AbortController().signal).then(() => {
        isRead = true;
      });
      barrier.catch((error: unknown) => checks.fail(`${name} does not answer a read at the end: ${errorText(error)}`));
      checks.check(await this.#until(10_000, () => isRead), () => `${name} does not answer a read at the end`);
      await this.#judgeEvents(running);
    }
    for (const { name, running } of this.#machines) {
      if (running === undefined || !this.#admin.isRemoved(running.raftId)) continue;
      // It knows no peer to ask yet. A real manager would ask the ones that it joined through.
      if (running.appliedIndex === 0) continue;
      checks.check(running.log.isRemoved, () => `${name} was removed, and nobody has told it`);
    }
    for (const [register, history] of this.#registers.histories.entries()) {
      const verdict = checkLinearizable(swapModel, history, { stepsMax: 300_000 });
      if (verdict === "unknown") this.#unknownVerdicts += 1;
      checks.check(
        verdict !== "not-linearizable",
        () => `what clients saw of register ${register} is not linearizable`,
      );
    }
    const leader = this.#admin.leader();
    const view = leader?.store.view();
    for (const service of view?.services.all() ?? []) {
      const problem = view === undefined ? undefined : restProblem(view, service);
      checks.check(problem === undefined, () => problem ?? "");
    }
  }

  async #judgeEvents(running: Running): Promise<void> {
    const checks = this.#checks;
    const { name, process } = running;
    let isJudged = false;
    void process
      .ask(() => checks.events.problem(running))
      .then((problem) => {
        if (problem !== undefined) checks.fail(`${name} tells ${problem}`);
        isJudged = true;
      });
    const isTold = (): boolean => isJudged && (running.leads ?? 0) <= checks.events.term;
    checks.check(await this.#until(REST_MS, isTold), () => `${name} does not tell its events, or not that it leads`);
  }

  #makeMachines(): void {
    const random = this.#fork();
    const { onTrace } = this.#options;
    const { managers } = this.#workload;
    const snapshotEveryMin =
      managers === undefined ? (this.#ballast > 0 ? 60 : 5) : (this.#workload.snapshotEvery ?? 400);
    const count = managers ?? [1, 2, 3, 3, 3, 4, 5][random.int(0, 7)] ?? 3;
    const world = {
      scheduler: this.#scheduler,
      network: this.#network,
      checks: this.#checks,
      trace: (line: string) => this.#trace(line),
      logger: (name: string) => {
        const logger = traceLogger(name, onTrace && ((line) => onTrace(`${this.#stamp()}   ${line}`)));
        return this.#workload.logger?.(logger) ?? logger;
      },
      clusterId: CLUSTER,
      snapshotEvery: snapshotEveryMin + Math.round(random.float() ** 2 * 60),
      keptEntries: random.int(0, 30),
      // A record may fill at most half a segment, and the largest change in these clusters is a few KiB.
      segmentBytes: 1_024 * (this.#ballast > 0 || this.#options.workload !== undefined ? 256 : random.int(16, 64)),
      fill: async (store: Store) => {
        await this.#registers.create(store);
        await createMachines(store, this.#machines);
        await createWorkers(store);
        await this.#workload.fill?.(store);
        for (let place = 0; place < this.#ballast; place += 1) await createBallast(store, place);
      },
      onWrite: (store: Store) => this.#onWrite(store),
      repositories: this.#workload.repositories,
      hooks: this.#workload.managerHooks ?? [],
      probeHost:
        ({ clock }: SimProcess): HostProbe =>
        async (addr, { timeoutMs, signal }) => {
          const isSilent = this.#agents.find(({ nodeId }) => nodeId === addr)?.isSilent === true;
          await clock.sleep(isSilent ? timeoutMs : 1, signal);
          return isSilent ? "silent" : "answered";
        },
    };
    for (let number = 1; number <= count; number += 1) {
      const pace = { rate: 0.95 + random.float() * 0.1, offsetMs: Math.round((random.float() - 0.5) * 4_000) };
      const machine = new Machine({ name: `m${number}`, world, random: this.#fork(), pace });
      machine.diskState.syncMs = random.float() < 0.2 ? 20 + random.float() * 130 : 0.3 + random.float() ** 2 * 15;
      this.#machines.push(machine);
    }
  }

  #onWrite(store: Store): void {
    try {
      checkClusterInvariants(store.view());
      this.#workload.look?.(store.view());
      const problem = this.#serviceChecks.look(store.view()) ?? this.#drainChecks.look(store.view());
      this.#checks.check(problem === undefined, () => problem ?? "");
    } catch (error) {
      this.#checks.fail(errorText(error));
    }
    const dropped = this.#registers.findDropped(store.view());
    this.#checks.check(
      dropped === undefined,
      () => `the swap to ${dropped ?? 0} took place, and its client was told that it did not`,
    );
  }

  #startAgents(): void {
    for (const nodeId of WORKERS) {
      const random = this.#fork();
      const agent = new SimAgent({
        nodeId,
        random,
        hosts: this.#workload.hosts,
        hooks: this.#workload.agentHooks?.(nodeId) ?? [],
        preparesAtOnce: this.#workload.preparesAtOnce,
        volumeJobs: this.#workload.volumeJobs?.get(nodeId),
        clusterId: CLUSTER,
        nowMs: () => this.#scheduler.nowMs,
        leader: () => this.#admin.leader(),
        mayFail: () => this.#isFaulty && this.#workload.faults.tasks,
        slowness: random.float() < 0.5 ? 0 : random.float() * 0.8,
      });
      this.#agents.push(agent);
      const isFlaky = random.float() < 0.3 && this.#workload.faults.agents;
      const next = (): void => {
        this.#scheduler.after(100 + random.float() * 300, () => {
          if (isFlaky && this.#isFaulty && random.float() < 0.02) {
            const ms = random.float() * AWAY_MAX_MS;
            this.#trace(`${nodeId} is away for ${Math.round(ms)} ms`);
            agent.leave(ms);
          }
          agent.tick();
          next();
        });
      };
      next();
    }
  }

  #act(): void {
    const random = this.#fork();
    const next = (): void => {
      this.#scheduler.after(500 + random.float() * 2_500, () => {
        if (!this.#isFaulty) return;
        const leader = this.#admin.leader();
        this.#workload.disturb?.(this.#agents);
        leader?.process.run(() => void this.#workload.act(leader));
        next();
      });
    };
    next();
  }

  #trace(line: string): void {
    this.#hash = crc32(`${this.#stamp()} ${line}`, this.#hash);
    this.#options.onTrace?.(`${this.#stamp()} ${line}`);
  }

  #stamp(): string {
    return (this.#scheduler.nowMs / 1_000).toFixed(3).padStart(8);
  }

  #fork(): Random {
    return seededRandom(this.#random.int(0, 2 ** 31));
  }
}
