// Watches the tasks of drained nodes until they run elsewhere or clearly cannot.

import { type SwarmError, preconditionError, unlessCode } from "../../../../proto/base/errors.ts";
import { count, truncateLines } from "../../../../proto/base/text.ts";
import { asWarning, labeled } from "../../../../proto/base/warning.ts";
import { StoreChange_Action } from "../../../../proto/gen/control.ts";
import { type NormalizedTask, normalizeService, normalizeTask } from "../../../../proto/model/objects.ts";
import { drainLimitMs } from "../../../../proto/model/routes/drain.ts";
import { updatePlanOf } from "../../../../proto/model/service/update-plan.ts";
import { TaskState, isTerminal, wantsToRun } from "../../../../proto/model/task/state.ts";
import { type WatchUpdate, lostContact, retry, watch } from "../../follow.ts";
import type { OnProgress, OperationClient } from "../../operation.ts";
import { type DrainView, drainView } from "./drain-view.ts";

/** The wait fails if no task makes progress for this long, plus the time for which a routed task may drain or start. */
const STALLED_MS = 60_000;
/**
 * The shorter limit that applies when every task reports an obstacle. It allows for resources that a stopping task
 * frees.
 */
const STUCK_MS = 3_000;
/** A new leader places no task on a node until it has reconnected, which agents try at least every 8 s. */
const RECONNECT_MS = 12_000;
/** Obstacles are shown after this long without progress. */
const QUIET_MS = 1_000;
const LINES_MAX = 20;

export interface TasksMoved {
  readonly kind: "tasks";
  readonly moved: number;
  readonly total: number;
  /** Empty while tasks are making progress. */
  readonly obstacles: readonly string[];
}

interface Drain {
  /** Maps node IDs to display names. */
  readonly names: ReadonlyMap<string, string>;
  readonly force: boolean;
  /** The down nodes whose tasks the user has declared stopped. They cannot report that themselves. */
  readonly stoppedIds?: ReadonlySet<string>;
  readonly hasMovedVolumes: boolean;
}

/** If progress stops, throws FailedPrecondition with the remaining tasks and their obstacles. */
export async function untilDrained(
  client: OperationClient,
  { force, hasMovedVolumes, names, stoppedIds }: Drain,
  onProgress: OnProgress<TasksMoved>,
): Promise<void> {
  const tasks = new Map<string, NormalizedTask>();
  let last: { readonly progress: string; readonly sinceMs: number; extraMs?: number } | undefined;
  let total = 0;
  let graceEndMs = 0;
  const outageError = lostContact('the drain continues when they are back: see "tsswarm node ps"');
  await watch(client, { kinds: ["task"], tickMs: QUIET_MS / 2, outageError }, async (update, elapsedMs) => {
    if (update.isSnapshot && last !== undefined) graceEndMs = elapsedMs + RECONNECT_MS;
    applyChanges(tasks, update, names);
    const all = [...tasks.values()].map((task) =>
      stoppedIds?.has(task.nodeId) === true && !wantsToRun(task.desiredState) ? ended(task) : task,
    );
    const view = drainView(names, all, force);
    if (last?.progress !== view.progress) last = { progress: view.progress, sinceMs: elapsedMs };
    const quietMs = elapsedMs - last.sinceMs;
    const open = view.left + view.stopped.length;
    total = Math.max(total, open);
    // The tasks have moved with their volumes, and that progress has been reported.
    if (total === 0 && hasMovedVolumes) return true;
    const obstacles = quietMs >= QUIET_MS ? view.blocked.slice(0, LINES_MAX) : [];
    onProgress({ kind: "tasks", moved: total - open, total, obstacles });
    if (open === 0) return true;
    if (force && view.left === 0 && quietMs >= QUIET_MS) {
      onProgress({ kind: "warning", message: labeled(asWarning("drain-forced", forcedText(view))) });
      return true;
    }
    if (quietMs < (view.isStuck && elapsedMs >= graceEndMs ? STUCK_MS : STALLED_MS)) return undefined;
    last.extraMs ??= await retry(client, () => longestWaitMs(client, view), { outageError });
    if (view.isStuck || quietMs >= STALLED_MS + last.extraMs) throw failure(view);
    return undefined;
  });
}

/** A service that is gone has the default limit. */
async function longestWaitMs(
  client: OperationClient,
  { drainingServiceIds, startingServiceIds }: DrainView,
): Promise<number> {
  const control = await client.control();
  let longestMs = 0;
  for (const ref of new Set([...drainingServiceIds, ...startingServiceIds])) {
    const found = await control.getService({ ref }, { signal: client.signal }).catch(unlessCode("NotFound"));
    const service = found && normalizeService(found);
    const startMs =
      service && startingServiceIds.includes(ref) ? updatePlanOf(service.spec.update).progressDeadlineMs : 0;
    longestMs = Math.max(longestMs, drainLimitMs(service), startMs);
  }
  return longestMs;
}

/**
 * Retains ended tasks of drained nodes after they are pruned from the task history, so that their replacements are
 * still awaited.
 */
function applyChanges(
  tasks: Map<string, NormalizedTask>,
  { changes, isSnapshot }: WatchUpdate,
  names: ReadonlyMap<string, string>,
): void {
  if (isSnapshot)
    for (const task of tasks.values()) {
      // A task that the snapshot lacks has ended, possibly during the outage.
      if (!names.has(task.nodeId)) tasks.delete(task.id);
      else tasks.set(task.id, ended(task));
    }
  for (const { action, object } of changes) {
    if (object?.$case !== "task") continue;
    const task = normalizeTask(object.value);
    const isRemembered = names.has(task.nodeId) && isTerminal(task.status.state);
    if (action === StoreChange_Action.REMOVE && !isRemembered) tasks.delete(task.id);
    else tasks.set(task.id, task);
  }
}

function ended(task: NormalizedTask): NormalizedTask {
  const state = TaskState.SHUTDOWN;
  return isTerminal(task.status.state) ? task : { ...task, desiredState: state, status: { ...task.status, state } };
}

function forcedText({ blocked, stopped }: DrainView): string {
  const names = stopped.slice(0, LINES_MAX).join(", ");
  return [
    `stopped and not running anywhere yet: ${names}${stopped.length > LINES_MAX ? ", ..." : ""}`,
    ...indented(blocked),
  ].join("\n");
}

function failure({ blocked, isStuck, left, stopped }: DrainView): SwarmError {
  const counts = left === 0 ? [] : [count(left, "task remains", "tasks remain")];
  if (stopped.length > 0)
    counts.push(`${count(stopped.length, "stopped task is", "stopped tasks are")} not running elsewhere`);
  const since = isStuck ? "" : `, and nothing changed for ${STALLED_MS / 1_000} s`;
  const lines = [`the drain is not complete: ${counts.join(" and ")}${since}`, ...indented(blocked)];
  return preconditionError(lines.join("\n"));
}

function indented(lines: readonly string[]): readonly string[] {
  return truncateLines(lines, LINES_MAX).map((line) => `  ${line}`);
}
