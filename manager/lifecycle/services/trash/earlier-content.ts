// Moves the earlier content of a secret to the trash when nothing can roll back to it any more. A few more
// changes would otherwise destroy a key that was overwritten minutes ago.

import type { NormalizedFileVersion } from "../../../../proto/model/objects.ts";
import { versionId } from "../../../../proto/model/secrets/files.ts";
import { STACK_LABEL } from "../../../../proto/model/service/stack.ts";
import { trashPeriodOf } from "../../../../proto/model/trash.ts";
import type { NewId } from "../../../mechanisms/passes/pass.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { contentsOf, trashedStackOf } from "./contents.ts";
import { addCopy, addItem, hasCopy, usesTrash } from "./copies.ts";

/** Call it before the version is removed. Returns false, and writes nothing, if the transaction is too full for both. */
export function trashEarlierContent(
  tx: WriteTx,
  content: NormalizedFileVersion,
  { limit, newId }: { readonly limit: number; readonly newId: NewId },
): boolean {
  const secret = tx.secrets.get(content.fileId);
  if (secret === undefined || content.data.length === 0) return true;
  const { meta, spec } = secret;
  const stack = spec.labels[STACK_LABEL] ?? "";
  // The content was overwritten no later than the secret's last change.
  const isRecent = tx.atMs - meta.updatedAtMs < trashPeriodOf(tx.clusters.all()[0]?.spec);
  const isKept = isRecent && usesTrash(tx, { stack, user: undefined, createdAtMs: content.meta.createdAtMs });
  if (!isKept || isInTrash(tx, stack, content)) return true;
  // These stand for the payload, the two copies, the item and the removal.
  const records = [{ ...content, id: "" }, { ...secret, id: "" }, { id: "" }, { id: "" }, { id: content.id }];
  if (!tx.fits(limit, records)) return false;
  // The secret keeps using its ID.
  const [id, setId, version] = [newId(), newId(), content.number];
  const set = { stack, setId };
  addCopy(tx, set, { kind: "fileVersion", object: { ...content, id: versionId({ id, version }), fileId: id } });
  addCopy(tx, set, { kind: "secret", object: { ...secret, id, current: version } });
  addItem(tx, { newId, stack, name: spec.name }, { setId, part: "secret" });
  return true;
}

/** Whether a removal that may still be in progress has copied the secret. Its item would have the earlier content. */
export function awaitsRemoval(view: ReadTx, secretId: string): boolean {
  const stack = view.secrets.get(secretId)?.spec.labels[STACK_LABEL];
  if (stack === undefined || view.fileVersions.byFile(secretId).length < 2) return false;
  const taken = new Set(view.trashItems.byStack(stack).map((item) => trashedStackOf(item)?.setId));
  return view.trashedObjects
    .byStack(stack)
    .some(({ kind, setId }) => kind === "secret" && !taken.has(setId) && hasCopy(view, setId, { id: secretId }));
}

function isInTrash(view: ReadTx, stack: string, { data, number }: NormalizedFileVersion): boolean {
  return view.trashItems
    .byStack(stack)
    .filter((item) => trashedStackOf(item) !== undefined)
    .flatMap((item) => contentsOf(view, item).fileVersions.all())
    .some((each) => each.number === number && Buffer.compare(each.data, data) === 0);
}
