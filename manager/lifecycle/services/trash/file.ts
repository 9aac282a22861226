// Moves a secret or config to the trash on its own, whether or not it belongs to a stack.

import { isMigrationRecord } from "../../../../proto/model/migration-record.ts";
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

/**
 * The stack of the item that the file would get, which is empty if it has none. Undefined for the record of a migration,
 * which skips the trash because each of the migration's steps rewrites it.
 */
export function trashStackOf(
  noun: FileKindName,
  { labels }: Pick<NormalizedFile["spec"], "labels">,
): string | undefined {
  return noun === "config" && isMigrationRecord(labels) ? undefined : (labels[STACK_LABEL] ?? "");
}

/** Returns the write that adds the item, for the transaction that removes the content. */
export async function copyFile(store: Store, removal: FileRemoval): Promise<(tx: WriteTx) => void> {
  const { file, isReplaced = false, noun } = removal;
  const stack = trashStackOf(noun, file.spec);
  if (stack === undefined) return () => undefined;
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
    if (tx[`${noun}s`].get(file.id)?.current !== file.current) throw changedMeanwhile(`${noun} ${file.spec.name}`);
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
