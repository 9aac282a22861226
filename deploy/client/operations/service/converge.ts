// Waits for a service to converge.

import { preconditionError } from "../../../../proto/base/errors.ts";
import { labeled } from "../../../../proto/base/warning.ts";
import type { UpdateStatus } from "../../../../proto/gen/objects.ts";
import type { NormalizedService, NormalizedTask } from "../../../../proto/model/objects.ts";
import { currentPlan, isPaused, skippedSlots } from "../../../../proto/model/service/update-plan.ts";
import { volumeErrorOf, volumeWarningOf } from "../../../../proto/model/volume/wait.ts";
import { type WatchUpdate, watch } from "../../follow.ts";
import { type OnProgress, type OperationClient, reportWarnings } from "../../operation.ts";
import { portConflictWarnings, untilPublished } from "./port-conflicts.ts";
import { serviceProgress } from "./progress/convergence.ts";
import { besidePausedUpdate } from "./progress/paused.ts";
import { PortWait } from "./progress/port-wait.ts";
import { stallLimitMs } from "./progress/stall.ts";
import { type ConvergeRequest, ServiceTracker } from "./progress/tracker.ts";
import type { ProgressView } from "./progress/view.ts";
import { volumeNotes } from "./progress/volume-notes.ts";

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

/** Why a wait ended although the managers keep trying: tasks cannot start, or they exit. */
export interface Setback {
  readonly kind: "blocked" | "exited";
  readonly reason: string;
  readonly service: NormalizedService;
  readonly tasks: readonly NormalizedTask[];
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
  const setback = await tryToConverge(client, request, onProgress);
  if (setback !== undefined) throw preconditionError(setback.reason);
}

/** Like `convergeService`, but throws only if the service is removed, or its update is paused or rolled back. */
export async function tryToConverge(
  client: OperationClient,
  request: ConvergeRequest,
  onProgress: OnProgress<ConvergeProgress>,
): Promise<Setback | undefined> {
  const { serviceId } = request;
  const state = new ServiceTracker(request);
  const ports = new PortWait();
  const sinceMs = client.now();
  let changedMs = 0;
  let verifyMs = 0;
  let stableSinceMs: number | undefined;
  let blockedSinceMs: number | undefined;
  const check = (update: WatchUpdate, elapsedMs: number): Setback | true | undefined => {
    state.take(update);
    if (update.changes.length > 0) changedMs = elapsedMs;
    const { hadCanary, rolledBack, service, tasks } = state;
    if (service === undefined) throw preconditionError("service was removed before it converged");
    if (state.isCanarySuperseded) throw preconditionError("another update replaced the canary before it was judged");
    const view = serviceProgress(service, tasks, sinceMs, request);
    const { outcome } = view;
    stableSinceMs = outcome.kind === "converged" ? (stableSinceMs ?? elapsedMs) : undefined;
    verifyMs = Math.max(0, (stableSinceMs ?? -Infinity) + currentPlan(service).monitorMs - elapsedMs);
    onProgress({ kind: "tasks", serviceId, view, update: service.updateStatus, hadCanary, rolledBack, verifyMs });
    const { updateStatus: status } = service;
    const isBesidePause = request.ignoresPause === true && isPaused(status);
    const blocked = (reason: string): Setback => ({ kind: "blocked", reason, service, tasks });
    if (outcome.kind === "failed") {
      if (isPaused(status) && !isBesidePause) throw preconditionError(outcome.reason);
      return { ...blocked(outcome.reason), kind: status !== undefined && skippedSlots(status) ? "blocked" : "exited" };
    }
    if (outcome.kind === "complete" || outcome.kind === "held") return true;
    if (outcome.kind === "converged" && outcome.isOver && verifyMs === 0) {
      if (rolledBack === undefined) return true;
      throw preconditionError(`service rolled back: ${rolledBack}`);
    }
    const awaited = isBesidePause ? besidePausedUpdate(service, tasks, request.changedAtMs).tasks : tasks;
    const obstacles = volumeNotes(awaited, volumeErrorOf);
    blockedSinceMs = obstacles.length === 0 ? undefined : (blockedSinceMs ?? elapsedMs);
    if (elapsedMs - (blockedSinceMs ?? elapsedMs) >= BLOCKED_MS) return blocked(blockedReason(obstacles));
    if (outcome.kind === "converged" || view.mayBeIdle) return undefined;
    const closed = ports.check(service, awaited, elapsedMs);
    if (closed !== undefined) return blocked(closed);
    const limitMs = stallLimitMs(service, awaited);
    return !ports.isWaiting && elapsedMs - changedMs >= limitMs ? blocked(stalledReason(view, limitMs)) : undefined;
  };
  const tickMs = (): number => Math.min(TICK_MS, verifyMs || TICK_MS);
  onProgress({ kind: "converging", serviceId });
  try {
    const result = await watch(client, { kinds: ["service", "task"], serviceId, tickMs }, check);
    if (result !== true) return result;
  } finally {
    for (const note of volumeNotes(state.tasks, volumeWarningOf)) reportWarnings(onProgress, [labeled(note)]);
  }
  const ids = new Set([serviceId]);
  const { failure, warnings } =
    request.addsPort === true
      ? await untilPublished(client, ids)
      : { failure: undefined, warnings: await portConflictWarnings(client, ids) };
  reportWarnings(onProgress, warnings);
  const { service, tasks } = state;
  return failure === undefined || service === undefined
    ? undefined
    : { kind: "blocked", reason: failure, service, tasks };
}

function blockedReason(obstacles: readonly string[]): string {
  const lines = obstacles.map((obstacle) => `  ${obstacle}`);
  return ["service did not converge: tasks are waiting for their data", ...lines].join("\n");
}

function stalledReason(view: ProgressView, limitMs: number): string {
  const stuck = view.slots.find((slot) => slot.done < 1);
  const where = stuck === undefined ? "" : `; ${stuck.label}: ${stuck.text}`;
  return `service did not converge: ${view.countText}, and nothing changed for ${limitMs / 1000} s${where}`;
}
