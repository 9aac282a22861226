// Waits for a service to converge.

import { preconditionError } from "../../../../proto/base/errors.ts";
import { labeled } from "../../../../proto/base/warning.ts";
import type { UpdateStatus } from "../../../../proto/gen/objects.ts";
import { drainLimitMs, mayBeDraining } from "../../../../proto/model/routes/drain.ts";
import { currentPlan } from "../../../../proto/model/service/update-plan.ts";
import { volumeErrorOf, volumeWarningOf } from "../../../../proto/model/volume/wait.ts";
import { type WatchUpdate, watch } from "../../follow.ts";
import { type OnProgress, type OperationClient, reportWarnings } from "../../operation.ts";
import { portConflictWarnings } from "./port-conflicts.ts";
import { serviceProgress } from "./progress/convergence.ts";
import { PortWait } from "./progress/port-wait.ts";
import { type ConvergeRequest, ServiceTracker } from "./progress/tracker.ts";
import type { ProgressView } from "./progress/view.ts";
import { volumeNotes } from "./progress/volume-notes.ts";

/** The wait fails if nothing changes for this long while no update is in progress. */
const STALLED_MS = 60_000;
/** The wait fails if a task waits this long for its data. A node that is only reconnecting is back by then. */
const BLOCKED_MS = 10_000;
const TICK_MS = 1_000;

export type ConvergeProgress = { readonly kind: "converging"; readonly serviceId: string } | TasksProgress;

export interface TasksProgress {
  readonly kind: "tasks";
  readonly serviceId: string;
  readonly view: ProgressView;
  readonly update: UpdateStatus | undefined;
  /** Whether the update had a traffic canary during the wait. */
  readonly hadCanary: boolean;
  /** The reason for an automatic rollback that started during the wait. */
  readonly rolledBack: string | undefined;
  /** Once all tasks are up, how much longer they must stay up. */
  readonly verifyMs: number;
}

/**
 * Resolves when the service has stayed up for its update monitoring period, when an update stops after its canary, or
 * when a job is complete. Throws FailedPrecondition with the reason if the service does not converge or is rolled back.
 */
export async function convergeService(
  client: OperationClient,
  request: ConvergeRequest,
  onProgress: OnProgress<ConvergeProgress>,
): Promise<void> {
  const { serviceId } = request;
  const state = new ServiceTracker(request);
  const ports = new PortWait();
  const sinceMs = client.now();
  let changedMs = 0;
  let verifyMs = 0;
  let stableSinceMs: number | undefined;
  let blockedSinceMs: number | undefined;
  const check = (update: WatchUpdate, elapsedMs: number): true | undefined => {
    state.take(update);
    if (update.changes.length > 0) changedMs = elapsedMs;
    const { hadCanary, rolledBack, service, tasks } = state;
    if (service === undefined) throw preconditionError("service was removed before it converged");
    if (state.isCanarySuperseded) throw preconditionError("another update replaced the canary before it was judged");
    const view = serviceProgress(service, tasks, sinceMs);
    const { outcome } = view;
    stableSinceMs = outcome.kind === "converged" ? (stableSinceMs ?? elapsedMs) : undefined;
    verifyMs = Math.max(0, (stableSinceMs ?? -Infinity) + currentPlan(service).monitorMs - elapsedMs);
    onProgress({ kind: "tasks", serviceId, view, update: service.updateStatus, hadCanary, rolledBack, verifyMs });
    if (outcome.kind === "failed") throw preconditionError(outcome.reason);
    if (outcome.kind === "complete" || outcome.kind === "held") return true;
    if (outcome.kind === "converged" && outcome.isOver && verifyMs === 0) {
      if (rolledBack === undefined) return true;
      throw preconditionError(`service rolled back: ${rolledBack}`);
    }
    const obstacles = volumeNotes(tasks, volumeErrorOf);
    blockedSinceMs = obstacles.length === 0 ? undefined : (blockedSinceMs ?? elapsedMs);
    if (elapsedMs - (blockedSinceMs ?? elapsedMs) >= BLOCKED_MS) throw preconditionError(blockedReason(obstacles));
    if (outcome.kind === "converged" || view.mayBeIdle) return undefined;
    const closed = ports.check(service, tasks, elapsedMs);
    if (closed !== undefined) throw preconditionError(closed);
    // While a stopping task drains its requests, its slot's next task waits.
    const limitMs = STALLED_MS + (tasks.some(mayBeDraining) ? drainLimitMs(service) : 0);
    if (!ports.isWaiting && elapsedMs - changedMs >= limitMs) throw preconditionError(stalledReason(view));
    return undefined;
  };
  const tickMs = (): number => Math.min(TICK_MS, verifyMs || TICK_MS);
  onProgress({ kind: "converging", serviceId });
  try {
    await watch(client, { kinds: ["service", "task"], serviceId, tickMs }, check);
  } finally {
    for (const note of volumeNotes(state.tasks, volumeWarningOf)) reportWarnings(onProgress, [labeled(note)]);
  }
  reportWarnings(onProgress, await portConflictWarnings(client, new Set([serviceId])));
}

function blockedReason(obstacles: readonly string[]): string {
  const lines = obstacles.map((obstacle) => `  ${obstacle}`);
  return ["service did not converge: the change is saved, but tasks are waiting for their data", ...lines].join("\n");
}

function stalledReason(view: ProgressView): string {
  const stuck = view.slots.find((slot) => slot.done < 1);
  const where = stuck === undefined ? "" : `; ${stuck.label}: ${stuck.text}`;
  return `service did not converge: ${view.countText}, and nothing changed for ${STALLED_MS / 1000} s${where}; run \`tsswarm why\` for details`;
}
