// Deletes items of the trash for good, and waits until their data is gone.

import { invalid, preconditionError } from "../../../../proto/base/errors.ts";
import { truncateLines } from "../../../../proto/base/text.ts";
import { ago } from "../../../../proto/base/units.ts";
import type { PurgeTrashResponse, TrashRow } from "../../../../proto/gen/trash-control.ts";
import { PURGE_ITEMS_MAX, shortTrashId } from "../../../../proto/model/trash.ts";
import { trashSubject } from "../../describe/trash.ts";
import { lostContact, poll, retry } from "../../follow.ts";
import type { OnProgress, OperationClient } from "../../operation.ts";
import { listTrash } from "../../queries/trash.ts";

const POLL_MS = 250;
/** How long the wait continues without any item going. Pruning a large repository takes that long. */
const STALL_MS = 30 * 60_000;
const LINES_MAX = 20;
const OUTLOOK = 'the managers keep trying: check with "tsswarm trash ls"';

export interface TrashPurgeRequest {
  /** Names or IDs. The name of a stack includes its volumes and backups. */
  readonly refs: readonly string[];
  readonly all?: boolean | undefined;
  /** Asked once, and throws to refuse. */
  readonly confirm: (question: string) => Promise<void>;
}

export async function purgeTrash(
  client: OperationClient,
  { all = false, confirm, refs }: TrashPurgeRequest,
  onProgress: OnProgress<{ readonly kind: "purged"; readonly row: TrashRow }>,
): Promise<void> {
  if (all === refs.length > 0 || refs.includes("")) throw invalid("specify either names or IDs, or --all");
  const control = await client.control();
  const purge = (itemIds: readonly string[]): Promise<PurgeTrashResponse> =>
    retry(client, () => control.purgeTrash({ itemIds }, { signal: client.signal }), { isFirstCall: true });
  // This rejects a user who may not purge, before they are asked.
  await purge([]);
  const selected = new Map<string, TrashRow>();
  for (const ref of all ? [""] : refs) for (const row of await listTrash(client, { ref })) selected.set(row.id, row);
  const rows = [...selected.values()];
  if (rows.length === 0) return;
  for (const row of rows) checkReachable(row, "nothing was purged: try again when it is back or removed");
  const now = client.clock.now();
  const lines = rows.map(
    (row) => `  ${shortTrashId(row.id)}  ${trashSubject(row)}, removed ${ago(row.removedAtMs, now).toLowerCase()}`,
  );
  await confirm(["This deletes for good:", ...truncateLines(lines, LINES_MAX)].join("\n"));
  const ids = rows.flatMap(({ itemIds }) => itemIds);
  const skipped = new Set<string>();
  for (let start = 0; start < ids.length; start += PURGE_ITEMS_MAX)
    for (const id of (await purge(ids.slice(start, start + PURGE_ITEMS_MAX))).skippedIds) skipped.add(id);
  const isMissed = (row: TrashRow): boolean => !row.isPurging && row.itemIds.every((id) => skipped.has(id));
  await untilGone(
    client,
    rows.filter((row) => !isMissed(row)),
    (row) => onProgress({ kind: "purged", row }),
  );
  const missed = rows.find(isMissed);
  if (missed !== undefined)
    throw preconditionError(
      `${trashSubject(missed)} left the trash before it was purged, so its data may have been restored or merged into another item: see "tsswarm trash ls"`,
    );
}

async function untilGone(
  client: OperationClient,
  rows: readonly TrashRow[],
  onGone: (row: TrashRow) => void,
): Promise<void> {
  const left = new Set(rows);
  let progressMs = 0;
  const options = { read: () => listTrash(client), everyMs: POLL_MS, outageError: lostContact(OUTLOOK) };
  await poll(client, options, (listed, elapsedMs) => {
    const byItem = new Map(listed.flatMap((row) => row.itemIds.map((id) => [id, row] as const)));
    for (const row of left) {
      const [current] = row.itemIds.flatMap((id) => byItem.get(id) ?? []);
      if (current === undefined) {
        left.delete(row);
        progressMs = elapsedMs;
        onGone(row);
        continue;
      }
      checkReachable(current, "it is purged when the node is back");
      const error = current.error || (elapsedMs - progressMs >= STALL_MS ? "it is taking too long" : "");
      if (error !== "") throw preconditionError(`cannot purge ${trashSubject(row)}: ${error}; ${OUTLOOK}`);
    }
    return left.size === 0 ? true : undefined;
  });
}

function checkReachable(row: TrashRow, outlook: string): void {
  const [node] = row.unreachableNodes;
  if (node !== undefined) throw preconditionError(`node ${node} has ${trashSubject(row)} and is down; ${outlook}`);
}
