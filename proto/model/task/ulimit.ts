// Parses and validates ulimits, with the names that Docker accepts.

import { invalid } from "../../base/errors.ts";
import type { Ulimit } from "../../gen/specs.ts";

export const ULIMIT_NAMES: readonly string[] = [
  "core",
  "cpu",
  "data",
  "fsize",
  "locks",
  "memlock",
  "msgqueue",
  "nice",
  "nofile",
  "nproc",
  "rss",
  "rtprio",
  "rttime",
  "sigpending",
  "stack",
];

/**
 * Parses "nofile=1024:524288", or one number for both limits. Throws InvalidArgument for bad syntax, but does not check
 * the name.
 */
export function parseUlimit(text: string): Ulimit {
  const match = /^([a-z]+)=(-?\d+)(?::(-?\d+))?$/.exec(text);
  if (match === null) throw invalid(`invalid ulimit "${text}": it must be NAME=SOFT[:HARD]`);
  const [, name = "", soft = "", hard] = match;
  return { name, soft: Number(soft), hard: Number(hard ?? soft) };
}

/** Throws InvalidArgument for an unknown name or a soft limit above the hard one. -1 is unlimited. */
export function checkUlimit({ name, soft, hard }: Ulimit): void {
  if (!ULIMIT_NAMES.includes(name))
    throw invalid(`invalid ulimit ${JSON.stringify(name)}: it must be one of ${ULIMIT_NAMES.join(", ")}`);
  if (hard >= 0 && (soft < 0 || soft > hard))
    throw invalid(`ulimit ${name}: the soft limit ${soft} is above the hard limit ${hard}`);
}
