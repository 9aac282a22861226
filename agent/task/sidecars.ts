// Pairs each sidecar on this node with the task whose network namespace it shares, its target. Managers only choose the
// node, so a sidecar also stops with its target while they are unreachable.

import { childSignal } from "../../proto/base/abort.ts";
import { AssertionError } from "../../proto/base/assert.ts";
import { SwarmError } from "../../proto/base/errors.ts";
import { because } from "../../proto/base/reason.ts";
import type { Clock } from "../../proto/base/clock.ts";
import { Notifier } from "../../proto/base/notifier.ts";
import type { NormalizedTask } from "../../proto/model/objects.ts";
import { STACK_LABEL } from "../../proto/model/service/stack.ts";
import { wantsToRun } from "../../proto/model/task/state.ts";
import type { JoinedContainer } from "../container/request.ts";
import type { ContainerUnit } from "../container/unit.ts";

/** How long a target's stop waits for its sidecars to exit. */
const STOP_WAIT_MS = 30_000;

interface LocalTask {
  readonly task: () => NormalizedTask;
  readonly unit: ContainerUnit;
  /** Also true without a health check. */
  readonly isHealthy: () => boolean;
}

interface Entry extends LocalTask {
  /** The ID of the task that it has joined. */
  targetId: string | undefined;
  isStopping: boolean;
}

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
    this.#tasks.set(local.task().id, { ...local, targetId: local.unit.record?.joinedTaskId, isStopping: false });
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

  /** Runs a sidecar's step. If it loses its target, stops it and rejects with the reason "network-lost". */
  async run(id: string, { step, stop }: SidecarStep, signal: AbortSignal): Promise<void> {
    const sidecar = this.#tasks.get(id);
    await this.#until(() => !this.#awaitsAdoption(sidecar?.targetId ?? ""), signal);
    const child = childSignal(signal);
    const waits = [step(child.signal), this.#until(() => this.#hasLostTarget(id), child.signal)];
    try {
      await Promise.race(waits);
      if (!this.#hasLostTarget(id) || (sidecar !== undefined && isCompletedJob(sidecar))) return;
    } catch (error) {
      if (signal.aborted || error instanceof AssertionError || !this.#hasLostTarget(id)) throw error;
    } finally {
      child.abort(networkLost());
      child.release();
      await Promise.allSettled(waits);
    }
    signal.throwIfAborted();
    await stop();
    throw networkLost();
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

function networkLost(): SwarmError {
  return new SwarmError("Cancelled", "the shared network is gone", { reason: because("network-lost") });
}

function isCompletedJob({ task, unit: { existing } }: Entry): boolean {
  return task().jobIteration > 0 && existing.kind === "ended" && existing.exit?.code === 0;
}

function isOpen({ isStopping, unit }: Entry): boolean {
  return unit.isAlive && !isStopping;
}

/** The name may since have passed to another stack, and an earlier version of the target may be on the host's network. */
function mayJoin({ serviceLabels, spec: { networkOf } }: NormalizedTask, target: Entry): boolean {
  const task = target.task();
  if (task.serviceName !== networkOf?.service || task.serviceLabels[STACK_LABEL] !== serviceLabels[STACK_LABEL])
    return false;
  const { addresses = [], hasOnlyLoopback = false } = target.unit.record ?? {};
  if (task.spec.networkOf !== undefined || (addresses.length === 0 && !hasOnlyLoopback)) return false;
  return wantsToRun(task.desiredState) && isOpen(target) && (!networkOf.awaitsHealth || target.isHealthy());
}
