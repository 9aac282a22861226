// Helpers shared by the readers of swarm objects. Pure.

import type { Range } from "../fields.ts";

export const UINT32: Range = { min: 0, max: 2 ** 32 - 1 };

/** Stores a default as unset, so that a client that sends it explicitly changes nothing. */
export function unlessDefault(value: number, usual: number): number | undefined {
  return value === usual ? undefined : value;
}
