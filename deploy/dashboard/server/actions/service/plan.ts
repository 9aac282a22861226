// Describes a change of a service, including what it does to an update that is on hold.

import { plural } from "../../../../../proto/base/text.ts";
import { parseCanary } from "../../../../../proto/fields/text-forms.ts";
import { specDifferences } from "../../../../../proto/model/service/spec-diff.ts";
import { isRollback, isUpdateHeld } from "../../../../../proto/model/service/update-plan.ts";
import { workingSpecOf } from "../../../../../proto/model/service/working-spec.ts";
import type { OperationClient } from "../../../../client/operation.ts";
import { currentService } from "../../../../client/operations/service/change.ts";
import type { TaskPlan } from "../../../../client/operations/service/plan.ts";
import { networkNameResolver } from "../../../../client/queries/network-names.ts";
import type { ServiceAction } from "../../../api/actions.ts";
import type { Draft } from "../handler.ts";
import { describeTasks } from "../task-plan.ts";

const RELEASED =
  "This also continues the update that is on hold. The remaining tasks get its changes, unless this plan replaces them:";

const NOTES: Readonly<Partial<Record<ServiceAction["kind"], string>>> = {
  restart: "The tasks are replaced according to the service's update settings.",
  run: "The job runs again now. A schedule, if it has one, stays as it is.",
  promote: "The update continues, and replaces the remaining tasks with the canary's version.",
  pause: "The update replaces no more tasks until it is resumed. Tasks that are already updated stay.",
  resume: "The update continues with the remaining tasks. Those that have already failed are not retried.",
};

/** `planned` is undefined for an operation without a plan. */
export async function describeChange(
  client: OperationClient,
  action: ServiceAction,
  planned: TaskPlan | undefined,
): Promise<Draft> {
  const note = noteOf(action);
  // A job's plan has no tasks of its next run.
  const isChange = action.kind !== "run" && (planned?.differences.length ?? 0) > 0;
  const released = await releasedChanges(client, action, isChange);
  if (planned === undefined) return { note, changes: released };
  const found = describeTasks(planned);
  const warnings = released.length > 0 ? [[RELEASED, ...released].join("\n"), ...found.warnings] : found.warnings;
  const summary = (isChange ? "" : "No settings change. ") + found.summary;
  return { ...(action.kind !== "run" && { ...found, summary }), note, warnings, dependsOn: released };
}

function noteOf(action: ServiceAction): string {
  if (action.kind !== "image" || action.canary === "") return NOTES[action.kind] ?? "";
  const count = parseCanary(action.canary);
  return `Only ${count} ${plural(count, "task is", "tasks are")} replaced now. The rest of this plan waits until you promote the canary.`;
}

/**
 * Describes an update that is paused or waits for a promotion. A plan compares with the stored specification, so it
 * lacks this update's changes although the action may spread them to all tasks. Returns the changes of the held update
 * that the action lets continue. `isChange` is false if it changes no setting.
 */
async function releasedChanges(
  client: OperationClient,
  action: ServiceAction,
  isChange: boolean,
): Promise<readonly string[]> {
  const service = await currentService(client, action.service);
  const { previousSpec, spec, updateStatus } = service;
  const before = isRollback(updateStatus) ? previousSpec : workingSpecOf(service);
  if (before === undefined || !isUpdateHeld(updateStatus)) return [];
  if (!releases(action, { isChange, hasCanary: (updateStatus?.canary ?? 0) > 0 })) return [];
  const named = await networkNameResolver(client);
  return specDifferences(named(before), named(spec));
}

function releases(
  action: ServiceAction,
  { hasCanary, isChange }: Readonly<Record<"hasCanary" | "isChange", boolean>>,
): boolean {
  if (action.kind === "promote" || action.kind === "resume") return true;
  if (action.kind === "pause" || action.kind === "rollback") return false;
  // Submitting the same specification again resumes a paused update.
  if (!isChange) return !hasCanary;
  return action.kind !== "scale" && (action.kind !== "image" || action.canary === "");
}
