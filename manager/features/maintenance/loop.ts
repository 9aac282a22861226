// The leader's loop for upgrades and reboots. Their progress is stored, so a new leader only repeats the measurements.

import { AssertionError } from "../../../proto/base/assert.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { errorText } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { type DoctorFinding, DoctorFinding_Severity } from "../../../proto/gen/control.ts";
import type { MaintenanceStep } from "../../../proto/gen/maintenance.ts";
import { isMaintenanceActive, maintenanceOf } from "../../../proto/model/maintenance/state.ts";
import type { GroupLog } from "../../persistence/replication/group-log.ts";
import type { Store } from "../../persistence/store/store.ts";
import { WorkerLoop } from "../../persistence/store/worker-loop.ts";
import type { Leader, Problem, Run } from "./run.ts";

const ACTIVE_POLL_MS = 500;
const IDLE_POLL_MS = 30_000;
/** How long a network check stays valid, and the pause between offers of the leadership. */
const REPEAT_MS = 5_000;

/** Called after each change to the cluster or a node, and periodically. */
export type Driver = (update: <T>(decide: (run: Run) => T) => Promise<T>, signal: AbortSignal) => Promise<void>;

export interface MaintenanceLoopDeps extends Pick<Leader, "problems" | "stallClock"> {
  readonly store: Store;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly log: Pick<GroupLog, "members" | "transferLeadership">;
  readonly sessionIdOf: (nodeId: string) => string | undefined;
  readonly examineNetwork: (signal: AbortSignal) => Promise<{ readonly findings: readonly DoctorFinding[] }>;
  readonly drivers: readonly Driver[];
}

export class MaintenanceLoop {
  readonly #deps: MaintenanceLoopDeps;
  readonly #loop: WorkerLoop;
  #network: { readonly key: string; readonly atMs: number; readonly problems: readonly Problem[] } | undefined;
  #healthy: { readonly key: string; readonly sinceMs: number } | undefined;
  #successorId: string | undefined;
  #offeredMs = -Infinity;

  constructor(deps: MaintenanceLoopDeps) {
    this.#deps = deps;
    this.#loop = new WorkerLoop(deps);
  }

  run(signal: AbortSignal): Promise<void> {
    const { clock, drivers, log, problems, sessionIdOf, stallClock, store } = this.#deps;
    const leader: Leader = {
      hasSession: (nodeId) => sessionIdOf(nodeId) !== undefined,
      problems,
      members: () => log.members(),
      stallClock,
      networkProblems: (step) => this.#networkProblems(step),
      healthyForMs: (step, isHealthy) => this.#healthyForMs(step, isHealthy),
      handOver: (nodeId) => {
        if (clock.monotonicMs() - this.#offeredMs < REPEAT_MS) return false;
        [this.#successorId, this.#offeredMs] = [nodeId, clock.monotonicMs()];
        return true;
      },
    };
    const step = async (stop: AbortSignal): Promise<void> => {
      for (const driver of drivers)
        await this.#attempt(stop, async () => {
          this.#successorId = undefined;
          await driver((decide) => store.update((tx) => decide({ tx, leader })), stop);
          await this.#handOver(stop);
        });
      this.#loop.wakeWithin(isMaintenanceActive(maintenanceOf(store.view())) ? ACTIVE_POLL_MS : IDLE_POLL_MS);
    };
    return this.#loop.run(signal, { kinds: ["cluster", "node"], step });
  }

  async #handOver(signal: AbortSignal): Promise<void> {
    if (this.#successorId === undefined) return;
    const { log } = this.#deps;
    const successor = log.members().find(({ nodeId }) => nodeId === this.#successorId);
    if (successor !== undefined) await log.transferLeadership(successor.raftId, signal);
  }

  #healthyForMs(step: MaintenanceStep, isHealthy: boolean): number {
    const [key, nowMs] = [this.#keyOf(step), this.#deps.clock.monotonicMs()];
    const sinceMs = this.#healthy?.key === key ? this.#healthy.sinceMs : nowMs;
    this.#healthy = isHealthy ? { key, sinceMs } : undefined;
    return nowMs - sinceMs;
  }

  #networkProblems(step: MaintenanceStep): readonly Problem[] | undefined {
    const { clock, examineNetwork } = this.#deps;
    const key = this.#keyOf(step);
    if (this.#network?.key === key && clock.monotonicMs() - this.#network.atMs < REPEAT_MS)
      return this.#network.problems;
    this.#loop.start("network", (stop) =>
      this.#attempt(stop, async () => {
        const problems = (await examineNetwork(stop)).findings
          .filter(
            ({ nodeIds, severity }) => severity === DoctorFinding_Severity.PROBLEM && nodeIds.includes(step.nodeId),
          )
          // Clock findings are ignored: clocks are compared with the leader's, and the leader changes during a run.
          .filter(({ kind }) => kind !== "clock")
          .map(({ kind, text }) => ({ key: `network/${kind}`, text }));
        this.#network = { key, atMs: clock.monotonicMs(), problems };
      }),
    );
    return undefined;
  }

  async #attempt(signal: AbortSignal, action: () => Promise<void>): Promise<void> {
    try {
      await action();
    } catch (error) {
      if (error instanceof AssertionError) throw error;
      signal.throwIfAborted();
      this.#deps.logger.warn("failed to continue an upgrade or reboot; retrying", { error: errorText(error) });
      await this.#deps.clock.sleep(ACTIVE_POLL_MS, signal);
    }
  }

  /** The key of a step's measurements. It includes the session, so a daemon that restarts again is measured again. */
  #keyOf({ nodeId, sinceMs, state }: MaintenanceStep): string {
    return [nodeId, this.#deps.sessionIdOf(nodeId), state, sinceMs].join();
  }
}
