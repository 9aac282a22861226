// Starts the period of every item in the trash again. A restored state may list what has been taken out of the trash
// since, and nobody could restore anything while the cluster was lost. The nodes report their volumes again.

import type { Store } from "../../persistence/store/store.ts";

export async function restartTrashPeriods(draft: Store): Promise<void> {
  for (const item of draft.view().trashItems.all())
    await draft.update((tx) => tx.trashItems.update({ ...item, countedMs: 0, countedAtMs: tx.atMs }));
}
