// When an update's waits end, and whether its version has yet to pass the monitoring period. Pure.

import type { UnixMs } from "../../base/clock.ts";
import { NodeStatus_State } from "../../gen/objects.ts";
import type { NormalizedNode, NormalizedService, NormalizedTask } from "../objects.ts";
import { isServing } from "../task/state.ts";
import { currentPlan, isPaused, isUpdateInProgress } from "./update-plan.ts";

interface View {
  readonly nodes: { get(id: string): NormalizedNode | undefined };
  readonly tasks: { byService(id: string): readonly NormalizedTask[] };
}

/** A wait that is this much longer than configured means that the clock was set back, and counts as ended. */
const CLOCK_SLACK_MS = 60_000;

/** Returns the end of a wait, or null if it has ended. */
export function endOf(from: UnixMs, waitMs: number, now: UnixMs): UnixMs | null {
  const leftMs = from + waitMs - now;
  return leftMs > 0 && leftMs <= waitMs + CLOCK_SLACK_MS ? now + leftMs : null;
}

export function isOnProbation(view: View, service: NormalizedService, now: UnixMs): boolean {
  if (!(isUpdateInProgress(service.updateStatus) || isPaused(service.updateStatus))) return false;
  const { monitorMs, parallelism } = currentPlan(service);
  // A node that has yet to report to a new leader may have a crash to report.
  const isProof = (task: NormalizedTask): boolean =>
    task.specVersion === service.specVersion &&
    isServing(task) &&
    endOf(task.runningAtMs, monitorMs, now) === null &&
    view.nodes.get(task.nodeId)?.status.state === NodeStatus_State.READY;
  return monitorMs > 0 && parallelism < Infinity && !view.tasks.byService(service.id).some(isProof);
}
