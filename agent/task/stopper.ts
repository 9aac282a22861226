// Stops a task's container: drains its traffic, stops its sidecars, sends the stop signal and kills it after the grace
// period.

import type { Container } from "../../native/index.ts";
import { abortable, withDeadline } from "../../proto/base/abort.ts";
import { errorText, isSwarmError } from "../../proto/base/errors.ts";
import { DEFAULTS } from "../../proto/model/defaults.ts";
import type { NormalizedTask } from "../../proto/model/objects.ts";
import { DRAIN_TIMEOUT_MS_MAX } from "../../proto/model/routes/drain.ts";
import { CLEANUP_TIMEOUT_MS, type ContainerUnit } from "../container/unit.ts";
import type { TaskContainer } from "../engine/task-container.ts";
import type { TaskDeps } from "./deps.ts";
import type { OneOffRelay } from "./one-off.ts";
import type { Sidecars } from "./sidecars.ts";

const SIGKILL = 9;
/** How long a stop waits for traffic to drain. */
const DRAIN_TIMEOUT_MS = 30_000;

interface StopperOptions {
  readonly deps: TaskDeps;
  readonly task: () => NormalizedTask;
  readonly unit: ContainerUnit;
  readonly sidecars: Sidecars;
  readonly oneOff: OneOffRelay | undefined;
  readonly engineView: () => TaskContainer | undefined;
}

export class TaskStopper {
  readonly #options: StopperOptions;
  /** True once traffic has been drained, or the attempt has failed. */
  #withdrawn = false;

  constructor(options: StopperOptions) {
    this.#options = options;
  }

  /**
   * Removes the container from load balancing, so that current requests finish and no new ones arrive. A failure does
   * not prevent the stop.
   */
  async quiesce(signal: AbortSignal): Promise<void> {
    if (this.#withdrawn) return;
    const { deps, task, unit } = this.#options;
    const { clock, logger, network } = deps;
    // The leader limits the wait for a routed task's requests.
    const ms = DRAIN_TIMEOUT_MS + (task().routeTargets === undefined ? 0 : DRAIN_TIMEOUT_MS_MAX);
    try {
      await withDeadline({ clock, ms, what: "draining traffic", parent: signal }, (soon) =>
        abortable(network.withdraw(unit.id, soon), soon),
      );
    } catch (error) {
      signal.throwIfAborted();
      logger.warn("failed to drain traffic; stopping the container anyway", {
        task: task().id,
        error: errorText(error),
      });
    }
    this.#withdrawn = true;
  }

  /** Throws DeadlineExceeded if the container survives SIGKILL. */
  async stop(container: Container, signal: AbortSignal): Promise<void> {
    const { deps, engineView, oneOff, sidecars, task, unit } = this.#options;
    const { clock } = deps;
    oneOff?.stopping();
    await this.quiesce(signal);
    await sidecars.stopSidecarsOf(task().id, signal);
    const send = async (number: number): Promise<void> => {
      await engineView()?.live.thaw();
      if (unit.existing.kind === "running") engineView()?.live.publish("kill", { signal: String(number) });
      await container.kill(number, signal);
    };
    const graceMs = task().spec.container.stopGraceMs ?? DEFAULTS.stopGraceMs;
    await send(unit.record?.stopSignal ?? SIGKILL);
    try {
      await withDeadline({ clock, ms: graceMs, what: "stopping the container", parent: signal }, (soon) =>
        unit.ended(soon),
      );
      return;
    } catch (error) {
      if (unit.existing.kind !== "running") return;
      if (signal.aborted || !isSwarmError(error, "DeadlineExceeded")) throw error;
    }
    await send(SIGKILL);
    const what = "waiting for a killed container to exit";
    await withDeadline({ clock, ms: CLEANUP_TIMEOUT_MS, what, parent: signal }, (soon) => unit.ended(soon));
  }

  /** A process blocked on a file server can survive SIGKILL. Reporting its exit early would start a second writer. */
  async stopUntilEnded(container: Container, signal: AbortSignal): Promise<void> {
    const { deps, task } = this.#options;
    for (;;) {
      try {
        await this.stop(container, signal);
        return;
      } catch (error) {
        if (signal.aborted || !isSwarmError(error, "DeadlineExceeded")) throw error;
        deps.logger.warn("a container did not stop; retrying", { task: task().id });
      }
    }
  }
}
