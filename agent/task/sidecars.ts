// Stops each sidecar on this node with the task whose network namespace it shares, its target, and while a volume that it
// inherits gets new files. Managers only choose the node, so this also works while they are unreachable.

import { childSignal } from "../../proto/base/abort.ts";
import { AssertionError } from "../../proto/base/assert.ts";
import type { Clock } from "../../proto/base/clock.ts";
import { type SwarmError, hasReason } from "../../proto/base/errors.ts";
import { Notifier } from "../../proto/base/notifier.ts";
import { DEFAULTS } from "../../proto/model/defaults.ts";
import type { JoinedContainer } from "../container/request.ts";
import {
  type Entry,
  type LocalTask,
  inheritsFrom,
  isCompletedJob,
  isOpen,
  mayJoin,
  networkLost,
  volumeRefilled,
} from "./sidecar-rules.ts";

/** How long a target's stop waits for its sidecars to exit. */
const STOP_WAIT_MS = 30_000;

interface SidecarStep {
  readonly step: (signal: AbortSignal) => Promise<void>;
  readonly stop: () => Promise<void>;
}

export class Sidecars {
  readonly #clock: Clock;
  /** A restarted daemon adopts tasks in any order. */
  readonly #awaitsAdoption: (taskId: string) => boolean;
  /** All tasks, by ID. */
  readonly #tasks = new Map<string, Entry>();
  readonly #waiters = new Set<Notifier>();

  constructor(clock: Clock, awaitsAdoption: (taskId: string) => boolean) {
    this.#clock = clock;
    this.#awaitsAdoption = awaitsAdoption;
  }

  add(local: LocalTask): void {
    const { existing, record } = local.unit;
    const volumes = record?.isEvicted === true ? "evicted" : existing.kind === "none" ? "unused" : "using";
    const state = { targetId: record?.joinedTaskId, isStopping: false, isRefilling: false };
    this.#tasks.set(local.task().id, { ...local, ...state, volumes });
    this.changed();
  }

  /** Wakes nobody, because an exiting daemon removes tasks that keep running. */
  remove(id: string): void {
    this.#tasks.delete(id);
  }

  /** Call this when a container starts, exits or changes its health. */
  changed(): void {
    for (const waiter of this.#waiters) waiter.raise();
  }

  /** Waits until the sidecar has a target. */
  async join(id: string, signal: AbortSignal): Promise<JoinedContainer> {
    for (;;) {
      const [sidecar, target] = [this.#tasks.get(id), this.#newestTarget(id)];
      if (sidecar !== undefined && target !== undefined) {
        const { dir, pid, record } = target.unit;
        sidecar.targetId = target.task().id;
        return { dir, pid, idMap: record?.idMap, taskId: sidecar.targetId };
      }
      await this.#until(() => this.#newestTarget(id) !== undefined, signal);
    }
  }

  /**
   * Creates a task's container. New files replace a volume's directory, so if `create` finds sidecars on such a volume,
   * they are stopped and it is called again. Their successors wait here meanwhile.
   */
  async create<T>(id: string, create: () => Promise<T>, signal: AbortSignal): Promise<T> {
    const own = this.#tasks.get(id);
    if (own === undefined) return create();
    const mustWait = (): boolean =>
      this.#tasks.values().some((owner) => owner.isRefilling && inheritsFrom(own, { owner }));
    while (mustWait()) await this.#until(() => !mustWait(), signal);
    if (own.volumes === "unused") own.volumes = "using";
    try {
      return await create();
    } catch (error) {
      if (!hasReason(error, "volume-in-use")) throw error;
    }
    own.isRefilling = true;
    try {
      await this.#evictSidecarsOf(own, signal);
      return await create();
    } finally {
      own.isRefilling = false;
      this.changed();
    }
  }

  /** Runs a sidecar's step. If it must stop, stops it and rejects with "network-lost" or "volume-refilled". */
  async run(id: string, { step, stop }: SidecarStep, signal: AbortSignal): Promise<void> {
    const sidecar = this.#tasks.get(id);
    await this.#until(() => !this.#awaitsAdoption(sidecar?.targetId ?? ""), signal);
    const child = childSignal(signal);
    const mustStop = (): boolean => this.#hasLostTarget(id) || sidecar?.volumes === "evicted";
    const cause = (): SwarmError => (sidecar?.volumes === "evicted" ? volumeRefilled() : networkLost());
    const waits = [step(child.signal), this.#until(mustStop, child.signal)];
    try {
      await Promise.race(waits);
      if (!mustStop() || (sidecar !== undefined && isCompletedJob(sidecar))) return;
    } catch (error) {
      if (signal.aborted || error instanceof AssertionError || !mustStop()) throw error;
    } finally {
      child.abort(cause());
      child.release();
      await Promise.allSettled(waits);
    }
    signal.throwIfAborted();
    await stop();
    this.changed();
    throw cause();
  }

  /** Throws if the task is a sidecar that has lost its target. */
  checkTarget(id: string): void {
    if (this.#hasLostTarget(id)) throw networkLost();
  }

  /** Sidecars stop first, because a VPN client removes its routes and firewall rules as it stops. */
  async stopSidecarsOf(id: string, signal: AbortSignal): Promise<void> {
    const target = this.#tasks.get(id);
    if (target !== undefined) target.isStopping = true;
    this.changed();
    const isAlone = (): boolean => !this.#tasks.values().some((each) => each.targetId === id && each.unit.isAlive);
    await this.#until(isAlone, signal, STOP_WAIT_MS);
  }

  async #evictSidecarsOf(owner: Entry, signal: AbortSignal): Promise<void> {
    const users = [...this.#tasks.values()].filter(
      (each) => each.volumes !== "unused" && inheritsFrom(each, { owner }),
    );
    for (const each of users) {
      await each.unit.markEvicted();
      each.volumes = "evicted";
      this.changed();
    }
    const graceMs = Math.max(0, ...users.map(({ task }) => task().spec.container.stopGraceMs ?? DEFAULTS.stopGraceMs));
    const areGone = (): boolean => users.every(({ unit }) => ["none", "ended", "lost"].includes(unit.existing.kind));
    await this.#until(areGone, signal, graceMs + STOP_WAIT_MS);
  }

  /** Whether the target is stopping, or has a successor, whose health check or routed port may need the sidecar. */
  #hasLostTarget(id: string): boolean {
    const targetId = this.#tasks.get(id)?.targetId;
    if (targetId === undefined) return false;
    const target = this.#tasks.get(targetId);
    if (target === undefined || !isOpen(target)) return true;
    return (this.#newestTarget(id)?.task().generation ?? 0) > target.task().generation;
  }

  #newestTarget(id: string): Entry | undefined {
    const sidecar = this.#tasks.get(id)?.task();
    const targets = this.#tasks.values().filter((each) => sidecar !== undefined && mayJoin(sidecar, each));
    return [...targets].sort((a, b) => b.task().generation - a.task().generation)[0];
  }

  async #until(isDone: () => boolean, signal: AbortSignal, timeoutMs = Infinity): Promise<void> {
    const waiter = new Notifier();
    const endMs = this.#clock.monotonicMs() + timeoutMs;
    this.#waiters.add(waiter);
    try {
      while (!isDone() && this.#clock.monotonicMs() < endMs)
        await waiter.waitAtMost(this.#clock, endMs - this.#clock.monotonicMs(), signal);
    } finally {
      this.#waiters.delete(waiter);
    }
  }
}
