// Moves a secret or config of a stack to the trash on its own.

import type { NormalizedFile } from "../../../../proto/model/objects.ts";
import { type FileKindName, versionId } from "../../../../proto/model/secrets/files.ts";
import { STACK_LABEL } from "../../../../proto/model/service/stack.ts";
import type { KindAndObject } from "../../../persistence/store/events.ts";
import type { Store } from "../../../persistence/store/store.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { trashedStackOf } from "./contents.ts";
import { ONE_REMOVAL_MS, type Remover, addItem, changedMeanwhile, hasCopy, storeCopies, usesTrash } from "./copies.ts";
import { checkRoomForCopies } from "./room.ts";

interface FileRemoval extends Remover {
  readonly noun: FileKindName;
  readonly file: NormalizedFile;
  /** It stays, and gets new content. */
  readonly isReplaced?: boolean;
}

/** Returns the write that adds the item, for the transaction that removes the content. */
export async function copyFile(store: Store, removal: FileRemoval): Promise<(tx: WriteTx) => void> {
  const { file, isReplaced = false, noun } = removal;
  const stack = file.spec.labels[STACK_LABEL] ?? "";
  const setId = removal.newId();
  const isNeeded = store.dryRun(
    (tx) =>
      usesTrash(tx, { ...removal, stack, createdAtMs: file.meta.createdAtMs }) && !isInRemovedStack(tx, stack, file),
  );
  if (isNeeded) {
    const view = store.view();
    if (isReplaced) checkRoomForCopies(view, { ...removal, stack });
    // The releases refer to a removed file by its ID, so it returns with that. A replaced one keeps using its ID.
    const originals = isReplaced ? withNewId(view, removal) : fileObjects(view, noun, file);
    await storeCopies(store, { stack, setId }, originals);
  }
  return (tx) => {
    if (stack !== "" && tx[`${noun}s`].get(file.id)?.current !== file.current) throw changedMeanwhile(stack);
    if (isNeeded) addItem(tx, { ...removal, stack, name: file.spec.name }, { setId, part: noun });
  };
}

export function fileObjects(view: ReadTx, noun: FileKindName, file: NormalizedFile): readonly KindAndObject[] {
  const versions = view.fileVersions.byFile(file.id).map((object) => ({ kind: "fileVersion", object }) as const);
  return [...versions, { kind: noun, object: file }];
}

function withNewId(view: ReadTx, { file, newId, noun }: FileRemoval): readonly KindAndObject[] {
  const [id, version] = [newId(), file.current];
  const content = view.fileVersions.get(versionId({ id: file.id, version }));
  if (content === undefined) return [];
  return [
    { kind: "fileVersion", object: { ...content, id: versionId({ id, version }), fileId: id } },
    { kind: noun, object: { ...file, id } },
  ];
}

function isInRemovedStack(tx: WriteTx, stack: string, { current, id }: NormalizedFile): boolean {
  return tx.trashItems.byStack(stack).some((item) => {
    const removed = trashedStackOf(item);
    const isRecent = !item.isPurging && tx.atMs - item.removedAtMs < ONE_REMOVAL_MS;
    return isRecent && removed?.part === "" && hasCopy(tx, removed.setId, { id: versionId({ id, version: current }) });
  });
}
