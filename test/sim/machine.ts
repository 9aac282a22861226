// A simulated machine, whose disk outlives the manager processes that run on it. Each process uses the real driver,
// storage, store and leader passes, connected as in the daemon but without sockets or certificates.

import { EMPTY_HARD_STATE, type RaftId } from "raft-ts";
import { draftStore, createGroup } from "../../manager/lifecycle/membership/initial-state.ts";
import type { HostProbe } from "../../manager/mechanisms/dispatcher/liveness/host-watch.ts";
import { ResponsiveHosts } from "../../manager/mechanisms/dispatcher/liveness/responsive-hosts.ts";
import type { Source } from "../../manager/features/history/fetcher.ts";
import { HistoryStore } from "../../manager/features/history/history-store.ts";
import type { History } from "../../manager/features/history/types.ts";
import { LeaderWatch } from "../../manager/app/leader/leader-watch.ts";
import { LeaderServices } from "../../manager/app/leader/services.ts";
import { RaftStorage } from "../../manager/persistence/replication/storage/raft-storage.ts";
import { ReplicatedLog } from "../../manager/persistence/replication/replicated-log.ts";
import type { Proposer, ReplayTarget } from "../../manager/persistence/store/proposer.ts";
import { Store } from "../../manager/persistence/store/store.ts";
import { defined } from "../../proto/base/assert.ts";
import type { Clock } from "../../proto/base/clock.ts";
import { SwarmError, errorText, isSwarmError } from "../../proto/base/errors.ts";
import { Group } from "../../proto/base/task-group.ts";
import type { Logger } from "../../proto/base/log.ts";
import { Notifier } from "../../proto/base/notifier.ts";
import { type Random, seededRandom } from "../../proto/base/random.ts";
import type { DiskLock } from "../../proto/model/autolock/disk-lock.ts";
import type { Repositories } from "../../proto/model/volume/repository.ts";
import { type Loss, SimDisk } from "../support/sim-disk.ts";
import type { Checks, Watched } from "./checks.ts";
import type { Network } from "./network.ts";
import { type Pace, SimProcess } from "./process.ts";
import type { Scheduler } from "./scheduler.ts";
import { type DiskState, SlowDisk } from "./slow-disk.ts";
import type { LeaderServicesOptions } from "../../manager/app/leader/options.ts";

const DIR = "/state/manager";
/** The approximate delay before a daemon that exited is restarted. */
const RESTART_MS = 800;

export interface MachineWorld {
  readonly scheduler: Scheduler;
  readonly network: Network;
  readonly checks: Checks;
  readonly trace: (line: string) => void;
  readonly logger: (name: string, process: SimProcess) => Logger;
  readonly clusterId: string;
  readonly snapshotEvery: number;
  readonly segmentBytes: number;
  readonly keptEntries: number;
  /** Creates the group's initial state. */
  readonly fill: (store: Store) => Promise<void>;
  /** Called after every applied change set. */
  readonly onWrite: (store: Store) => void;
  /** Returns the host probe for a manager's daemon. */
  readonly probeHost: (process: SimProcess) => HostProbe;
  /** The managers probe the hosts as followers too. */
  readonly remembersHosts?: boolean | undefined;
  readonly repositories?: ((clock: Clock) => Repositories) | undefined;
  readonly hooks: readonly ManagerHooks[];
}

/** What a workload adds to every manager's daemon. */
export interface ManagerHooks {
  /** Runs before the log is opened. */
  readonly unlock?: (daemon: Pick<Daemon, "dir" | "disk" | "process">, signal: AbortSignal) => Promise<DiskLock>;
  /** Runs until the manager stops or is removed. */
  readonly run?: (daemon: Daemon, signal: AbortSignal) => Promise<void>;
  readonly acme?: (clock: Clock) => LeaderServicesOptions["acme"];
}

export interface Daemon {
  readonly process: SimProcess;
  readonly disk: SlowDisk;
  readonly dir: string;
  readonly lock: DiskLock | undefined;
  readonly logger: Logger;
  readonly running: Running;
}

/** A running manager. */
export interface Running extends Watched {
  readonly process: SimProcess;
  readonly log: ReplicatedLog;
  readonly store: Store;
  readonly storage: RaftStorage;
  readonly historyStore: HistoryStore;
  readonly history: History;
  /** Its leader services, or undefined while it is not the leader. */
  leading: LeaderServices | undefined;
}

export class Machine {
  readonly name: string;
  readonly #world: MachineWorld;
  readonly #random: Random;
  readonly #pace: Pace;
  #disk: SimDisk = new SimDisk();
  readonly diskState: DiskState = { syncMs: 1, isFull: false, failing: undefined, trap: undefined };
  /** Its Raft id, or undefined if it is not a member. */
  raftId: RaftId | undefined;
  /** Whether this machine creates the cluster. */
  isFirst = false;
  #restored: Store | undefined;
  #process: SimProcess | undefined;
  #running: Running | undefined;

  constructor(options: {
    readonly name: string;
    readonly world: MachineWorld;
    readonly random: Random;
    readonly pace: Pace;
  }) {
    this.name = options.name;
    this.#world = options.world;
    this.#random = options.random;
    this.#pace = options.pace;
  }

  get addr(): string {
    return `${this.name}:2377`;
  }

  get isUp(): boolean {
    return this.#process !== undefined;
  }

  get isPaused(): boolean {
    return this.#process?.isPaused === true;
  }

  get running(): Running | undefined {
    return this.#running;
  }

  /** Starts the daemon unless it is running. */
  boot(): void {
    const isMember = this.raftId !== undefined || this.isFirst;
    if (!isMember || this.#process !== undefined) return;
    const process = new SimProcess({ name: this.name, scheduler: this.#world.scheduler, pace: this.#pace });
    this.#process = process;
    this.#trace("starts");
    const signal = new AbortController().signal;
    void this.#live({ process, signal }).catch((error: unknown) => this.#died(process, error));
  }

  /** Stops the daemon at once. The loss "keep" means that it was killed, and any other that the machine lost power. */
  kill(loss: Loss): void {
    const process = this.#process;
    if (process === undefined) return;
    this.#trace(loss === "keep" ? "is killed" : `loses power, and of what was not synced: ${loss}`);
    process.kill();
    this.#process = undefined;
    this.#running = undefined;
    this.#disk.restart(loss, this.#random);
    this.diskState.failing = undefined;
    this.diskState.trap = undefined;
  }

  /** Erases the disk, and with it the machine's membership. */
  wipe(): void {
    this.kill("keep");
    this.#trace("is wiped");
    this.#disk = new SimDisk();
    this.raftId = undefined;
    this.isFirst = false;
  }

  /** Creates a new group with this state. The disk must be empty. */
  restore(draft: Store): void {
    this.#world.checks.startOver(draft.view());
    this.#restored = draft;
    this.isFirst = true;
    this.boot();
  }

  pause(): void {
    this.#process?.pause();
  }

  resume(): void {
    if (this.#process?.isPaused === true) this.#process.resume();
  }

  async #live(life: { readonly process: SimProcess; readonly signal: AbortSignal }): Promise<void> {
    const { process, signal } = life;
    const { checks, hooks, network, logger, snapshotEvery } = this.#world;
    const random = seededRandom(this.#random.int(0, 2 ** 31));
    const log = logger(this.name, process);
    const disk = this.#slowDisk(process, random);
    const lock = await hooks.find(({ unlock }) => unlock)?.unlock?.({ dir: DIR, disk, process }, signal);
    const storage = await this.#storage({ disk, lock, process, random, logger: log, signal });
    if (storage === undefined) {
      // It joined but has received nothing yet, so it joins again with a new id.
      this.wipe();
      return;
    }
    const { raftId } = storage.meta;
    this.raftId = raftId;
    const store = new Store({ now: () => process.clock.now() });
    const historyStore = await HistoryStore.open({
      disk,
      dir: DIR,
      lock,
      clock: process.clock,
      random,
      logger: log,
      store,
      storage,
    });
    const watched = this.#watchedStore(store);
    const replicated = await ReplicatedLog.open(
      {
        storage,
        clock: process.clock,
        random,
        logger: log,
        target: watched.target,
        snapshot: watched.snapshot,
        snapshotEvery,
        trace: (event) => checks.traced(this.name, event),
        transport: (receiver) =>
          network.attach({ name: this.name, addr: this.addr, raftId, process, receiver, historyStore }),
      },
      signal,
    );
    store.attach(watched.proposer(replicated));
    const running: Running = {
      name: this.name,
      raftId,
      process,
      storage,
      store,
      historyStore,
      history: historyStore.history,
      log: replicated,
      leading: undefined,
      get appliedIndex(): number {
        return replicated.appliedIndex;
      },
      get leads(): number | undefined {
        const status = replicated.status();
        return status.role === "leader" ? status.term : undefined;
      },
      get members() {
        return replicated.members();
      },
    };
    checks.started(running);
    this.#running = running;
    this.#trace(`runs as ${raftId}, applied ${replicated.appliedIndex}`);
    const sources = (): readonly Source[] =>
      replicated.members().flatMap((member) => (member.isSelf ? [] : [network.historyOf(member, this.addr)]));
    const group = new Group(signal);
    group.spawn((stop) => replicated.run(stop));
    group.spawn((stop) => historyStore.run(sources, stop));
    group.spawn((stop) => this.#lead(running, { random, logger: log, stop }));
    if (hooks.length > 0)
      group.spawn((stop) => this.#runHooks({ process, disk, dir: DIR, lock, logger: log, running }, stop));
    await group.join();
  }

  async #runHooks(daemon: Daemon, signal: AbortSignal): Promise<void> {
    const { log } = daemon.running;
    const group = new Group(signal);
    for (const { run } of this.#world.hooks) if (run !== undefined) group.spawn((stop) => run(daemon, stop));
    log.subscribe(() => {
      if (log.isRemoved) group.stop();
    });
    await group.join();
  }

  #slowDisk(process: SimProcess, random: Random): SlowDisk {
    const { scheduler } = this.#world;
    return new SlowDisk({
      disk: this.#disk,
      state: this.diskState,
      process,
      scheduler,
      random: seededRandom(random.int(0, 2 ** 31)),
      onTrap: (loss) => {
        this.kill(loss);
        scheduler.after(RESTART_MS, () => this.boot());
      },
    });
  }

  /** Returns undefined if the log is empty. */
  async #storage(life: {
    readonly disk: SlowDisk;
    readonly lock: DiskLock | undefined;
    readonly process: SimProcess;
    readonly random: Random;
    readonly logger: Logger;
    readonly signal: AbortSignal;
  }): Promise<RaftStorage | undefined> {
    const { disk, lock, process, random, logger, signal } = life;
    const { clusterId, segmentBytes, keptEntries, checks, fill } = this.#world;
    const options = { disk, dir: DIR, lock, random, logger, segmentBytes, keptEntries };
    const found = await RaftStorage.open(options, signal);
    const self = { nodeId: this.name, addr: this.addr };
    if (this.isFirst) {
      const draft = this.#restored ?? draftStore(process.clock, undefined);
      if ((found ?? this.#restored) === undefined) await fill(draft);
      const storage = found ?? (await createGroup(options, { draft, self, clusterId }, signal));
      const snapshot = await storage.loadSnapshot();
      if (snapshot !== undefined) checks.began({ ...snapshot.meta, bytes: snapshot.bytes });
      return storage;
    }
    if (found !== undefined) return found.lastIndex() > 0 ? found : undefined;
    const meta = { raftId: defined(this.raftId, "the id that it joined under"), nodeId: this.name, clusterId };
    return RaftStorage.create(options, { meta, hard: EMPTY_HARD_STATE, entries: [] }, signal);
  }

  /** Wraps the store so that everything it applies, saves and restores is compared with the other managers. */
  #watchedStore(store: Store): {
    readonly target: ReplayTarget;
    readonly snapshot: () => Iterable<Uint8Array>;
    readonly proposer: (log: ReplicatedLog) => Proposer;
  } {
    const { checks, onWrite } = this.#world;
    const { name } = this;
    const wrote: ReplayTarget["apply"] = (changes, index) => {
      checks.wentOn(name, { after: store.version, index });
      checks.wrote(name, { changes, index });
    };
    return {
      target: {
        reached: (index) => store.reached(index),
        restore: (bytes, index) => {
          checks.restored(name, { bytes, index });
          store.restore(bytes, index);
        },
        apply: (changes, index, bytes) => {
          wrote(changes, index);
          store.apply(changes, index, bytes);
          onWrite(store);
        },
      },
      snapshot: () => {
        checks.cutSnapshot(name, { bytes: Buffer.concat([...store.save()]), index: store.version });
        return store.save();
      },
      proposer: (log) => ({
        propose: (changes, onCommit) =>
          log.propose(changes, (index, bytes) => {
            wrote(changes, index);
            onCommit(index, bytes);
            onWrite(store);
          }),
      }),
    };
  }

  /** Runs the leader services while this manager is the leader. */
  async #lead(
    running: Running,
    options: { readonly random: Random; readonly logger: Logger; readonly stop: AbortSignal },
  ): Promise<void> {
    const { process, store, log, history } = running;
    const { random, logger, stop } = options;
    const { clock } = process;
    const changed = new Notifier();
    log.subscribe(() => changed.raise());
    const stallClock = new LeaderWatch({ clock, log, isServing: () => running.leading !== undefined });
    void stallClock.run(stop);
    const probeHost = this.#world.probeHost(process);
    const responsiveHosts =
      this.#world.remembersHosts === true
        ? new ResponsiveHosts({ store, clock, probe: probeHost, ownNodeId: this.name })
        : undefined;
    responsiveHosts?.run(stop).catch((error: unknown) => stop.aborted || this.#died(process, error));
    while (!stop.aborted) {
      const { role, term } = log.status();
      if (role === "leader") {
        this.#trace(`leads in term ${term}`);
        const probe = (): Promise<void> => Promise.resolve();
        const leading = new LeaderServices({
          term,
          store,
          log,
          history,
          clock,
          stallClock,
          random,
          logger,
          strict: true,
          probe,
          probeHost,
          responsiveHosts,
          repositories: this.#world.repositories?.(clock),
          acme: this.#world.hooks.find(({ acme }) => acme)?.acme?.(clock),
        });
        running.leading = leading;
        const work = leading.run();
        work.catch((error: unknown) => this.#died(process, error));
        while (running.leads === term) await changed.wait(stop);
        running.leading = undefined;
        leading.end(new SwarmError("NotLeader", "this manager does not lead any more"));
        await work;
        this.#trace(`does not lead any more`);
      } else await changed.wait(stop);
    }
  }

  /** Handles a daemon that exited by itself. That is expected after a disk fault, and a bug otherwise. */
  #died(process: SimProcess, error: unknown): void {
    if (!process.isAlive) return;
    this.#trace(`ends: ${errorText(error)}`);
    if (!isSwarmError(error, "Unavailable"))
      this.#world.checks.fail(
        `${this.name} ended: ${error instanceof Error ? (error.stack ?? error.message) : String(error)}`,
      );
    this.kill("keep");
    this.#world.scheduler.after(RESTART_MS, () => this.boot());
  }

  #trace(text: string): void {
    this.#world.trace(`${this.name} ${text}`);
  }
}
