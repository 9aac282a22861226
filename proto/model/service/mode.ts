// Service modes and their properties.

import { never } from "../../base/assert.ts";
import { type CronSchedule, type RestartPolicy, RestartPolicy_Condition } from "../../gen/specs.ts";
import { preconditionError } from "../../base/errors.ts";
import type { NormalizedServiceSpec } from "../objects.ts";

type Spec = Pick<NormalizedServiceSpec, "mode">;

/** The values of `--mode`. */
export const SERVICE_MODES = ["replicated", "global", "replicated-job", "global-job"] as const;
export type ServiceMode = (typeof SERVICE_MODES)[number];

export function modeOf({ mode }: Spec): ServiceMode {
  switch (mode.$case) {
    case "replicated":
    case "global":
      return mode.$case;
    case "replicatedJob":
      return "replicated-job";
    case "globalJob":
      return "global-job";
    default:
      return never(mode);
  }
}

/** Desired replicas. Undefined unless the mode is replicated. */
export function replicasOf({ mode }: Spec): number | undefined {
  return mode.$case === "replicated" ? mode.value.replicas : undefined;
}

/** The number of tasks that must succeed per run. Undefined unless it is a replicated job. */
export function completionsOf({ mode }: Spec): number | undefined {
  return mode.$case === "replicatedJob" ? mode.value.totalCompletions : undefined;
}

/** The number of tasks that may run at once. Undefined unless it is a replicated job. */
export function maxConcurrentOf({ mode }: Spec): number | undefined {
  return mode.$case === "replicatedJob" ? mode.value.maxConcurrent || mode.value.totalCompletions : undefined;
}

/** Whether each task belongs to a node (slot 0) instead of a numbered slot. */
export function isGlobal({ mode }: Spec): boolean {
  return mode.$case === "global" || mode.$case === "globalJob";
}

/** Whether tasks run to completion. */
export function isJob({ mode }: Spec): boolean {
  return mode.$case === "replicatedJob" || mode.$case === "globalJob";
}

/** Undefined for a job that runs once. */
export function scheduleOf({ mode }: Spec): CronSchedule | undefined {
  return mode.$case === "replicatedJob" || mode.$case === "globalJob" ? mode.value.schedule : undefined;
}

/**
 * The effective restart policy. As in Docker, `any` means on-failure for a job, so that completed work is not repeated.
 */
export function restartPolicyOf(spec: Pick<NormalizedServiceSpec, "mode" | "task">): RestartPolicy {
  const { restart } = spec.task;
  if (!isJob(spec) || restart.condition !== RestartPolicy_Condition.ANY) return restart;
  return { ...restart, condition: RestartPolicy_Condition.ON_FAILURE };
}

/**
 * Sets the number of replicas, or of a job's completions. Throws FailedPrecondition with `errorMessage` for global modes.
 */
export function withReplicas(
  mode: NormalizedServiceSpec["mode"],
  replicas: number,
  errorMessage = "replicas can only be used with replicated or replicated-job mode",
): NormalizedServiceSpec["mode"] {
  if (mode.$case === "replicated") return { $case: "replicated", value: { replicas } };
  if (mode.$case === "replicatedJob")
    return { $case: "replicatedJob", value: { ...mode.value, totalCompletions: replicas } };
  throw preconditionError(errorMessage);
}
