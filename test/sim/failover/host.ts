// A simulated worker's host, with what outlives its daemon: the boot clock, the guard, the keeper and the lease on disk.

import type { Guard, Lease, LeaseRecord } from "../../../agent/volume/lease/types.ts";
import { defined } from "../../../proto/base/assert.ts";
import { VERSION } from "../../../proto/model/levels.ts";
import { GUARD_DELAY_MS, SHORT } from "../../../proto/model/volume/lease.ts";
import type { NodeJobs } from "../backups/node-jobs.ts";
import { SimProcess } from "../process.ts";
import { Daemon } from "./daemon.ts";
import { runJob } from "./jobs.ts";
import { HostKeeper } from "./keeper.ts";
import { Session } from "./session.ts";
import type { World } from "./world.ts";

/** The boot clock's reading when the daemon first starts. */
const BOOT_MS = 5_000;
export const DISK_MS = 20;

export class Host {
  readonly id: string;
  readonly jobs: NodeJobs;
  readonly session: Session;
  readonly keeper: HostKeeper;
  daemon: Daemon | undefined;
  savedLease: Lease | undefined;
  hasPower = false;
  engineVersion: string = VERSION;
  /** How long it takes to write the lease, and to store a received snapshot. */
  diskMs: number = DISK_MS;
  /** The real time of its replica's snapshot. */
  snapshotMs = 0;
  /** The same by volume name. */
  readonly snapshotTimes: Map<string, number> = new Map();
  readonly #world: World;
  readonly #rate: number;
  #bootedMs = 0;
  /** The guard's deadline, or the ID of the lease whose term has it. */
  #deadline: number | string | undefined;
  #isGuarded = false;

  constructor(world: World, id: string, rate: number) {
    this.id = id;
    this.jobs = defined(world.nodes.get(id), id);
    this.jobs.intercept = (assigned) => runJob(world, this, assigned);
    this.session = new Session(world, this);
    this.keeper = new HostKeeper(world, this, rate);
    this.#world = world;
    this.#rate = rate;
  }

  get bootMs(): number {
    return BOOT_MS + (this.#world.scheduler.nowMs - this.#bootedMs) * this.#rate;
  }

  get hasWriter(): boolean {
    return this.#world.hosts.tasks().some(({ nodeId }) => nodeId === this.id);
  }

  /** The guard is always as late as the protocol allows. */
  get acceptsWrites(): boolean {
    const deadline = this.#deadline ?? 0;
    const [deadlineMs, lateMs] =
      typeof deadline === "number"
        ? [deadline, GUARD_DELAY_MS]
        : [this.keeper.board.term(deadline).read()?.deadlineMs ?? 0, SHORT.guardDelayMs];
    return this.hasWriter && (!this.#isGuarded || this.bootMs < deadlineMs + lateMs * this.#rate);
  }

  /** Boots the host, and starts or resumes its daemon, as far as necessary. */
  start(): void {
    const { scheduler, trace } = this.#world;
    if (!this.hasPower) this.#bootedMs = scheduler.nowMs;
    this.hasPower = true;
    this.daemon?.process.resume();
    if (this.daemon !== undefined) return;
    trace(`${this.id} starts its daemon`);
    // An assignment can arrive between the death of a daemon and the end of its session.
    this.jobs.kill();
    const process = new SimProcess({ name: this.id, scheduler, pace: { rate: this.#rate, offsetMs: 0 } });
    this.daemon = new Daemon(this.#world, this, { process, ...this.#ports(process) });
  }

  restart(what: "daemon" | "host"): void {
    if (what === "host") this.powerOff();
    else this.killDaemon();
    this.start();
  }

  killDaemon(): void {
    this.#world.trace(`${this.id} loses its daemon`);
    this.daemon?.process.kill();
    this.daemon = undefined;
    this.jobs.kill();
  }

  powerOff(): void {
    this.killDaemon();
    this.#world.trace(`${this.id} loses its power`);
    this.#world.hosts.powerOff(this.id);
    this.hasPower = false;
    this.#isGuarded = false;
    this.#deadline = undefined;
    this.keeper.remove();
  }

  #ports({ clock }: SimProcess): { readonly guardOf: () => Guard; readonly record: LeaseRecord } {
    const write = (lease?: Lease): Promise<void> =>
      new Promise<void>((resolve) => void clock.after(this.diskMs, resolve)).then(() => void (this.savedLease = lease));
    const setGuarded = (isGuarded: boolean): Promise<void> =>
      new Promise<void>((resolve) => void clock.after(1, resolve)).then(() => void (this.#isGuarded = isGuarded));
    return {
      record: { save: write, remove: write },
      guardOf: () => ({
        setDeadline: (ms) => void (this.#deadline = ms),
        follow: (leaseId) => void (this.#deadline = leaseId),
        isFixed: this.#isGuarded && typeof this.#deadline === "number",
        start: () => setGuarded(true),
        lift: () => setGuarded(false),
        kill: () => this.#world.hosts.powerOff(this.id),
      }),
    };
  }
}
