// Log drivers by Docker's names: where a container's output goes, and how much of it is kept.

import { invalid } from "../base/errors.ts";
import { parseBytes } from "../base/units.ts";
import type { ContainerSpec } from "../gen/specs.ts";

/** Keeps what "json-file" keeps, and sends it on to the cluster's Redis. For tasks only. */
export const REDIS_DRIVER = "redis";
/** "local" keeps what "json-file" keeps, in the same form. */
export const LOG_DRIVERS: readonly string[] = ["json-file", "local", "none", REDIS_DRIVER];
export const LOG_OPTIONS: readonly string[] = ["max-size", "max-file"];
const SIZE_BYTES = { default: 10_485_760, min: 65_536, max: 2 ** 40 } as const;
const FILES = { default: 5, max: 1_000 } as const;

type Spec = Pick<ContainerSpec, "logDriver" | "logOptions">;

/** Undefined: nothing is kept, and nobody can read it. */
export interface LogBounds {
  /** Of one file; then the next one is begun. */
  readonly maxBytes: number;
  /** Files kept, the newest included. */
  readonly maxFiles: number;
}

/** Throws InvalidArgument, which names what is wrong and what would be valid. */
export function logBounds({ logDriver, logOptions }: Spec): LogBounds | undefined {
  const driver = logDriver === "" ? "json-file" : logDriver;
  if (!LOG_DRIVERS.includes(driver))
    throw invalid(`log driver "${driver}" is not known: there are ${LOG_DRIVERS.join(", ")}`);
  for (const key of Object.keys(logOptions))
    if (!LOG_OPTIONS.includes(key) || driver === "none")
      throw invalid(
        driver === "none"
          ? `log driver none takes no options, and "${key}" was given`
          : `unknown log opt "${key}" for ${driver} log driver: there are ${LOG_OPTIONS.join(", ")}`,
      );
  if (driver === "none") return undefined;
  const { "max-file": files, "max-size": size } = logOptions;
  return {
    maxBytes: size === undefined ? SIZE_BYTES.default : sizeOf(size),
    maxFiles: files === undefined ? FILES.default : filesOf(files),
  };
}

/** Files and scripts that were written for Docker ask for sizes such as 10k: they get the least that there is. */
export function withLeastSize(options: Spec["logOptions"]): Spec["logOptions"] {
  const size = options["max-size"] ?? "";
  const isSmall = /^[1-9]\d{0,4}k?b?$/i.test(size) && parseBytes(size) < SIZE_BYTES.min;
  return isSmall ? { ...options, "max-size": String(SIZE_BYTES.min) } : options;
}

function sizeOf(text: string): number {
  const bytes = parseBytes(text);
  if (bytes >= SIZE_BYTES.min && bytes <= SIZE_BYTES.max) return bytes;
  throw invalid(`log opt max-size "${text}" is not possible: from 64k to 1t, for example 10m`);
}

function filesOf(text: string): number {
  const files = /^\d{1,4}$/.test(text) ? Number(text) : 0;
  if (files >= 1 && files <= FILES.max) return files;
  throw invalid(`log opt max-file "${text}" is not possible: a whole number from 1 to ${FILES.max}`);
}
