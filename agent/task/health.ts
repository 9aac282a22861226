// Runs a task's health check while its controller waits for the container, and stops a container that is unhealthy.

import { childSignal } from "../../proto/base/abort.ts";
import type { Clock } from "../../proto/base/clock.ts";
import { SwarmError } from "../../proto/base/errors.ts";
import { ContainerStatus_Health } from "../../proto/gen/objects.ts";
import type { NormalizedTask } from "../../proto/model/objects.ts";
import { TaskState } from "../../proto/model/task/state.ts";
import { type HealthRecord, writeHealth } from "../container/health/file.ts";
import { HealthMonitor } from "../container/health/monitor.ts";
import type { ContainerUnit } from "../container/unit.ts";
import { type HealthWait, unhealthyError, untilJudged } from "./slow-start.ts";
import type { TaskStopper } from "./stopper.ts";

const { HEALTHY, NONE, STARTING, UNHEALTHY } = ContainerStatus_Health;

interface HealthOptions {
  readonly clock: Clock;
  readonly task: () => NormalizedTask;
  readonly unit: ContainerUnit;
  readonly stopper: TaskStopper;
  readonly onChange: () => void;
}

export class TaskHealth {
  readonly #options: HealthOptions;
  #record: HealthRecord | undefined;
  #monitor: HealthMonitor | undefined;

  /** `record` is what an earlier daemon stored. */
  constructor(options: HealthOptions, record: HealthRecord | undefined) {
    this.#options = options;
    this.#record = record;
    if (options.unit.existing.kind === "running") this.#monitor = this.#monitorOf({ adopted: true });
  }

  /** Undefined if there is no health check. */
  get record(): HealthRecord | undefined {
    return this.#record;
  }

  /** Set at start if the container has a health check. */
  get monitor(): HealthMonitor | undefined {
    return this.#monitor;
  }

  get now(): ContainerStatus_Health {
    if (this.#record === undefined) return NONE;
    const known = this.#options.task().status.container?.health ?? NONE;
    return this.#monitor?.health ?? (known === NONE ? STARTING : known);
  }

  created(check: HealthRecord["check"] | undefined): void {
    this.#record = check === undefined ? undefined : { check, startedAtMs: 0 };
  }

  /** Stores the start time, from which a restarted daemon measures the start period. */
  async recordStart(): Promise<void> {
    if (this.#record === undefined) return;
    this.#record = { ...this.#record, startedAtMs: this.#options.clock.now() };
    await writeHealth(this.#options.unit.dir, this.#record);
    this.#monitor = this.#monitorOf({ adopted: false });
  }

  /** Waits until the container exits or `until` is met. If it becomes unhealthy, stops it and rejects. */
  async watch(
    until: HealthWait | ((signal: AbortSignal) => Promise<void> | undefined),
    signal: AbortSignal,
  ): Promise<void> {
    const { stopper, unit } = this.#options;
    const { existing } = unit;
    if (existing.kind !== "running") return;
    const { container } = existing;
    const monitor = this.#monitor;
    const child = childSignal(signal);
    const waits = [
      unit.ended(child.signal),
      monitor?.run(container, child.signal),
      ...(typeof until === "function"
        ? [monitor?.until([UNHEALTHY], child.signal), until(child.signal)]
        : [monitor && untilJudged(monitor, until, child.signal)]),
    ].filter((wait) => wait !== undefined);
    try {
      await Promise.race(waits);
    } finally {
      child.abort(new SwarmError("Cancelled", "no longer waiting for the container"));
      child.release();
      await Promise.allSettled(waits);
    }
    if (unit.existing.kind !== "running" || monitor?.health !== UNHEALTHY) return;
    await stopper.stopUntilEnded(container, signal);
    throw unhealthyError(monitor, typeof until === "function" ? undefined : until);
  }

  #monitorOf({ adopted }: { readonly adopted: boolean }): HealthMonitor | undefined {
    if (this.#record === undefined) return undefined;
    const { clock, onChange, task, unit } = this.#options;
    return new HealthMonitor({
      ...this.#record,
      clock,
      initial: task().status.state >= TaskState.RUNNING ? HEALTHY : STARTING,
      onChange,
      phase: adopted ? Number.parseInt(unit.id.slice(0, 8), 16) / 2 ** 32 : undefined,
    });
  }
}
