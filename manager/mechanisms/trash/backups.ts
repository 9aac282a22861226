// Finds the backups that are in the trash. They stay in their repository, so every listing of it must leave them out.

import type { TrashedBackups } from "../../../proto/gen/trashed-backups.ts";
import type { NormalizedTrashItem } from "../../../proto/model/trash.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

export type BackupsItem = NormalizedTrashItem & {
  readonly content: { readonly $case: "backups"; readonly value: TrashedBackups };
};

export function isBackupsItem(item: NormalizedTrashItem): item is BackupsItem {
  return item.content?.$case === "backups";
}

/** Those of one destination, or of all. */
export function backupsItems(view: ReadTx, destinationId?: string): readonly BackupsItem[] {
  return view.trashItems
    .all()
    .filter(isBackupsItem)
    .filter(({ content }) => destinationId === undefined || content.value.destinationId === destinationId);
}

export function trashedBackupIds(view: ReadTx, destinationId: string): ReadonlySet<string> {
  return new Set(backupsItems(view, destinationId).flatMap(({ content }) => content.value.ids));
}

export function withoutTrashed<Backup extends { readonly id: string }>(
  view: ReadTx,
  destinationId: string,
  backups: readonly Backup[],
): readonly Backup[] {
  const trashed = trashedBackupIds(view, destinationId);
  return backups.filter(({ id }) => !trashed.has(id));
}
