// What all questions to history share: their moments, and the words on how far the answer can be trusted.

import { SwarmError } from "../../../proto/base/errors.ts";
import { parseMoment, printMoment, printReach } from "../../../proto/base/moment.ts";
import type { PastSource } from "../../../proto/gen/past.ts";
import { type Context, warn } from "../context.ts";

/** Throws InvalidArgument, also for a moment that has not come. */
export function pastMoment(text: string, flag: { readonly name: string; readonly nowMs: number }): number {
  const atMs = Math.round(parseMoment(text, flag));
  if (atMs <= flag.nowMs) return atMs;
  throw new SwarmError(
    "InvalidArgument",
    `invalid value for "${flag.name}": ${text}: that is in the future; it is ${printMoment(flag.nowMs)} now`,
  );
}

export function tellSource(context: Context, { isCutOff, reach }: PastSource, shown: string): void {
  warn(context, `${shown} (history reaches back to ${printReach(reach?.fromMs ?? 0)})`);
  if (isCutOff) warn(context, "WARNING: this manager reaches no leader: its history may lack the newest changes");
}
