// Chooses the slots that a scale-down removes.

import type { UnixMs } from "../../../proto/base/clock.ts";
import type { NormalizedService, NormalizedTask } from "../../../proto/model/objects.ts";
import { isCanaryInPlace } from "../../../proto/model/routes/canary-tasks.ts";
import { pendingCanary } from "../../../proto/model/routes/canary.ts";
import { taskRoutesOf } from "../../../proto/model/routes/routes.ts";
import { nodePropertyValue, parseSpread } from "../../../proto/model/service/constraint.ts";
import { isOnProbation } from "../../../proto/model/service/update-waits.ts";
import { TaskState } from "../../../proto/model/task/state.ts";
import {
  dataMountsOf,
  exclusiveMounts,
  hasExclusiveData,
  isOnFileServer,
  isPerSlot,
} from "../../../proto/model/volume/storage.ts";
import { staticNetworks } from "../placement/standby.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { taskAtData } from "../volumes/per-node.ts";
import { isHomeNodeOf } from "../volumes/requirements.ts";
import { isAbandoned } from "./canary/slots.ts";
import type { OpenRequests } from "./open-requests.ts";
import type { Slot } from "./slots.ts";

interface Candidates {
  readonly service: NormalizedService;
  readonly held: readonly Slot[];
  readonly requests: OpenRequests | undefined;
  readonly now: UnixMs;
}

/** Whether the service's slots have their own data or address, so that one cannot stand in for another. */
export function hasTiedSlots({ spec }: NormalizedService): boolean {
  return hasExclusiveData(spec) || staticNetworks({ slot: 1, spec: spec.task }).length > 0;
}

/**
 * Whether a scale-down removes the tasks with the fewest open requests first. It does not if that would let traffic
 * decide which node's data stays in use.
 */
export function removesIdleFirst(service: NormalizedService, held: readonly Slot[]): boolean {
  if (taskRoutesOf(service.spec).length === 0 || hasTiedSlots(service)) return false;
  const nodeIds = new Set(held.map((slot) => taskOf(slot).nodeId).filter((id) => id !== ""));
  return nodeIds.size <= 1 || dataMountsOf(service.spec.task.container.mounts).every(isOnFileServer);
}

/**
 * Returns the slots to remove. Data takes precedence over `byValue`. Slots with per-slot volumes are removed from the
 * highest down, so a replica count always has the same volumes, and the last replica is the one on its volumes' home,
 * or else on their data. A traffic canary that was given up goes before any other slot without data of its own.
 */
export function surplus(tx: ReadTx, candidates: Candidates, count: number): readonly Slot[] {
  const { service, held } = candidates;
  const ranked = byValue(tx, candidates);
  const hasSlotData = exclusiveMounts(service.spec).some(isPerSlot);
  if (hasSlotData || (pendingCanary(service.updateStatus) !== undefined && isCanaryInPlace(service)))
    ranked.sort((a, b) => a.slot - b.slot);
  else {
    const atData = taskAtData(tx, service, ranked.map(taskOf))?.slot;
    ranked.sort((a, b) => Number(b.slot === atData) - Number(a.slot === atData));
    const isAtHome = (slot: Slot): number => Number(isHomeNodeOf(tx, service, taskOf(slot)));
    if (hasExclusiveData(service.spec)) ranked.sort((a, b) => isAtHome(b) - isAtHome(a));
  }
  const abandoned = new Set(hasSlotData ? [] : held.filter((slot) => isAbandoned(service, slot)));
  ranked.sort((a, b) => Number(abandoned.has(a)) - Number(abandoned.has(b)));
  return ranked.slice(ranked.length - count);
}

/**
 * Sorts the slots to keep first. From the end, these are the slots without a running task, those of a version on
 * probation, those that add least to the spread, those with the fewest open requests, and the highest numbers.
 */
function byValue(tx: ReadTx, { service, held, requests, now }: Candidates): Slot[] {
  const unproven = isOnProbation(tx, service, now) ? service.specVersion : undefined;
  const rankOf = ({ specVersion, status }: NormalizedTask): number =>
    status.state !== TaskState.RUNNING ? 0 : specVersion === unproven ? 1 : 2;
  const isByTraffic = removesIdleFirst(service, held);
  const open = isByTraffic ? requests?.countsOf(held.map((slot) => taskOf(slot).id)) : undefined;
  const ranked = held
    .map((slot) => ({ slot, rank: rankOf(taskOf(slot)), open: open?.get(taskOf(slot).id) ?? 0, crowd: 0 }))
    .sort((a, b) => b.rank - a.rank || b.open - a.open || a.slot.slot - b.slot.slot);
  // The sort is stable, so each level breaks its ties by the level below.
  for (const groupOf of spreadLevels(tx, isByTraffic ? service.spec.task.placement.preferences : [])) {
    const crowds = new Map<string, number>();
    for (const each of ranked) {
      const group = groupOf(taskOf(each.slot).nodeId);
      each.crowd = crowds.get(group) ?? 0;
      crowds.set(group, each.crowd + 1);
    }
    ranked.sort((a, b) => b.rank - a.rank || a.crowd - b.crowd);
  }
  return ranked.map(({ slot }) => slot);
}

/** Each names a node's group at one level, from the node itself up to the first placement preference. */
function spreadLevels(
  tx: ReadTx,
  preferences: readonly { readonly spread: string }[],
): readonly ((nodeId: string) => string)[] {
  const properties = preferences.flatMap(({ spread }) => parseSpread(spread) ?? []);
  const levels = properties.map((_, depth) => (nodeId: string): string => {
    const node = tx.nodes.get(nodeId);
    return JSON.stringify(properties.slice(0, depth + 1).map((each) => node && nodePropertyValue(node, each)));
  });
  return [(nodeId) => nodeId, ...levels.reverse()];
}

function taskOf({ current, outgoing }: Slot): NormalizedTask {
  return outgoing ?? current;
}
