// Decides which slots a traffic canary adds, takes over and gives up.

import type { NormalizedService } from "../../../../proto/model/objects.ts";
import { canaryTaskCount, extraCanarySlots, isCanaryInPlace } from "../../../../proto/model/routes/canary-tasks.ts";
import { isCanaryTask, pendingCanary } from "../../../../proto/model/routes/canary.ts";
import { taskRoutesOf } from "../../../../proto/model/routes/routes.ts";
import { replicasOf } from "../../../../proto/model/service/mode.ts";
import { isRollback } from "../../../../proto/model/service/update-plan.ts";
import { specsOf, workingSpecOf } from "../../../../proto/model/service/working-spec.ts";
import { isServing } from "../../../../proto/model/task/state.ts";
import { sameButPlacement } from "../../../../proto/model/task/version.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { taskAtData } from "../../volumes/per-node.ts";
import type { Slot } from "../slots.ts";

/** Slots whose number is reconciled on its own. */
export interface SlotGroup {
  readonly held: readonly Slot[];
  readonly wanted: number;
  /** New slots run the canary's version. */
  readonly isCanary: boolean;
}

/** While a canary runs beside the replicas, each version has its own count, so neither can replace the other. */
export function slotGroups(service: NormalizedService, held: readonly Slot[]): readonly SlotGroup[] {
  const replicas = replicasOf(service.spec) ?? 0;
  const extra = extraCanarySlots(service);
  if (pendingCanary(service.updateStatus) === undefined || isCanaryInPlace(service))
    return [{ held, wanted: Math.min(Math.max(replicas, held.length), replicas + extra), isCanary: false }];
  const groups = Map.groupBy(held, (slot) => {
    if (!isCanaryTask(service, slot.current)) return "baseline";
    return isAbandoned(service, slot) ? "abandoned" : "canary";
  });
  return [
    { held: groups.get("abandoned") ?? [], wanted: 0, isCanary: false },
    { held: groups.get("baseline") ?? [], wanted: replicas, isCanary: false },
    { held: groups.get("canary") ?? [], wanted: extra, isCanary: true },
  ];
}

/** Whether the slot may run a canary that was rolled back or superseded. Such a slot is the first to be removed. */
export function isAbandoned(service: NormalizedService, { current }: Slot): boolean {
  if (!isRouted(service)) return false;
  return [service.spec, workingSpecOf(service)].every(
    (spec) => spec === undefined || !sameButPlacement(current.spec, spec.task),
  );
}

/** The stopped tasks of a rolled-back canary keep their slots' history until the next update replaces that status. */
export function mayHaveStaleCanaries(service: NormalizedService): boolean {
  const { updateStatus: status } = service;
  return isRouted(service) && !(isRollback(status) && status?.trafficCanary !== undefined);
}

function isRouted(service: NormalizedService): boolean {
  return specsOf(service).some((spec) => taskRoutesOf(spec).length > 0);
}

/** How many slots the update may bring to the new version by replacing their tasks. */
export function replaceableSlots(service: NormalizedService): number {
  const { updateStatus: status } = service;
  const canary = pendingCanary(status);
  if (canary !== undefined) return isCanaryInPlace(service) ? canaryTaskCount(service, canary) : 0;
  return status === undefined || status.canary === 0 ? Infinity : status.canary;
}

/**
 * The slots to remove once a promoted canary has updated all others: those that are not serving, then the highest, so
 * that the replicas keep their numbers. A serving replica stays on the data.
 */
export function spareSlots(tx: ReadTx, service: NormalizedService, slots: readonly Slot[]): readonly Slot[] {
  if (extraCanarySlots(service) === 0) return [];
  const isUp = ({ current, outgoing }: Slot): number => Number(isServing(outgoing ?? current));
  const tasks = slots.map(({ current, outgoing }) => outgoing ?? current);
  const atData = taskAtData(tx, service, tasks)?.slot;
  const rank = ({ slot }: Slot): number => (slot === atData ? 0 : slot);
  return slots.toSorted((a, b) => isUp(b) - isUp(a) || rank(a) - rank(b)).slice(replicasOf(service.spec));
}
