// Deletes the backups whose time in the trash has ended, frees their space, and then removes their records.

import { errorText } from "../../../../proto/base/errors.ts";
import { trashPeriodOf } from "../../../../proto/model/trash.ts";
import { type BackupsItem, backupsItems, isBackupsItem } from "../../../mechanisms/trash/backups.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { prune } from "./cleanup.ts";
import { outcomeOf } from "./outcome.ts";
import { type Housekeeping, changeDestination, exclusively } from "./turns.ts";

export function purgingBackups(view: ReadTx, destinationId: string): readonly BackupsItem[] {
  return backupsItems(view, destinationId).filter(({ isPurging }) => isPurging);
}

/** Returns whether it succeeded. A failure is stored in the items, and the work can be repeated. */
export async function purgeBackups(work: Housekeeping): Promise<boolean> {
  const { destinationId, signal, store } = work;
  const items = purgingBackups(store.view(), destinationId);
  const failure = await outcomeOf(forgetAndPrune(work, items), signal);
  for (const { id } of items)
    await store.update((tx) => {
      const item = tx.trashItems.get(id);
      if (item === undefined || !isBackupsItem(item)) return;
      if (failure === undefined) tx.trashItems.remove(id);
      else if (errorText(failure) !== item.content.value.error) {
        const value = { ...item.content.value, error: errorText(failure) };
        tx.trashItems.update({ ...item, content: { $case: "backups", value } });
      }
    });
  return failure === undefined;
}

async function forgetAndPrune(work: Housekeeping, items: readonly BackupsItem[]): Promise<undefined> {
  const { repositories, store } = work;
  await exclusively(work, async (repository, signal) => {
    await changeDestination(work, { needsPrune: true });
    for (const [volume, own] of Map.groupBy(items, ({ name }) => name)) {
      const ids = new Set(own.flatMap(({ content }) => content.value.ids));
      // An earlier attempt may have deleted some. A list that was cut short does not show which.
      const { backups, isTruncated } = await repositories.list(repository, volume, signal);
      const left = isTruncated ? [...ids] : backups.map(({ id }) => id).filter((id) => ids.has(id));
      if (left.length > 0) await repositories.forget(repository, left, signal);
    }
  });
  // An admin who purges early needs all of the space, or all of the data gone.
  const periodMs = trashPeriodOf(store.view().clusters.all()[0]?.spec);
  await prune(work, items.some(({ countedMs }) => countedMs < periodMs) ? "thorough" : "routine");
}
