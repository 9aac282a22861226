// When an expiry runs out, moves to the trash what is older than it: a stack that got it by force, and the secrets,
// configs and variables that a preview found under its name.

import { FILE_KIND_NAMES } from "../../../../proto/model/secrets/files.ts";
import type { NormalizedExpiry } from "../../../../proto/model/service/expiry.ts";
import type { KindAndObject } from "../../../persistence/store/events.ts";
import { belongsTo } from "../../services/ownership/stack-members.ts";
import { contentsOf, trashedStackOf } from "../../services/trash/contents.ts";
import { ONE_REMOVAL_MS, addCopy, addItem, hasCopy, usesTrash } from "../../services/trash/copies.ts";
import { fileObjects } from "../../services/trash/file.ts";
import { describeSet, stackObjects } from "../../services/trash/stack-objects.ts";
import { goesAsWhole } from "../../services/trash/stack.ts";
import { type Turn, write } from "../rollout/turn.ts";
import { hasAllVariables, trashVariables } from "./variables.ts";

type Run = Pick<Turn, "limit" | "newId" | "tx">;

/** Continues where a full transaction left off. */
export function trashExpired(run: Run, { id, stack }: NormalizedExpiry): void {
  const { newId, tx } = run;
  const store = (setId: string, originals: readonly KindAndObject[], add: () => void): void => {
    if (tx.trashItems.byStack(stack).some((item) => trashedStackOf(item)?.setId === setId)) return;
    for (const original of originals)
      if (!hasCopy(tx, setId, original.object)) write(run, () => addCopy(tx, { stack, setId }, original));
    write(run, add);
  };
  if (goesAsWhole(tx, { stack, user: undefined })) {
    const add = (): void => addItem(tx, { newId, stack, name: stack }, describeSet(tx, { stack, setId: id }));
    store(id, stackObjects(tx, stack, tx.atMs), add);
    return;
  }
  for (const noun of FILE_KIND_NAMES)
    for (const file of tx[`${noun}s`].all().filter(({ spec }) => belongsTo(spec, stack))) {
      const setId = `${id}-${file.id}`;
      const add = (): void => addItem(tx, { newId, stack, name: file.spec.name }, { setId, part: noun });
      if (usesTrash(tx, { stack, user: undefined, createdAtMs: file.meta.createdAtMs }))
        store(setId, fileObjects(tx, noun, file), add);
    }
}

/** Call it while the expiry still exists. A stack that has just gone to the trash may have its variables with it. */
export function trashExpiredVariables({ newId, tx }: Run, stack: string): void {
  const isInStack = tx.trashItems
    .byStack(stack)
    .filter((item) => trashedStackOf(item)?.part === "" && !item.isPurging)
    .some(
      (item) =>
        tx.atMs - item.removedAtMs < ONE_REMOVAL_MS && hasAllVariables(tx, { stack, removed: contentsOf(tx, item) }),
    );
  if (!isInStack) trashVariables(tx, { newId, stack, user: undefined, variables: undefined });
}
