// Says how to undo a removal that has just ended.

import { isSwarmError } from "../../../../proto/base/errors.ts";
import { humanDuration } from "../../../../proto/base/units.ts";
import type { OperationClient } from "../../operation.ts";
import { listTrash } from "../../queries/trash.ts";

/** `name` is a volume's or a stack's. Returns undefined if nothing of it is in the trash. */
export async function undoAdvice(client: OperationClient, name: string): Promise<string | undefined> {
  const rows = await listTrash(client, { ref: name }).catch((error: unknown) => {
    // The removal has succeeded, and must not fail for lack of advice, such as from a leader without a trash.
    if (!isSwarmError(error)) throw error;
    return [];
  });
  const [newest] = rows.filter(({ isPurging, kind }) => !isPurging && (kind === "volume" || kind === "stack"));
  if (newest === undefined) return undefined;
  const period = humanDuration(newest.expiresAtMs - newest.removedAtMs).toLowerCase();
  return `To undo this within ${period}, run "tsswarm trash restore ${name}".`;
}
