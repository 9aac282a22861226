// Describes an update that is paused or waits for a promotion. A plan compares with the stored specification, so it
// lacks this update's changes although the action may spread them to all tasks.

import type { OperationClient } from "../../../client/operation.ts";
import { currentService } from "../../../client/operations/service/change.ts";
import { specDifferences } from "../../../../proto/model/service/spec-diff.ts";
import { isRollback, isUpdateHeld } from "../../../../proto/model/service/update-plan.ts";
import { workingSpecOf } from "../../../../proto/model/service/working-spec.ts";
import { networkNameResolver } from "../../../client/queries/network-names.ts";
import type { Action } from "../../api/actions.ts";

/** Returns the changes of the held update that the action lets continue. `isChange` is false if it changes no setting. */
export async function releasedChanges(
  client: OperationClient,
  action: Action,
  isChange: boolean,
): Promise<readonly string[]> {
  if (!("service" in action)) return [];
  const service = await currentService(client, action.service);
  const { previousSpec, spec, updateStatus } = service;
  const before = isRollback(updateStatus) ? previousSpec : workingSpecOf(service);
  if (before === undefined || !isUpdateHeld(updateStatus)) return [];
  if (!releases(action, { isChange, hasCanary: (updateStatus?.canary ?? 0) > 0 })) return [];
  const named = await networkNameResolver(client);
  return specDifferences(named(before), named(spec));
}

function releases(
  action: Action,
  { hasCanary, isChange }: Readonly<Record<"hasCanary" | "isChange", boolean>>,
): boolean {
  if (action.kind === "promote" || action.kind === "resume") return true;
  if (action.kind === "pause" || action.kind === "rollback") return false;
  // Submitting the same specification again resumes a paused update.
  if (!isChange) return !hasCanary;
  return action.kind !== "scale" && (action.kind !== "image" || action.canary === "");
}
