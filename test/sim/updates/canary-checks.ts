// Checks that an unpromoted canary has no more slots than requested, and that a new slot gets the earlier release.
// Canaries are identified from the commands that were sent, not from the managers' status.

import { UpdateStatus_State } from "../../../proto/gen/objects.ts";
import type { NormalizedTask } from "../../../proto/model/objects.ts";
import { type Change, created, missingOf, slotOf, titleOf, wanted } from "./change.ts";
import { releaseOf } from "./specs.ts";
import type { TrackRecord } from "./track-record.ts";

/** By image, the size of each canary that nobody has tried to promote. */
export type Canaries = Map<string, number>;

export function checkCanary(change: Change, { proven, acceptable }: TrackRecord, canaries: Canaries): void {
  const { before, after, count, fail, view } = change;
  const { image } = after.service.spec.task.container;
  const { image: earlier } = before.service.spec.task.container;
  const isCanary = (task: NormalizedTask): boolean => task.spec.container.image === image;
  // Another update or a rollback ends a canary, and so does an update that had no slot to hold back.
  if (earlier !== image) canaries.delete(earlier);
  if (after.service.updateStatus?.state === UpdateStatus_State.COMPLETED) canaries.delete(image);
  const size = canaries.get(image);
  if (size === undefined || proven === undefined) return;
  const slotsBefore = new Set(wanted(before).map(slotOf));
  const canariesBefore = new Set(wanted(before).filter(isCanary).map(slotOf));
  const canariesAfter = new Set(wanted(after).filter(isCanary).map(slotOf));
  const canGoBack = [...acceptable.values()].every((spec) => missingOf(view, spec).length === 0);
  for (const task of created(change)) {
    const isNewSlot = !slotsBefore.has(slotOf(task));
    if (canariesBefore.size >= size && !canariesBefore.has(slotOf(task)))
      count(isNewSlot ? "slots added behind a canary" : "tasks added behind a canary");
    if (isCanary(task) && !canariesBefore.has(slotOf(task)) && canariesAfter.size > size)
      fail("canary size", `with ${titleOf(task)} a canary of ${size} has ${canariesAfter.size} slots`);
    if (!isCanary(task) && isNewSlot && canGoBack && !acceptable.has(releaseOf(task.spec)))
      fail("behind the canary", `${titleOf(task)} is added, but the last release that ran is ${releaseOf(proven)}`);
  }
}
