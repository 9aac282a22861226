// Converts a service's `deploy` to its mode, resources, restart policy, update configs and placement. The equivalent
// Compose keys (`scale`, `cpus`, `mem_limit`, `restart`) apply where `deploy` does not set a value.

import { parseCpus } from "../../../../proto/base/units.ts";
import { PLACEMENT } from "../../../../proto/fields/placement.ts";
import { LIMITS, RESERVATIONS } from "../../../../proto/fields/resources.ts";
import { RESTART } from "../../../../proto/fields/restart.ts";
import { ROLLBACK } from "../../../../proto/fields/rollback.ts";
import { UPDATE } from "../../../../proto/fields/update.ts";
import { typeOf } from "../../../../proto/fields/values.ts";
import {
  type Placement,
  type Resources,
  type RestartPolicy,
  RestartPolicy_Condition as Condition,
  type ServiceSpec,
  type UpdateConfig,
} from "../../../../proto/gen/specs.ts";
import { normalizeArchitecture } from "../../../../proto/model/image/architecture.ts";
import { DEFAULTS } from "../../../../proto/model/defaults.ts";
import { type Located, locationOf, errorAt, withErrorContext } from "../location.ts";
import { durationMs } from "../text/duration.ts";
import type { Service } from "../types.ts";
import { messageOf } from "./field-values.ts";
import { choice, isSet } from "./scope.ts";

const MODES = {
  replicated: { isGlobal: false, isJob: false },
  global: { isGlobal: true, isJob: false },
  "replicated-job": { isGlobal: false, isJob: true },
  "global-job": { isGlobal: true, isJob: true },
};
const CONDITIONS = typeOf(RESTART.rows.condition).words as Readonly<Record<string, Condition>>;
const RESTARTS = {
  no: Condition.NONE,
  always: Condition.ANY,
  "unless-stopped": Condition.ANY,
  "on-failure": Condition.ON_FAILURE,
};

/** `isAwaited` means that other services wait for this one to complete, which makes it a job. */
export function modeOf({ deploy = {}, scale }: Service, isAwaited: boolean): NonNullable<ServiceSpec["mode"]> {
  const mode = choice(deploy, "mode", MODES) ?? MODES.replicated;
  const isJob = mode.isJob || isAwaited;
  if (mode.isGlobal) {
    if ((deploy.replicas ?? scale) !== undefined)
      throw errorAt(locationOf(deploy, "replicas"), "replicas can only be used with replicated or replicated-job mode");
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
    limits: messageOf(LIMITS, service, {
      nanoCpus: cpusOf(limits) ?? cpusOf(service) ?? 0,
      memoryBytes: Math.max(0, Number(limits.memory ?? service.mem_limit ?? 0)),
      pids: Math.max(-1, limits.pids ?? service.pids_limit ?? 0),
      memorySwapBytes: swap === 0 ? undefined : swap,
    }),
    reservations: messageOf(RESERVATIONS, service, {
      memoryBytes: Number(reservations.memory ?? service.mem_reservation ?? 0),
      generic: (reservations.generic_resources ?? []).map(({ discrete_resource_spec: each }) => ({
        kind: each?.kind ?? "",
        count: each?.value ?? 0,
        names: [],
      })),
    }),
  };
}

function cpusOf(mapping: Located & { readonly cpus?: string | undefined }): number | undefined {
  const { cpus = "" } = mapping;
  return cpus === "" ? undefined : withErrorContext(locationOf(mapping, "cpus"), "cpus", () => parseCpus(cpus));
}

/**
 * By default, a job that other services wait for is not restarted. Files for Compose have setup scripts as plain services,
 * so under `up` a process that succeeds is not restarted either, unless a published port shows that it is a server.
 */
export function restartOf(
  service: Service,
  { isAwaited, isUp }: { readonly isAwaited: boolean; readonly isUp: boolean },
): RestartPolicy {
  const policy = service.deploy?.restart_policy;
  if (policy !== undefined) {
    const condition = choice({ ...policy, condition: policy.condition?.replace("_", "-") }, "condition", CONDITIONS);
    return messageOf(RESTART, service, { condition: condition ?? Condition.ANY });
  }
  const [, restart = service.restart, attempts = "0"] = /^(on-failure):(\d{1,9})$/.exec(service.restart ?? "") ?? [];
  const isServer = service.ports?.some(({ published }) => isSet(published)) === true;
  const unset = isUp && !isServer ? Condition.ON_FAILURE : Condition.ANY;
  const condition = choice({ ...service, restart }, "restart", RESTARTS) ?? (isAwaited ? Condition.NONE : unset);
  return messageOf(RESTART, service, { condition, maxAttempts: Number(attempts) });
}

/** Unless x-tsswarm sets the progress deadline, it grows when the stop grace period and the start period would take most of it. */
export function updatesOf(service: Service): Record<"update" | "rollback", UpdateConfig> {
  const slowMs = (durationMs(service.stop_grace_period) ?? 0) + (durationMs(service.healthcheck?.start_period) ?? 0);
  const deadline =
    slowMs > DEFAULTS.progressDeadlineMs / 2 ? { progressDeadlineMs: DEFAULTS.progressDeadlineMs + slowMs } : {};
  return { update: messageOf(UPDATE, service, deadline), rollback: messageOf(ROLLBACK, service, deadline) };
}

export function placementOf(service: Service, isGlobal: boolean): Placement {
  const { deploy, platform = "" } = service;
  const { preferences = [], max_replicas_per_node: most = 0 } = deploy?.placement ?? {};
  const [os, architecture = ""] = (
    platform.includes("/") || platform === "linux" ? platform : `linux/${platform}`
  ).split("/");
  return messageOf(PLACEMENT, service, {
    preferences: preferences.map(({ spread = "" }) => ({ spread })),
    // A global service has one task per node, so it satisfies any such limit.
    maxReplicasPerNode: isGlobal ? 0 : most,
    platforms: architecture === "" ? [] : [{ os: os ?? "", architecture: normalizeArchitecture(architecture) }],
  });
}
