// Describes a change of a service, including what it does to an update that is on hold.

import { plural } from "../../../../../proto/base/text.ts";
import { asWarning } from "../../../../../proto/base/warning.ts";
import { parseCanary } from "../../../../../proto/fields/text-forms.ts";
import type { NormalizedService } from "../../../../../proto/model/objects.ts";
import { sameRouteTargets } from "../../../../../proto/model/routes/targets.ts";
import { specDifferences } from "../../../../../proto/model/service/spec-diff.ts";
import { STACK_LABEL } from "../../../../../proto/model/service/stack.ts";
import { isRollback, isUpdateHeld } from "../../../../../proto/model/service/update-plan.ts";
import { workingSpecOf } from "../../../../../proto/model/service/working-spec.ts";
import { shownDifferences } from "../../../../../proto/model/service/hidden-values.ts";
import type { OperationClient } from "../../../../client/operation.ts";
import { currentService } from "../../../../client/operations/service/change.ts";
import type { TaskPlan } from "../../../../client/operations/service/plan.ts";
import { networkNameResolver } from "../../../../client/queries/network-names.ts";
import type { ServiceAction } from "../../../api/actions.ts";
import type { Draft } from "../handler.ts";
import { describeTasks } from "../task-plan.ts";
import { type Change, type ResolvedAction, changeIn } from "./resolve.ts";
import { describeRoute, withRoute } from "./route.ts";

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
  action: ResolvedAction,
  planned: TaskPlan | undefined,
): Promise<Draft> {
  const note = noteOf(action);
  // A job's plan has no tasks of its next run.
  const isChange = action.kind !== "run" && (planned?.differences.length ?? 0) > 0;
  const service = await currentService(client, action.service);
  const change = changeIn(action);
  const released = releases(service, change, isChange) ? shownDifferences(await heldChanges(client, service)) : [];
  if (planned === undefined) return { note, changes: released };
  const found = describeTasks(planned);
  const route = change.kind === "route" && isChange ? describeRoute(service, change) : undefined;
  const stack = service.spec.labels[STACK_LABEL];
  const isUndone = stack !== undefined && isChange && action.kind !== "restart";
  const warnings = [
    ...(released.length > 0 ? [asWarning("plan-effect", [RELEASED, ...released].join("\n"))] : []),
    ...(route?.warnings ?? []),
    ...found.warnings,
    ...(isUndone
      ? [
          asWarning(
            "plan-effect",
            `The next deploy of stack ${stack} undoes this change, unless the stack file has it too.`,
          ),
        ]
      : []),
  ];
  const summary = (isChange ? "" : "No settings change. ") + found.summary;
  return {
    ...(action.kind !== "run" && { ...found, summary }),
    note,
    ...route,
    warnings,
    ...(planned.losses !== undefined && { loss: { name: service.spec.name, text: planned.losses } }),
    dependsOn: [released, planned.losses],
  };
}

function noteOf(action: ServiceAction): string {
  if (action.kind !== "image" || action.canary === "") return NOTES[action.kind] ?? "";
  const count = parseCanary(action.canary);
  return `Only ${count} ${plural(count, "task is", "tasks are")} replaced now. The rest of this plan waits until you promote the canary.`;
}

/**
 * Describes an update that is paused or waits for a promotion. A plan compares with the stored specification, so it
 * lacks this update's changes although the action may spread them to all tasks.
 */
async function heldChanges(client: OperationClient, service: NormalizedService): Promise<readonly string[]> {
  const { previousSpec, spec, updateStatus } = service;
  const before = isRollback(updateStatus) ? previousSpec : workingSpecOf(service);
  if (before === undefined || !isUpdateHeld(updateStatus)) return [];
  const named = await networkNameResolver(client);
  return specDifferences(named(before), named(spec));
}

/** Whether the action would let a held update continue. `isChange` is false if it changes no setting. */
function releases({ spec, updateStatus }: NormalizedService, action: Change, isChange: boolean): boolean {
  if (action.kind === "promote" || action.kind === "resume") return true;
  if (action.kind === "pause" || action.kind === "rollback") return false;
  // Submitting the same specification again resumes a paused update.
  if (!isChange) return (updateStatus?.canary ?? 0) === 0;
  if (action.kind === "route") return !sameRouteTargets(spec, withRoute(spec, action));
  return action.kind !== "scale" && action.kind !== "autoscale" && (action.kind !== "image" || action.canary === "");
}
