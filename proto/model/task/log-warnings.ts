// Checks the log settings that users specify, for every front end. Options without effect are stored, with a warning.

import { invalid, isSwarmError } from "../../base/errors.ts";
import { type WarningText, asWarning } from "../../base/warning.ts";
import type { LogConfig } from "../../gen/specs.ts";
import { ATTRIBUTE_OPTIONS, checkAttributeOption } from "./log-attributes.ts";
import {
  COLLECTOR_DRIVERS,
  LIMIT_OPTIONS,
  LOG_DRIVERS,
  type LogFields,
  REDIS_DRIVER,
  logFields,
  logLimits,
} from "./log-driver.ts";
import { SYSLOG_OPTIONS, syslogSettings } from "./log-syslog.ts";

const CACHE_OPTIONS = LIMIT_OPTIONS.map((key) => `cache-${key}`);
/** Options that Docker accepts for any of these drivers. */
const DOCKER_ONLY_OPTIONS = ["compress", "mode", "max-buffer-size", "cache-disabled", "cache-compress"];

export interface LogWarning {
  /** Undefined for the driver. */
  readonly option?: string;
  readonly warning: WarningText;
}

export function logWarnings({ driver, options }: LogConfig): readonly LogWarning[] {
  if (driver !== "" && !LOG_DRIVERS.includes(driver)) {
    const warning = asWarning(
      "log-driver-unusable",
      `log driver ${driver} cannot be used, so the output would stay on the node: choose one of ${LOG_DRIVERS.join(", ")}`,
    );
    return [{ warning }];
  }
  const warnings = Object.entries(options).flatMap(([option, value]): readonly LogWarning[] => {
    // Containers never wait for their log.
    if (option === "mode" && value === "non-blocking") return [];
    const reason = effectiveOptions(driver).includes(option)
      ? problemOf(() => checkAttributeOption({ key: option, value }))
      : `it has no effect with log driver ${driver || "json-file"}`;
    return reason === undefined
      ? []
      : [{ option, warning: asWarning("log-option-ignored", `log option ${option} is ignored: ${reason}`) }];
  });
  const problem = driver === "syslog" ? problemOf(() => syslogSettings(options)) : undefined;
  return problem === undefined
    ? warnings
    : [{ warning: asWarning("log-driver-unusable", `log driver syslog cannot be used: ${problem}`) }, ...warnings];
}

/** Why the driver would send nothing. Undefined if it works. */
export function logDriverProblem(config: LogConfig): string | undefined {
  return logWarnings(config).find(({ option }) => option === undefined)?.warning;
}

/** Throws InvalidArgument for a driver that would send nothing, unless it is stored already, which must not block updates. */
export function checkLogDriver({ after, before }: Readonly<Record<"after" | "before", LogConfig | undefined>>): void {
  const problem = after && logDriverProblem(after);
  if (problem !== undefined && problem !== (before && logDriverProblem(before))) throw invalid(problem);
}

/** The fields to store for a service. Docker accepts any driver and option there. */
export function serviceLogConfig({ logDriver: driver, logOptions: options }: LogFields): {
  readonly config: LogFields;
  readonly ignored: readonly LogWarning[];
} {
  return { config: logFields({ driver, options }), ignored: logWarnings({ driver, options }) };
}

/** The same for a standalone container. Like Docker, it throws InvalidArgument for an unknown driver or option. */
export function containerLogConfig(fields: LogFields): ReturnType<typeof serviceLogConfig> {
  const { logDriver: driver, logOptions: options } = fields;
  if (driver !== "" && !LOG_DRIVERS.includes(driver))
    throw invalid(`unknown log driver "${driver}": valid drivers are ${LOG_DRIVERS.join(", ")}`);
  checkOptions({ driver, options });
  const { config, ignored } = serviceLogConfig(fields);
  logLimits(config);
  // `logs --details` shows a container's attributes even if its files do not hold them.
  const isShown = ({ option = "" }: LogWarning): boolean => driver === "local" && ATTRIBUTE_OPTIONS.includes(option);
  return { config, ignored: ignored.filter((warning) => !isShown(warning)) };
}

function checkOptions({ driver, options }: LogConfig): void {
  const known = [...effectiveOptions(driver), ...ATTRIBUTE_OPTIONS, ...CACHE_OPTIONS, ...DOCKER_ONLY_OPTIONS];
  const unknown = driver === "none" ? undefined : Object.keys(options).find((key) => !known.includes(key));
  if (unknown !== undefined) {
    const valid = effectiveOptions(driver).join(", ");
    throw invalid(`unknown log opt "${unknown}" for ${driver || "json-file"} log driver: valid options are ${valid}`);
  }
  if (driver === "syslog") syslogSettings(options);
}

function effectiveOptions(driver: string): readonly string[] {
  if (driver === "none") return [];
  if (driver === "local" || driver === REDIS_DRIVER) return LIMIT_OPTIONS;
  const cache = COLLECTOR_DRIVERS.includes(driver) ? CACHE_OPTIONS : [];
  return [...LIMIT_OPTIONS, ...ATTRIBUTE_OPTIONS, ...cache, ...(driver === "syslog" ? SYSLOG_OPTIONS : [])];
}

function problemOf(check: () => unknown): string | undefined {
  try {
    check();
    return undefined;
  } catch (error) {
    if (isSwarmError(error, "InvalidArgument")) return error.message;
    throw error;
  }
}
