// Parses the whole numbers that users type.

import { invalid } from "./errors.ts";

export const UINT32_MAX = 4_294_967_295;

export interface IntegerRange {
  readonly min: number;
  readonly max: number;
}

/** `name` is the flag or key that the text belongs to. Throws InvalidArgument. */
export function parseInteger(text: string, name: string, { min, max }: IntegerRange): number {
  const value = Number(text);
  if (/^-?\d+$/.test(text) && value >= min && value <= max) return value;
  throw invalid(`invalid value "${text}" for ${name}: it must be a whole number from ${min} to ${max}`);
}
