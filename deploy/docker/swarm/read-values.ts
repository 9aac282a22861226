// Values that the readers of swarm objects share. Pure.

import type { Fields, Range } from "../fields.ts";

export const UINT32: Range = { min: 0, max: 2 ** 32 - 1 };

/** A default is stored as "not said", so that a client that spells it out changes nothing. */
export function unlessDefault(value: number, usual: number): number | undefined {
  return value === usual ? undefined : value;
}

/** Of a duration where 0 is not the same as none. */
export function saidMs(fields: Fields, key: string, usualMs: number): number | undefined {
  return fields.has(key) ? unlessDefault(fields.durationMs(key), usualMs) : undefined;
}
