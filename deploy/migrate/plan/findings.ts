// Collects what a plan has to say about a group of stacks.

import { errorText, isSwarmError } from "../../../proto/base/errors.ts";
import type { WarningText } from "../../../proto/base/warning.ts";

export class Findings {
  /** Why it cannot move, each with the fix. */
  readonly obstacles: Set<string> = new Set();
  readonly differences: Set<WarningText> = new Set();
  /** The settings that it can move only without, by their names for `--ignore`. */
  readonly losses: Set<string> = new Set();

  /** Returns what `plan` returns. If it is rejected, that becomes an obstacle about `subject`. */
  async attempt<T>(subject: string, plan: () => readonly T[] | Promise<readonly T[]>): Promise<readonly T[]> {
    try {
      return await plan();
    } catch (error) {
      if (!isSwarmError(error, "InvalidArgument", "FailedPrecondition", "ResourceExhausted")) throw error;
      this.obstacles.add(`${subject}: ${errorText(error)}`);
      return [];
    }
  }
}
