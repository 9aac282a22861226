// Moves a stack to the trash when an expiry that was forced on it runs out.

import type { NormalizedExpiry } from "../../../../proto/model/service/expiry.ts";
import { addCopy, addItem, hasCopy, usesTrash } from "../../services/trash/copies.ts";
import { describeSet, servicesIn, stackObjects } from "../../services/trash/stack-objects.ts";
import { type Turn, write } from "../rollout/turn.ts";

/** Continues where a full transaction left off. Returns the write that adds the item. */
export function copyExpired(
  run: Pick<Turn, "limit" | "newId" | "tx">,
  { id: setId, stack }: NormalizedExpiry,
): () => void {
  const { newId, tx } = run;
  if (!usesTrash(tx, { stack, user: undefined }) || servicesIn(tx, stack).length === 0) return () => undefined;
  const set = { stack, setId };
  for (const original of stackObjects(tx, stack, tx.atMs))
    if (!hasCopy(tx, setId, original.object)) write(run, () => addCopy(tx, set, original));
  return () => addItem(tx, { newId, stack, name: stack }, describeSet(tx, set));
}
