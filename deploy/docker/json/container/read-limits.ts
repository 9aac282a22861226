// Reads the settings that both create and update accept: resource limits and the restart policy. A value of 0 leaves
// the setting unchanged.

import { type ErrorCode, SwarmError } from "../../../../proto/base/errors.ts";
import { MachineOptions, type RestartRule, RestartRule_Condition } from "../../../../proto/gen/containers.ts";
import { Resources } from "../../../../proto/gen/specs.ts";
import type { Fields } from "../fields.ts";

export interface UpdatableConfig {
  readonly limits: Resources;
  readonly options: MachineOptions;
  readonly restart: RestartRule;
}

export const RESTART_POLICIES: Readonly<Record<string, RestartRule_Condition>> = {
  no: RestartRule_Condition.NO,
  always: RestartRule_Condition.ALWAYS,
  "unless-stopped": RestartRule_Condition.UNLESS_STOPPED,
  "on-failure": RestartRule_Condition.ON_FAILURE,
};

const MEMORY_BYTES_MIN = 6 * 1024 * 1024;

/** Throws InvalidArgument. */
export function withLimits<T extends UpdatableConfig>(before: T, host: Fields): T {
  return checked(changed(before, host), "InvalidArgument");
}

/** Also throws FailedPrecondition, if the update conflicts only with the container's other settings. */
export function withUpdatedLimits<T extends UpdatableConfig>(before: T, update: Fields): T {
  const alone = changed({ ...before, limits: Resources.create(), options: MachineOptions.create() }, update);
  return checked(changed(before, update), conflictOf(alone) === undefined ? "FailedPrecondition" : "InvalidArgument");
}

function changed<T extends UpdatableConfig>(before: T, host: Fields): T {
  const policy = host.object("RestartPolicy");
  return {
    ...before,
    limits: readResources(before.limits, host),
    options: readShares(before.options, host),
    restart: policy.string("Name") === "" ? before.restart : readRestart(policy),
  };
}

function checked<T extends UpdatableConfig>(config: T, code: ErrorCode): T {
  const conflict = conflictOf(config);
  if (conflict !== undefined) throw new SwarmError(code, conflict);
  return config;
}

function conflictOf(config: UpdatableConfig): string | undefined {
  return memoryConflict(config) ?? otherConflict(config);
}

function readResources(before: Resources, host: Fields): Resources {
  const swappiness = host.has("MemorySwappiness") ? host.integer("MemorySwappiness", { min: -1, max: 100 }) : -1;
  return {
    ...before,
    nanoCpus: host.integer("NanoCpus", { min: 0 }) || before.nanoCpus,
    memoryBytes: host.integer("Memory", { min: 0 }) || before.memoryBytes,
    memorySwapBytes: host.integer("MemorySwap", { min: -1 }) || before.memorySwapBytes,
    memorySwappiness: swappiness < 0 ? before.memorySwappiness : swappiness,
    pids: host.has("PidsLimit") ? Math.max(-1, host.integer("PidsLimit")) : before.pids,
  };
}

function readShares(before: MachineOptions, host: Fields): MachineOptions {
  const set = (key: string): string => {
    if (/^(\d+(-\d+)?(,\d+(-\d+)?){0,4096})?$/.test(host.string(key))) return host.string(key);
    throw host.invalid(key, "it must be a list of numbers and ranges, such as 0-3,7");
  };
  return {
    ...before,
    cpuShares: host.integer("CpuShares", { min: 0, max: 262_144 }) || before.cpuShares,
    cpuPeriodUs: host.integer("CpuPeriod", { min: 0, max: 1_000_000 }) || before.cpuPeriodUs,
    cpuQuotaUs: Math.max(0, host.integer("CpuQuota", { min: -1 }) || before.cpuQuotaUs),
    cpus: set("CpusetCpus") || before.cpus,
    memoryNodes: set("CpusetMems") || before.memoryNodes,
    memoryReservationBytes: host.integer("MemoryReservation", { min: 0 }) || before.memoryReservationBytes,
    oomKillDisable: host.has("OomKillDisable") ? host.boolean("OomKillDisable") : before.oomKillDisable,
  };
}

function readRestart(policy: Fields): RestartRule {
  const condition = policy.choice("Name", RESTART_POLICIES);
  const maxRetries = policy.integer("MaximumRetryCount", { min: 0, max: 2 ** 31 });
  if (maxRetries === 0 || condition === RestartRule_Condition.ON_FAILURE) return { condition, maxRetries };
  throw policy.invalid("MaximumRetryCount", "maximum retry count can only be used with 'on-failure'");
}

function memoryConflict({ limits, options }: UpdatableConfig): string | undefined {
  const { memoryBytes, memorySwapBytes = 0 } = limits;
  if (memoryBytes === 0)
    return memorySwapBytes > 0 ? "You should always set the Memory limit when using Memoryswap limit" : undefined;
  if (memoryBytes < MEMORY_BYTES_MIN) return "Minimum memory limit allowed is 6MB";
  if (memorySwapBytes > 0 && memorySwapBytes < memoryBytes)
    return "Minimum memoryswap limit should be larger than memory limit; set both at the same time";
  if (options.memoryReservationBytes > memoryBytes)
    return "Minimum memory limit can not be less than memory reservation limit";
  return undefined;
}

function otherConflict({ limits, options }: UpdatableConfig): string | undefined {
  const times = [options.cpuPeriodUs, options.cpuQuotaUs].filter((us) => us > 0);
  if (times.some((us) => us < 1_000)) return "CPU cfs period and quota can not be less than 1ms (i.e. 1000)";
  if (limits.nanoCpus > 0 && times.length > 0)
    return "Conflicting options: Nano CPUs and CPU Period or CPU Quota cannot both be set";
  if (limits.nanoCpus > 0 && limits.nanoCpus < 10_000_000) return "Minimum CPU limit allowed is 0.01";
  return undefined;
}
