// Says how to undo a removal once it has ended.

import { isSwarmError } from "../../../../proto/base/errors.ts";
import { humanDuration } from "../../../../proto/base/units.ts";
import type { TrashRow } from "../../../../proto/gen/trash-control.ts";
import type { OperationClient } from "../../operation.ts";
import { listTrash } from "../../queries/trash.ts";

/** `name` is a volume's or a stack's. Returns undefined if `remove` has put nothing in the trash, as for an empty volume. */
export async function removeWithAdvice(
  client: OperationClient,
  name: string,
  remove: () => Promise<unknown>,
): Promise<string | undefined> {
  const earlier = new Set((await rowsOf(client, name)).map(({ id }) => id));
  await remove();
  const added = (await rowsOf(client, name)).find(({ id }) => !earlier.has(id));
  if (added === undefined) return undefined;
  const period = humanDuration(added.expiresAtMs - added.removedAtMs).toLowerCase();
  return `To undo this within ${period}, run "tsswarm trash restore ${name}".`;
}

function rowsOf(client: OperationClient, ref: string): Promise<readonly TrashRow[]> {
  return listTrash(client, { ref }).catch((error: unknown) => {
    // A removal must not fail for lack of advice, such as from a leader without a trash.
    if (!isSwarmError(error)) throw error;
    return [];
  });
}
