// Restores a secret, a config or variables that went to the trash on their own.

import { defined } from "../../../../proto/base/assert.ts";
import { SwarmError, notFound } from "../../../../proto/base/errors.ts";
import type { FileKindName } from "../../../../proto/model/secrets/files.ts";
import { type NormalizedTrashItem, shortTrashId } from "../../../../proto/model/trash.ts";
import type { NormalizedUser } from "../../../../proto/model/users/user.ts";
import { addFile, currentVersion } from "../../../mechanisms/secret-store/stored.ts";
import type { Store } from "../../../persistence/store/store.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { contentsOf } from "../../services/trash/contents.ts";
import { usesTrash } from "../../services/trash/copies.ts";
import { putVariables } from "../variables/record.ts";
import { withRemovedVariables } from "./variables.ts";

/** Each version may fill a transaction. If the restore is interrupted, repeating it adds the rest. */
export async function restoreFile(store: Store, item: NormalizedTrashItem, noun: FileKindName): Promise<void> {
  const removed = contentsOf(store.view(), stillTrashed(store.view(), item));
  const file = defined(removed[`${noun}s`].all()[0], "the file of an item");
  const { id, spec } = file;
  await store.update((tx) => {
    stillTrashed(tx, item);
    const [found] = tx[`${noun}s`].byName(spec.name);
    if (found !== undefined && (found.id !== id || found.current !== file.current))
      throw new SwarmError(
        "AlreadyExists",
        `another ${noun} ${spec.name} exists, so nothing was restored: move it to the trash with "tsswarm ${noun} rm ${spec.name}", and then run "tsswarm trash restore ${shortTrashId(item.id)}"`,
      );
    if (found !== undefined) return;
    const content = defined(currentVersion(removed, file), "the content of a file");
    // The leader may not have deleted it yet.
    if (tx.fileVersions.get(content.id) !== undefined) tx.fileVersions.remove(content.id);
    addFile(tx, noun, { id, spec, data: content.data }, file);
  });
  for (const content of removed.fileVersions.all())
    await store.update((tx) => {
      const stored = tx[`${noun}s`].get(id);
      if (stored === undefined || tx.fileVersions.get(content.id) !== undefined) return;
      // A deployer may write a version only together with its file.
      tx[`${noun}s`].rewrite(stored);
      tx.fileVersions.create(content);
    });
  await store.update((tx) => takeOut(tx, item));
}

/** As after `env set --no-deploy`, the services get the values with the next deploy. */
export function restoreVariables(
  tx: WriteTx,
  item: NormalizedTrashItem,
  change: { readonly revision: string; readonly user: NormalizedUser | undefined },
): void {
  const { stack } = item;
  const variables = withRemovedVariables(tx, { stack, removed: contentsOf(tx, stillTrashed(tx, item)) });
  if (variables !== undefined) putVariables(tx, { ...change, stack, variables });
  takeOut(tx, item);
}

function stillTrashed(view: ReadTx, { id, name }: NormalizedTrashItem): NormalizedTrashItem {
  const item = view.trashItems.get(id);
  if (item === undefined || item.isPurging) throw notFound(`${name} has just left the trash`);
  return item;
}

/** A stack that was created with an expiry would delete the restored content for good, so the item then stays. */
function takeOut(tx: WriteTx, { id, stack }: NormalizedTrashItem): void {
  const item = tx.trashItems.get(id);
  if (item !== undefined && usesTrash(tx, { stack, user: undefined }))
    tx.trashItems.update({ ...item, isPurging: true });
}
