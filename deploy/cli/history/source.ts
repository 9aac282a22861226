// Shared by history queries: time parsing, and notices about how complete the answer is.

import { invalid } from "../../../proto/base/errors.ts";
import { parseTimestamp, printTimestamp, printEarliestTimestamp } from "../../../proto/base/timestamp.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import type { PastSource } from "../../../proto/gen/past.ts";
import { type Context, inform, warn } from "../context.ts";

/** Throws InvalidArgument for a malformed or future time. */
export function parsePastTime(text: string, flag: { readonly name: string; readonly nowMs: number }): number {
  const atMs = Math.round(parseTimestamp(text, flag));
  if (atMs <= flag.nowMs) return atMs;
  throw invalid(
    `invalid value for "${flag.name}": ${text}: that is in the future; it is ${printTimestamp(flag.nowMs)} now`,
  );
}

export function printHistoryNotice(context: Context, { isCutOff, reach }: PastSource, shown: string): void {
  inform(context, `${shown} (history reaches back to ${printEarliestTimestamp(reach?.fromMs ?? 0)})`);
  if (isCutOff)
    warn(
      context,
      asWarning(
        "records-missing",
        "WARNING: this manager cannot reach a leader, so its history may lack the latest changes",
      ),
    );
}
