// Log drivers and their options, with Docker's names: where a container's output goes and how much is retained.

import { equalValues } from "../../base/equal.ts";
import { invalid } from "../../base/errors.ts";
import { parseBytes } from "../../base/units.ts";
import type { ContainerSpec, LogConfig } from "../../gen/specs.ts";

/** Stores logs like "local" and also sends them to the cluster's Redis. For tasks only. */
export const REDIS_DRIVER = "redis";
/** The drivers that `ContainerSpec.logDriver` can hold. */
const BASIC_DRIVERS: readonly string[] = ["json-file", "local", "none", REDIS_DRIVER];
/** They store logs like "local" and also send them to a collector. */
export const COLLECTOR_DRIVERS: readonly string[] = ["journald", "syslog"];
export const LOG_DRIVERS: readonly string[] = [...BASIC_DRIVERS, ...COLLECTOR_DRIVERS].sort();
/** The options that `ContainerSpec.logOptions` can hold. */
export const LIMIT_OPTIONS: readonly string[] = ["max-size", "max-file"];
const SIZE_BYTES = { default: 10_485_760, min: 65_536, max: 2 ** 40 } as const;
const FILES = { default: 5, max: 1_000 } as const;

export type LogFields = Pick<ContainerSpec, "logDriver" | "logOptions" | "logConfig">;

/** Log rotation limits. */
export interface LogLimits {
  /** The size at which a file is rotated. */
  readonly maxBytes: number;
  /** Includes the current file. */
  readonly maxFiles: number;
}

/** The driver and options as the user specified them. */
export function logConfigOf({ logConfig, logDriver, logOptions }: LogFields): LogConfig {
  return logConfig ?? { driver: logDriver, options: logOptions };
}

/** Returns undefined for a config that sets nothing. */
export function unlessDefault(config: LogConfig | undefined): LogConfig | undefined {
  return config?.driver === "" && Object.keys(config.options).length === 0 ? undefined : config;
}

/**
 * The fields that store a config. Older releases reject anything but the basic drivers and the limits, so `logDriver`
 * and `logOptions` hold only that part, exactly as those releases stored it.
 */
export function logFields(config: LogConfig): LogFields {
  const isBasic = config.driver === "" || BASIC_DRIVERS.includes(config.driver);
  const basic = isBasic ? { driver: config.driver, options: limitOptions(config) } : { driver: "", options: {} };
  const logConfig = equalValues(basic, config) ? undefined : config;
  return { logDriver: basic.driver, logOptions: basic.options, logConfig };
}

/** A task whose service sets neither a driver nor options uses the default that its cluster had at its creation. */
export function withLogDefault<Spec extends LogFields>(spec: Spec, fallback: LogConfig | undefined): Spec {
  if (unlessDefault(logConfigOf(spec)) !== undefined) return spec;
  const config = unlessDefault(fallback);
  return config === undefined ? spec : { ...spec, ...logFields(config) };
}

/** Returns undefined if logs are discarded. Throws InvalidArgument for a bad limit. */
export function logLimits(fields: LogFields): LogLimits | undefined {
  const config = logConfigOf(fields);
  if (config.driver === "none") return undefined;
  const { "max-file": files, "max-size": size } = limitOptions(config);
  return {
    maxBytes: size === undefined ? SIZE_BYTES.default : sizeOf(size),
    maxFiles: files === undefined ? FILES.default : filesOf(files),
  };
}

/** Throws InvalidArgument unless the fields are what `logFields` returns for valid limits. */
export function checkLogFields(fields: LogFields): void {
  const { logDriver, logOptions } = logFields(logConfigOf(fields));
  if (logDriver !== fields.logDriver)
    throw invalid(`unknown log driver "${fields.logDriver}": set it in log_config, or use ${BASIC_DRIVERS.join(", ")}`);
  for (const [key, value] of Object.entries(fields.logOptions))
    if (logOptions[key] !== value)
      throw invalid(
        `invalid log opt ${key} "${value}" for ${logDriver || "json-file"} log driver: set it in log_config`,
      );
  logLimits(fields);
}

/** Docker calls the limits of a collector's local copy cache-max-size and cache-max-file. */
function limitOptions({ driver, options }: LogConfig): LogConfig["options"] {
  if (driver === "none" || (driver !== "" && !LOG_DRIVERS.includes(driver))) return {};
  const limits: Record<string, string> = {};
  for (const key of LIMIT_OPTIONS) {
    const value = (COLLECTOR_DRIVERS.includes(driver) ? options[`cache-${key}`] : undefined) ?? options[key];
    if (value !== undefined) limits[key] = value;
  }
  // Docker accepts sizes such as 10k, which are raised to the minimum here.
  const size = limits["max-size"] ?? "";
  const isSmall = /^[1-9]\d{0,4}k?b?$/i.test(size) && parseBytes(size) < SIZE_BYTES.min;
  return isSmall ? { ...limits, "max-size": String(SIZE_BYTES.min) } : limits;
}

function sizeOf(text: string): number {
  const bytes = parseBytes(text);
  if (bytes >= SIZE_BYTES.min && bytes <= SIZE_BYTES.max) return bytes;
  throw invalid(`invalid log opt max-size "${text}": it must be from 64k to 1t, for example 10m`);
}

function filesOf(text: string): number {
  const files = /^\d{1,4}$/.test(text) ? Number(text) : 0;
  if (files >= 1 && files <= FILES.max) return files;
  throw invalid(`invalid log opt max-file "${text}": it must be an integer from 1 to ${FILES.max}`);
}
