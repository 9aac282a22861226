// What `deploy` says of a service, as parts of a spec: mode, resources, restarts, updates, placement. Keys of Compose outside `deploy`
// that mean the same (`scale`, `cpus`, `mem_limit`, `restart`) count where `deploy` is silent.

import { parseCpus } from "../../../proto/base/units.ts";
import {
  Placement,
  Resources,
  RestartPolicy,
  RestartPolicy_Condition as Condition,
  type ServiceSpec,
  UpdateConfig,
  UpdateConfig_FailureAction as Action,
  UpdateConfig_Order as Order,
} from "../../../proto/gen/specs.ts";
import { architectureOf } from "../../../proto/model/architecture.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import { type Placed, placeOf, refusal, within } from "../place.ts";
import { durationMs } from "../text/duration.ts";
import type { Service, Update } from "../types.ts";
import { choice, make, unless } from "./scope.ts";

const MODES = {
  replicated: { isGlobal: false, isJob: false },
  global: { isGlobal: true, isJob: false },
  "replicated-job": { isGlobal: false, isJob: true },
  "global-job": { isGlobal: true, isJob: true },
};
const CONDITIONS = { any: Condition.ANY, "on-failure": Condition.ON_FAILURE, none: Condition.NONE };
const RESTARTS = {
  no: Condition.NONE,
  always: Condition.ANY,
  "unless-stopped": Condition.ANY,
  "on-failure": Condition.ON_FAILURE,
};
const ACTIONS = { pause: Action.PAUSE, continue: Action.CONTINUE, rollback: Action.ROLLBACK };
const ORDERS = { "stop-first": Order.STOP_FIRST, "start-first": Order.START_FIRST };

/** `isAwaited`: others wait for its end, which makes it a job. */
export function modeOf({ deploy = {}, scale }: Service, isAwaited: boolean): NonNullable<ServiceSpec["mode"]> {
  const mode = choice(deploy, "mode", MODES) ?? MODES.replicated;
  const isJob = mode.isJob || isAwaited;
  if (mode.isGlobal) {
    if ((deploy.replicas ?? scale) !== undefined)
      throw refusal(placeOf(deploy, "replicas"), "replicas can only be used with replicated or replicated-job mode");
    return isJob ? { $case: "globalJob", value: { schedule: undefined } } : { $case: "global", value: {} };
  }
  const replicas = deploy.replicas ?? scale ?? 1;
  if (!isJob) return { $case: "replicated", value: { replicas } };
  return {
    $case: "replicatedJob",
    value: { maxConcurrent: replicas, totalCompletions: replicas, schedule: undefined },
  };
}

export function resourcesOf(service: Service): { readonly limits: Resources; readonly reservations: Resources } {
  const { limits = {}, reservations = {} } = service.deploy?.resources ?? {};
  const swap = Number(service.memswap_limit ?? 0);
  return {
    limits: make(Resources, {
      nanoCpus: cpusOf(limits) ?? cpusOf(service),
      memoryBytes: Math.max(0, Number(limits.memory ?? service.mem_limit ?? 0)),
      pids: Math.max(0, limits.pids ?? service.pids_limit ?? 0),
      memorySwapBytes: swap === 0 ? undefined : swap,
      memorySwappiness: service.mem_swappiness,
    }),
    reservations: make(Resources, {
      nanoCpus: cpusOf(reservations),
      memoryBytes: Number(reservations.memory ?? service.mem_reservation ?? 0),
      generic: reservations.generic_resources?.map(({ discrete_resource_spec: each }) => ({
        kind: each?.kind,
        count: each?.value,
      })),
    }),
  };
}

function cpusOf(mapping: Placed & { readonly cpus?: string | undefined }): number | undefined {
  const { cpus = "" } = mapping;
  return cpus === "" ? undefined : within(placeOf(mapping, "cpus"), "cpus", () => parseCpus(cpus));
}

/** A job that others wait for is tried once, unless the file says otherwise. */
export function restartOf(service: Service, isAwaited: boolean): RestartPolicy {
  const policy = service.deploy?.restart_policy;
  if (policy !== undefined)
    return make(RestartPolicy, {
      condition: choice({ ...policy, condition: policy.condition?.replace("_", "-") }, "condition", CONDITIONS),
      delayMs: unless([DEFAULTS.restartDelayMs], durationMs(policy.delay)),
      maxAttempts: policy.max_attempts,
      windowMs: durationMs(policy.window),
    });
  const [, restart = service.restart, attempts = "0"] = /^(on-failure):(\d{1,9})$/.exec(service.restart ?? "") ?? [];
  const condition =
    choice({ ...service, restart }, "restart", RESTARTS) ?? (isAwaited ? Condition.NONE : Condition.ANY);
  return make(RestartPolicy, { condition, maxAttempts: Number(attempts) });
}

/** No key sets the progress deadline: it grows where the file's times to stop and to start would take most of it. */
export function updateOf({ healthcheck, stop_grace_period: grace }: Service, update: Update = {}): UpdateConfig {
  const slowMs = (durationMs(grace) ?? 0) + (durationMs(healthcheck?.start_period) ?? 0);
  return make(UpdateConfig, {
    progressDeadlineMs: slowMs > DEFAULTS.progressDeadlineMs / 2 ? DEFAULTS.progressDeadlineMs + slowMs : undefined,
    parallelism: unless([DEFAULTS.updateParallelism], update.parallelism),
    delayMs: durationMs(update.delay),
    monitorMs: unless([0, DEFAULTS.updateMonitorMs], durationMs(update.monitor)),
    failureAction: choice(update, "failure_action", ACTIONS),
    maxFailureRatio: update.max_failure_ratio,
    order: choice(update, "order", ORDERS),
  });
}

export function placementOf({ deploy, platform = "" }: Service, isGlobal: boolean): Placement {
  const { constraints, preferences, max_replicas_per_node: most } = deploy?.placement ?? {};
  const [os, architecture = ""] = (
    platform.includes("/") || platform === "linux" ? platform : `linux/${platform}`
  ).split("/");
  return make(Placement, {
    constraints,
    preferences: preferences?.map(({ spread }) => ({ spread })),
    // A global service has one task a node, which is within every such bound.
    maxReplicasPerNode: isGlobal ? 0 : most,
    platforms: architecture === "" ? [] : [{ os, architecture: architectureOf(architecture) }],
  });
}
