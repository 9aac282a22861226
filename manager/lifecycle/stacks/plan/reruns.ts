// Decides which services a deploy runs again although their tasks are unchanged.

import { imageWithDigest } from "../../../../proto/model/image/service-image.ts";
import type { NormalizedService } from "../../../../proto/model/objects.ts";
import { completionsOf, isJob } from "../../../../proto/model/service/mode.ts";
import { Action } from "../../../../proto/model/service/stack.ts";
import { ranMs } from "../../../../proto/model/task/early-exit.ts";
import { TaskState, isFailed, isServing, wantsToRun } from "../../../../proto/model/task/state.ts";
import { isCurrentVersion, sameButPlacement } from "../../../../proto/model/task/version.ts";
import { followsImage } from "../../../../proto/model/volume/anonymous.ts";
import { slotKey } from "../../../persistence/store/slot-name.ts";
import { serviceWithCounts } from "../../services/counts.ts";
import { resolveReferences } from "../../services/references.ts";
import type { Draft } from "./draft.ts";
import { runsOnce } from "../order.ts";
import type { ServiceChange } from "./service-change.ts";
import { mayBeMigrating } from "../../../../proto/model/task/slow-start.ts";
import { hasRunBefore } from "../trash/service.ts";

/** A process that exits with 0 after this long is taken for a server that was stopped, not for a setup script. */
const SERVER_MIN_MS = 60_000;
/** After this many quick failures, a deploy does not wait for the restart delay. */
const CRASH_LOOP_MIN = 3;

/** `changes` are in the order of their dependencies. */
export function withReruns(draft: Draft, changes: readonly ServiceChange[]): readonly ServiceChange[] {
  const replaced = new Set<string>();
  const restarted = changes.map((requested) => {
    const cause = requested.restartsWith.find((name) => replaced.has(name));
    const isNeeded = cause !== undefined && keepsTasks(draft, requested);
    const change = isNeeded ? forced(requested, `it restarts with ${cause}`) : requested;
    if (!keepsTasks(draft, change)) replaced.add(change.spec.name);
    return change;
  });
  const awaited = new Set<string>();
  const refilled = new Set(changes.flatMap(refilledVolumes));
  const judged = restarted.toReversed().map((requested) => {
    const { name: own, task } = requested.spec;
    const inherits = task.container.mounts.some(({ source, volumeNoCopy }) => volumeNoCopy && refilled.has(source));
    const why = whyRerun(draft, requested, awaited.has(own) || inherits);
    const change = why === undefined ? requested : forced(requested, why);
    if (change.action !== Action.KEEP || draft.refreshesData) for (const name of change.after) awaited.add(name);
    return change;
  });
  return judged.reverse();
}

/**
 * Whether the job gets its spec without running. An old migration must not run against the new schema, neither in a
 * rollback nor in a later change that deploys no files. In a restore from the trash, this also applies to scripts.
 */
export function halts({ real, redeploy }: Draft, { before, spec }: Pick<ServiceChange, "before" | "spec">): boolean {
  if (redeploy?.trashItemId !== undefined) return hasRunBefore(real, redeploy, spec);
  if (redeploy === undefined || redeploy.isPromotion === true) return false;
  return isJob(spec) && (redeploy.isRollback || before?.jobStatus?.halted === true);
}

export function hasCompleted({ real }: Draft, job: NormalizedService): boolean {
  return serviceWithCounts(real, job).completedTasks >= (completionsOf(job.spec) ?? 1);
}

/** The volumes that get the files of the service's new image, which a script that inherits them may have to process. */
function refilledVolumes({ before, spec: { task } }: ServiceChange): readonly string[] {
  if (before === undefined) return [];
  const { container, volumeRenewal } = before.spec.task;
  if (imageWithDigest(container) === imageWithDigest(task.container) && volumeRenewal === task.volumeRenewal) return [];
  return task.container.mounts.filter(followsImage).map(({ source }) => source);
}

/** `isAwaited` means that a changing service waits for this one, or gives it new files through `volumes_from`. */
function whyRerun(draft: Draft, change: ServiceChange, isAwaited: boolean): string | undefined {
  const { action, before, preDeploy, spec } = change;
  if (before === undefined || halts(draft, change)) return undefined;
  const isCompose = spec.task.composeLifecycle === true;
  if (isAwaited && runsOnce(spec) && (isCompose || preDeploy || action !== Action.KEEP || !hasCompleted(draft, before)))
    return "the job runs again";
  if (!isCompose || isJob(spec) || !keepsTasks(draft, change)) return undefined;
  return isDead(draft, before, isAwaited && draft.redeploy?.isRollback !== true)
    ? "it has exited, and starts again"
    : undefined;
}

function isDead({ real }: Draft, service: NormalizedService, countsSetup: boolean): boolean {
  const tasks = real.tasks.byService(service.id).filter(({ desiredState }) => desiredState < TaskState.REMOVE);
  const isServed = tasks.some(isServing);
  return Map.groupBy(tasks, slotKey)
    .values()
    .some((slot) => {
      const wanted = slot.find(({ desiredState }) => wantsToRun(desiredState));
      if (wanted !== undefined) return !isServed && wanted.quickFailures >= CRASH_LOOP_MIN && !mayBeMigrating(wanted);
      const last = slot.reduce((a, b) => (a.generation > b.generation ? a : b));
      if (!isCurrentVersion(last, service)) return false;
      const { state } = last.status;
      return state === TaskState.COMPLETE ? countsSetup || ranMs(last) >= SERVER_MIN_MS : isFailed(state);
    });
}

function keepsTasks({ view }: Draft, { action, before, spec }: ServiceChange): boolean {
  if (action === Action.KEEP) return true;
  return before !== undefined && sameButPlacement(before.spec.task, resolveReferences(view, spec).task);
}

function forced(change: ServiceChange, why: string): ServiceChange {
  const { differences, spec } = change;
  const task = { ...spec.task, forceUpdate: spec.task.forceUpdate + 1 };
  return { ...change, spec: { ...spec, task }, action: Action.UPDATE, differences: [...differences, why] };
}
