// `node drain --wait`: watches the tasks of drained nodes until they run elsewhere or clearly cannot.

import { SwarmError, isSwarmError } from "../../../proto/base/errors.ts";
import { StoreChange_Action, type WatchMessage } from "../../../proto/gen/control.ts";
import { type NormalizedTask, normalizeService, normalizeTask } from "../../../proto/model/objects.ts";
import { drainLimitMs } from "../../../proto/model/routes/drain.ts";
import { isTerminal } from "../../../proto/model/task/state.ts";
import { updatePlanOf } from "../../../proto/model/service/update-plan.ts";
import { type Context, warn } from "../context.ts";
import { Screen, raceTimer } from "../screen.ts";
import { type DrainView, drainView } from "../../client/operations/node/drain-view.ts";

/** The wait fails if no task makes progress for this long, plus the time for which a routed task may drain or start. */
const STALLED_MS = 60_000;
/**
 * The shorter limit that applies when every task reports an obstacle. It allows for resources that a stopping task
 * frees.
 */
const STUCK_MS = 3_000;
/** Obstacles are shown after this long without progress. */
const QUIET_MS = 1_000;
const LINES_MAX = 20;

/**
 * `names` maps node IDs to display names. If progress stops, throws FailedPrecondition with the remaining tasks and
 * their obstacles.
 */
export async function untilDrained(
  context: Context,
  names: ReadonlyMap<string, string>,
  { force, hasMovedVolumes }: { readonly force: boolean; readonly hasMovedVolumes: boolean },
): Promise<void> {
  const screen = new Screen(context);
  const tasks = new Map<string, NormalizedTask>();
  const control = await context.control();
  const watching = new AbortController();
  const signal = AbortSignal.any([context.signal, watching.signal]);
  const changes = control.watch({ kinds: ["task"], serviceId: "", includePresent: true }, { signal });
  const messages = changes[Symbol.asyncIterator]();
  let next = messages.next();
  let last: { readonly progress: string; readonly atMs: number; extraMs?: number } | undefined;
  let most = 0;
  let hasAll = false;
  try {
    for (;;) {
      const arrived = await raceTimer(next, QUIET_MS / 2);
      if (arrived?.done === true)
        throw new SwarmError("Unavailable", "the daemon ended the watch; use `tsswarm node ps` to check progress");
      if (arrived !== undefined) {
        applyChanges(tasks, arrived.value, names);
        // An empty message marks the end of the initial tasks.
        hasAll ||= arrived.value.changes.length === 0;
        next = messages.next();
      }
      if (!hasAll) continue;
      const view = drainView(names, [...tasks.values()], force);
      if (last?.progress !== view.progress) last = { progress: view.progress, atMs: context.now() };
      const quietMs = context.now() - last.atMs;
      const open = view.left + view.stopped.length;
      most = Math.max(most, open);
      // The tasks have moved with their volumes, and that progress has been shown.
      if (most === 0 && hasMovedVolumes) return;
      // Obstacles are not shown while tasks are still making progress.
      const reasons = quietMs >= QUIET_MS ? view.blocked.slice(0, LINES_MAX) : [];
      screen.show([`overall progress: ${most - open} out of ${most} tasks moved`, ...reasons]);
      if (open === 0) return;
      if (force && view.left === 0 && quietMs >= QUIET_MS) {
        warn(context, forcedText(view));
        return;
      }
      if (quietMs < (view.isStuck ? STUCK_MS : STALLED_MS)) continue;
      last.extraMs ??= await longestWaitMs(context, view);
      if (view.isStuck || quietMs >= STALLED_MS + last.extraMs) throw failure(view, [...names.values()]);
    }
  } finally {
    watching.abort(new SwarmError("Cancelled", "the drain wait has ended"));
    void next.catch(() => undefined);
    screen.end();
  }
}

/** A service that is gone has the default limit. */
async function longestWaitMs(context: Context, { drainingServiceIds, startingServiceIds }: DrainView): Promise<number> {
  const control = await context.control();
  let longestMs = 0;
  for (const ref of new Set([...drainingServiceIds, ...startingServiceIds])) {
    const found = await control.getService({ ref }, { signal: context.signal }).catch((error: unknown) => {
      if (!isSwarmError(error, "NotFound")) throw error;
      return undefined;
    });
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
  { changes }: WatchMessage,
  names: ReadonlyMap<string, string>,
): void {
  for (const { action, object } of changes) {
    if (object?.$case !== "task") continue;
    const task = normalizeTask(object.value);
    const isRemembered = names.has(task.nodeId) && isTerminal(task.status.state);
    if (action === StoreChange_Action.REMOVE && !isRemembered) tasks.delete(task.id);
    else tasks.set(task.id, task);
  }
}

function forcedText({ blocked, stopped }: DrainView): string {
  const names = stopped.slice(0, LINES_MAX).join(", ");
  return [
    `WARNING: stopped and not running anywhere yet: ${names}${stopped.length > LINES_MAX ? ", ..." : ""}`,
    ...indented(blocked),
  ].join("\n");
}

function failure({ blocked, isStuck, left, stopped }: DrainView, refs: readonly string[]): SwarmError {
  const counts = [
    ...(left === 0 ? [] : [left === 1 ? "1 task remains" : `${left} tasks remain`]),
    ...(stopped.length === 0
      ? []
      : [`${stopped.length} stopped ${stopped.length === 1 ? "task is" : "tasks are"} not running elsewhere`]),
  ];
  const since = isStuck ? "" : `, and nothing changed for ${STALLED_MS / 1_000} s`;
  const force = left === 0 ? "" : `, or stop the remaining tasks with "tsswarm node drain --force ${refs.join(" ")}"`;
  const lines = [
    `the drain is not complete: ${counts.join(" and ")}${since}`,
    ...indented(blocked),
    `The drain continues in the background. Remove the cause or make room on another node${force}.`,
  ];
  return new SwarmError("FailedPrecondition", lines.join("\n"));
}

function indented(lines: readonly string[]): readonly string[] {
  const more = lines.length - LINES_MAX;
  return [...lines.slice(0, LINES_MAX), ...(more > 0 ? [`and ${more} more`] : [])].map((line) => `  ${line}`);
}
