// Log drivers and their options, with Docker's names: where a container's output goes and how much is retained.

import { type SwarmError, invalid } from "../../base/errors.ts";
import { parseBytes } from "../../base/units.ts";
import type { ContainerSpec } from "../../gen/specs.ts";

/** Stores logs like "json-file" and also sends them to the cluster's Redis. For tasks only. */
export const REDIS_DRIVER = "redis";
/** "local" is the same as "json-file". */
export const LOG_DRIVERS: readonly string[] = ["json-file", "local", "none", REDIS_DRIVER];
/** Docker's other built-in drivers. */
const DOCKER_ONLY_DRIVERS = ["awslogs", "etwlogs", "fluentd", "gcplogs", "gelf", "journald", "splunk", "syslog"];
const LOG_OPTIONS: readonly string[] = ["max-size", "max-file"];
const DOCKER_ONLY_OPTIONS = ["compress", "tag", "mode", "max-buffer-size", "labels-regex", "env-regex"];
/** `logs --details` reads these from a standalone container's create request, so they are not part of its spec. */
const DETAIL_OPTIONS = ["labels", "env"];
const SIZE_BYTES = { default: 10_485_760, min: 65_536, max: 2 ** 40 } as const;
const FILES = { default: 5, max: 1_000 } as const;

type Spec = Pick<ContainerSpec, "logDriver" | "logOptions">;

/** Log rotation limits. */
export interface LogLimits {
  /** The size at which a file is rotated. */
  readonly maxBytes: number;
  /** Includes the current file. */
  readonly maxFiles: number;
}

/** Returns undefined if logs are discarded. Throws InvalidArgument for an unknown driver or a bad option. */
export function logLimits({ logDriver, logOptions }: Spec): LogLimits | undefined {
  const driver = logDriver === "" ? "json-file" : logDriver;
  if (!LOG_DRIVERS.includes(driver)) throw unknownDriver(driver);
  for (const key of Object.keys(logOptions))
    if (!LOG_OPTIONS.includes(key) || driver === "none")
      throw invalid(
        driver === "none"
          ? `log driver none takes no options, but "${key}" was given`
          : `unknown log opt "${key}" for ${driver} log driver: valid options are ${LOG_OPTIONS.join(", ")}`,
      );
  if (driver === "none") return undefined;
  const { "max-file": files, "max-size": size } = logOptions;
  return {
    maxBytes: size === undefined ? SIZE_BYTES.default : sizeOf(size),
    maxFiles: files === undefined ? FILES.default : filesOf(files),
  };
}

/** Rejects a name that is neither built in nor a plugin reference, so that a typo does not reset a service's driver. */
export function checkLogDriverName(name: string): void {
  if (name !== "" && ![...LOG_DRIVERS, ...DOCKER_ONLY_DRIVERS].includes(name) && !/[/:]/.test(name))
    throw unknownDriver(name);
}

function unknownDriver(name: string): SwarmError {
  return invalid(`unknown log driver "${name}": valid drivers are ${LOG_DRIVERS.join(", ")}`);
}

export interface IgnoredLogSetting {
  /** Undefined for the driver. */
  readonly option?: string;
  readonly warning: string;
}

/**
 * The log settings to store for a service, for every front end. Scripts and stack files written for Docker often name a driver or an
 * option that tsswarm lacks. The service runs the same without it, so it is dropped with a warning.
 */
export function serviceLogConfig({ logDriver, logOptions }: Spec): {
  readonly config: Spec;
  readonly ignored: readonly IgnoredLogSetting[];
} {
  if (logDriver !== "" && !LOG_DRIVERS.includes(logDriver)) {
    const warning = `log driver ${logDriver} is ignored: the output stays on the nodes, for service logs`;
    return { config: { logDriver: "", logOptions: {} }, ignored: [{ warning }] };
  }
  const isOff = logDriver === "none";
  const reason = isOff ? "log driver none takes no options" : `only ${LOG_OPTIONS.join(" and ")} are supported`;
  const dropped = Object.keys(logOptions).filter((option) => isOff || !LOG_OPTIONS.includes(option));
  return {
    config: { logDriver, logOptions: usableOptions(logOptions, dropped) },
    ignored: dropped.map((option) => ({ option, warning: `log option ${option} is ignored: ${reason}` })),
  };
}

/**
 * The same for a standalone container, and the options that were dropped. Docker validates a container's log settings when it is
 * created, so only options that its json-file driver accepts are dropped. Throws InvalidArgument for the others.
 */
export function containerLogConfig({ logDriver, logOptions }: Spec): {
  readonly config: Spec;
  readonly ignored: readonly string[];
} {
  const ignored = DOCKER_ONLY_OPTIONS.filter((option) => Object.hasOwn(logOptions, option));
  const config = { logDriver, logOptions: usableOptions(logOptions, [...ignored, ...DETAIL_OPTIONS]) };
  logLimits(config);
  return { config, ignored };
}

/** Docker accepts sizes such as 10k, which are raised to the minimum here. */
function usableOptions(all: Spec["logOptions"], dropped: readonly string[]): Spec["logOptions"] {
  const options = Object.fromEntries(Object.entries(all).filter(([option]) => !dropped.includes(option)));
  const size = options["max-size"] ?? "";
  const isSmall = /^[1-9]\d{0,4}k?b?$/i.test(size) && parseBytes(size) < SIZE_BYTES.min;
  return isSmall ? { ...options, "max-size": String(SIZE_BYTES.min) } : options;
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
