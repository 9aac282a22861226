// Checks that an automatic rollback returns to the last release that really ran and keeps the replica count. If a
// resource that it needs is missing, the update must pause and report that.

import { UpdateStatus_State } from "../../../proto/gen/objects.ts";
import { UpdateConfig_FailureAction } from "../../../proto/gen/specs.ts";
import { replicasOf } from "../../../proto/model/service/mode.ts";
import { type Change, created, isHealthy, missingOf, reactionOf, titleOf, wanted } from "./change.ts";
import { isGood, releaseOf } from "./specs.ts";
import type { TrackRecord } from "./track-record.ts";

export function checkReferences(change: Change): void {
  const { after, fail, view } = change;
  const [missing] = missingOf(view, after.service.spec.task);
  if (missing !== undefined) fail("references", `the service needs ${missing}, which is gone`);
  for (const task of created(change))
    for (const gone of missingOf(view, task.spec))
      fail("references", `new ${titleOf(task)} needs ${gone}, which is gone`);
}

export function checkRollback(change: Change, { proven, acceptable }: TrackRecord, wasScaled: boolean): void {
  if (reactionOf(change) !== "rollback") return;
  const { before, after, count, fail } = change;
  const { spec } = after.service;
  const target = releaseOf(spec.task);
  count("automatic rollbacks");
  if (wasScaled) count("automatic rollbacks after scaling");
  // The autoscaler's write can be committed together with the rollback.
  const { scaling } = after.service;
  const expected =
    scaling === undefined || scaling.atMs === before.service.scaling?.atMs
      ? replicasOf(before.service.spec)
      : scaling.to;
  if (replicasOf(spec) !== expected) fail("rollback replicas", `${expected} replicas became ${replicasOf(spec)}`);
  for (const task of wanted(before))
    if (releaseOf(task.spec) === target && isHealthy(change, task))
      count("healthy tasks of the release that a rollback returned to");
  if (proven === undefined) return;
  if (!isGood(before.service.previousSpec?.task ?? proven)) count("automatic rollbacks past another broken release");
  if (!acceptable.has(target))
    fail("rollback target", `it went back to ${target}, but the last release that ran is ${releaseOf(proven)}`);
}

/** An update that is configured to roll back may pause only for a valid reason. */
export function checkPause(change: Change, { proven, acceptable }: TrackRecord): void {
  const { after, fail, view } = change;
  const { spec, updateStatus: status } = after.service;
  if (reactionOf(change) !== "pause" || status?.state !== UpdateStatus_State.PAUSED) return;
  if (spec.update.failureAction !== UpdateConfig_FailureAction.ROLLBACK) return;
  if (proven === undefined || acceptable.has(releaseOf(spec.task))) return;
  const nouns = [...acceptable.values()].flatMap((task) => missingOf(view, task)).map((gone) => gone.split(" ")[0]);
  if (!nouns.some((noun = "") => status.message.includes(noun)))
    fail("pause for rollback", `it did not go back to ${releaseOf(proven)}, and says: ${status.message}`);
}
