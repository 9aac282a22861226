// Values that the readers of swarm objects share. Pure.

import type { Range } from "../fields.ts";

export const UINT32: Range = { min: 0, max: 2 ** 32 - 1 };

/** A default is stored as "not said", so that a client that spells it out changes nothing. */
export function unlessDefault(value: number, usual: number): number | undefined {
  return value === usual ? undefined : value;
}
