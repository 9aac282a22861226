// Runs a command for each of several names (`rm a b c`). It reports failures, continues, and exits with 1.

import { errorText, hasReason, isSwarmError } from "../../proto/base/errors.ts";
import { type Context, inform } from "./context.ts";

/** Whether the remaining names would fail in the same way. */
export function endsCommand(error: unknown): boolean {
  return !isSwarmError(error) || hasReason(error, "role-required") || isSwarmError(error, "Unavailable", "Cancelled");
}

export async function forEachRef(
  context: Context,
  refs: readonly string[],
  act: (ref: string) => Promise<void>,
): Promise<void> {
  for (const ref of refs) {
    try {
      await act(ref);
    } catch (error) {
      if (endsCommand(error)) throw error;
      inform(context, `Error response from daemon: ${errorText(error)}`);
      context.exit(1);
    }
  }
}
