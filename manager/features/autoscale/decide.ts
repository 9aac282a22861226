// Decides how many replicas an autoscaled service should have, and says why. It adds replicas as soon as the load is
// clearly above the target, and removes them only after completely measured, low load.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { printDuration } from "../../../proto/base/units.ts";
import type { AutoscalePolicy } from "../../../proto/gen/route-specs.ts";
import type { NormalizedService } from "../../../proto/model/objects.ts";
import { restoreHoldOf } from "../../../proto/model/restore.ts";
import { downDelayMs, idleMs, leastRunning } from "../../../proto/model/service/autoscale.ts";
import { isUpdateHeld, isUpdateInProgress } from "../../../proto/model/service/update-plan.ts";
import { workingSpecOf } from "../../../proto/model/service/working-spec.ts";
import { isServing, wantsToRun } from "../../../proto/model/task/state.ts";
import { unshareableVolumes } from "../../../proto/model/volume/sharing.ts";
import { lossText, privateCopiesOf } from "../../mechanisms/volumes/private-copies.ts";
import { activeDeploymentSteps } from "../../persistence/store/lookups.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { taskAtData } from "../../mechanisms/volumes/per-node.ts";
import { type LoadHistory, highest, tasksFor } from "./load-history.ts";
import { type Load, loadText } from "./load.ts";
import type { Traffic } from "./traffic.ts";

/** Load this far above the target adds replicas at once. Below that, the average decides. */
const SURGE = 1.2;
/** A surge is first measured only in part, so for this long after it any load above the target adds replicas. */
const FOLLOW_UP_MS = 4_000;
/**
 * The share of a reading that must be certain for a follow-up. Below it, too few requests were counted to rule out
 * chance.
 */
const FOLLOW_UP_CERTAINTY = 0.65;
/** The time between two steps down, unless the scale-down delay is shorter. */
const STEP_DOWN_MS = 60_000;

/** `reason` explains a change, or why there is none. */
export interface Decision {
  readonly replicas: number;
  readonly reason: string;
}

export interface Situation {
  readonly view: ReadTx;
  readonly service: NormalizedService;
  readonly policy: AutoscalePolicy;
  readonly replicas: number;
  readonly history: LoadHistory | undefined;
  readonly traffic: Traffic;
  readonly now: UnixMs;
}

export function decide(situation: Situation): Decision {
  const { history, now, replicas, service, traffic, view } = situation;
  if (replicas === 0)
    return traffic.isHeld(service.id, now)
      ? { replicas: 1, reason: "a request is waiting" }
      : { replicas, reason: "it is stopped until the next request" };
  if (restoreHoldOf(view) !== undefined)
    return { replicas, reason: "not scaling until the restored backup is applied" };
  const load = history?.latest(now);
  if (history === undefined || load === undefined) return { replicas, reason: "its load has not been measured yet" };
  return up(situation, history, load) ?? down(situation, history, load);
}

function up({ now, policy, replicas, service }: Situation, history: LoadHistory, load: Load): Decision | undefined {
  const { scaling } = service;
  const isFollowUp = scaling !== undefined && scaling.to > scaling.from && Math.abs(now - scaling.atMs) <= FOLLOW_UP_MS;
  const surges = load.readings.filter(({ certain, target }) => certain / target > replicas * SURGE);
  const rising = isFollowUp ? load.readings.filter(({ certain, total }) => certain >= total * FOLLOW_UP_CERTAINTY) : [];
  const level = highest([...surges, ...rising, ...history.averages(now)]);
  if (level === undefined || tasksFor(level) <= replicas) return undefined;
  const needed = Math.ceil(tasksFor(level));
  if (replicas >= policy.max)
    return { replicas, reason: `the load needs ${needed} replicas, but max is ${policy.max}` };
  // While an update is held, added tasks have the earlier version, so that version must allow several replicas too.
  const earlier = isUpdateHeld(service.updateStatus) ? workingSpecOf(service) : undefined;
  if (earlier !== undefined && unshareableVolumes(earlier).length > 0)
    return { replicas, reason: "not scaling up while tasks of the earlier version cannot share their volume" };
  return { replicas: Math.min(policy.max, needed), reason: loadText(level) };
}

function down(situation: Situation, history: LoadHistory, load: Load): Decision {
  const { policy, replicas } = situation;
  if (replicas < policy.max && load.readings.some((reading) => tasksFor(reading) > replicas))
    return { replicas, reason: "it scales up if the load stays above the target" };
  if (replicas <= policy.min) return { replicas, reason: "it is at its minimum" };
  if (load.missing !== undefined) return { replicas, reason: `not scaling down, because ${load.missing}` };
  const stop = policy.min === 0 ? stopIfIdle(situation, history) : undefined;
  const step = stop !== undefined && (stop.replicas === 0 || replicas === 1) ? stop : stepDown(situation, history);
  if (step.replicas === replicas) return step;
  const change = changeInProgress(situation);
  if (change !== undefined) return { replicas, reason: `not scaling down during ${change}` };
  const [copy] = privateCopiesOf(situation.view, situation.view.tasks.byService(situation.service.id));
  if (copy !== undefined)
    return { replicas, reason: `not scaling down until its nodes are upgraded, because ${lossText(copy)}` };
  if (step.replicas > 0 && isStoppedAtData(situation))
    return { replicas, reason: "not scaling down while the replica with the data is not running" };
  return step;
}

/**
 * Whether the replica that has the service's data is not serving. Scaling down keeps that replica, so it would remove
 * serving ones instead, perhaps the last.
 */
function isStoppedAtData({ service, view }: Situation): boolean {
  const tasks = view.tasks.byService(service.id).filter(({ desiredState }) => wantsToRun(desiredState));
  const kept = taskAtData(view, service, [...tasks.filter(isServing), ...tasks]);
  return kept !== undefined && !isServing(kept);
}

/** Only time with a running task counts as idle, so a service that cannot start stays visibly broken. */
function stopIfIdle({ now, policy, replicas, service, traffic }: Situation, history: LoadHistory): Decision {
  const busiest = highest(history.averages(now).filter(({ metric }) => metric !== "requests"));
  if (busiest !== undefined && tasksFor(busiest) > 1) return { replicas, reason: "its tasks are busy" };
  const sinceMs = Math.max(history.completeSinceMs, history.servingSinceMs, traffic.activeAtMs(service.id) ?? 0);
  const idle = printDuration(idleMs(policy));
  // A request that still counts as held would start the service again at once.
  const isIdle = now - sinceMs >= idleMs(policy) && !traffic.isHeld(service.id, now);
  if (isIdle) return { replicas: 0, reason: `no requests for ${idle}` };
  return {
    replicas,
    reason: `it stops after ${idle} without requests, at the earliest in ${left(sinceMs + idleMs(policy) - now)}`,
  };
}

/** Removes at most half of the replicas. */
function stepDown({ now, policy, replicas, service }: Situation, history: LoadHistory): Decision {
  const { peak } = history;
  const delayMs = downDelayMs(policy);
  const to = Math.max(leastRunning(policy), peak?.replicas ?? replicas, Math.ceil(replicas / 2));
  if (peak?.level === undefined || to >= replicas)
    return { replicas, reason: `fewer replicas would not have carried the load of the last ${printDuration(delayMs)}` };
  const { scaling } = service;
  const pauseMs = scaling !== undefined && scaling.to < scaling.from ? Math.min(STEP_DOWN_MS, delayMs) : delayMs;
  const dueAtMs = Math.max(history.completeSinceMs + delayMs, (scaling?.atMs ?? 0) + pauseMs);
  if (now < dueAtMs) return { replicas, reason: `it scales down in ${left(dueAtMs - now)} if the load stays low` };
  return { replicas: to, reason: `a peak of ${loadText(peak.level)} in the last ${printDuration(delayMs)}` };
}

/** Removing tasks would hide an update's failures, or remove its canary. */
function changeInProgress({ service, view }: Situation): string | undefined {
  const { id, updateStatus } = service;
  if (isUpdateHeld(updateStatus)) return "a canary or a paused update";
  if (isUpdateInProgress(updateStatus)) return "an update";
  return activeDeploymentSteps(view).some(({ objectId }) => objectId === id) ? "a stack deploy" : undefined;
}

function left(ms: number): string {
  return printDuration(Math.max(1, Math.ceil(ms / 1_000)) * 1_000);
}
