// The rules of an autoscaling policy that the API, the passes and the CLI share. The number of replicas in an autoscaled
// service's spec belongs to the autoscaler, so every other change to the spec keeps it.

import { plural } from "../../base/text.ts";
import { humanDuration } from "../../base/units.ts";
import type { ScalingDecision } from "../../gen/objects.ts";
import type { AutoscalePolicy } from "../../gen/route-specs.ts";
import type { NormalizedServiceSpec, NormalizedTask } from "../objects.ts";
import { TaskState, wantsToRun } from "../task/state.ts";
import { replicasOf } from "./mode.ts";

type Spec = Pick<NormalizedServiceSpec, "mode" | "autoscale">;

export const FIXED_COUNT_HINT =
  'change its range with "service update --autoscale", or use "--autoscale none --replicas N"';

const DOWN_DELAY_MS = 300_000;
const IDLE_MS = 300_000;

export function downDelayMs(policy: AutoscalePolicy): number {
  return policy.downDelayMs ?? DOWN_DELAY_MS;
}

export function idleMs(policy: AutoscalePolicy): number {
  return policy.idleMs ?? IDLE_MS;
}

/** The fewest replicas of a service that is not idle. */
export function leastRunning({ min }: AutoscalePolicy): number {
  return Math.max(1, min);
}

/** The most replicas that the service can get without another request. Undefined unless the mode is replicated. */
export function peakReplicas(spec: Spec): number | undefined {
  const replicas = replicasOf(spec);
  return replicas === undefined ? undefined : Math.max(replicas, spec.autoscale?.max ?? 0);
}

export function withReplicaCount<T extends Spec>(spec: T, replicas: number): T {
  return replicasOf(spec) === replicas ? spec : { ...spec, mode: { $case: "replicated", value: { replicas } } };
}

/**
 * Gives an autoscaled spec the number of replicas of `current`, within its own range. A new service starts at least one
 * task, so that a bad image is noticed at once.
 */
export function withScaledCount<T extends Spec>(spec: T, current: Spec | undefined): T {
  const { autoscale: policy } = spec;
  const requested = replicasOf(spec);
  if (policy === undefined || requested === undefined) return spec;
  const count = (current && replicasOf(current)) ?? Math.max(1, requested);
  return withReplicaCount(spec, Math.min(policy.max, Math.max(policy.min, count)));
}

/**
 * The replicas that a command waits for. Those above the minimum that fit on no node do not count, because the
 * autoscaler requested them and not the user.
 */
export function awaitedReplicas(spec: Spec, tasks: readonly NormalizedTask[]): number | undefined {
  const replicas = replicasOf(spec);
  if (spec.autoscale === undefined || replicas === undefined) return replicas;
  const unplaced = tasks.filter(
    ({ desiredState, replaces, status }) =>
      wantsToRun(desiredState) && status.state < TaskState.ASSIGNED && replaces === "",
  );
  return Math.max(Math.min(replicas, leastRunning(spec.autoscale)), replicas - unplaced.length);
}

/** "from 2 to 5 replicas 3 minutes ago: 480 requests/s at a target of 100 per task" */
export function scalingText({ atMs, from, reason, to }: ScalingDecision, nowMs: number): string {
  const age = humanDuration(Math.max(0, nowMs - atMs)).toLowerCase();
  return `from ${from} to ${to} ${plural(to, "replica")} ${age} ago: ${reason}`;
}
