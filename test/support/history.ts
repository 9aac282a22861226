// The real history over any store, on a disk in memory and without a log. Nothing needs to run: readers see what is not written yet.

import { HistoryStore, type HistoryStoreOptions } from "../../manager/history/history-store.ts";
import { silentLogger } from "../../proto/base/log.ts";
import { seededRandom } from "../../proto/base/random.ts";
import { SimDisk } from "./sim-disk.ts";

/** Records from now on. `.history` answers; `.flush()` writes and expires, as `.run()` does by the clock. */
export function keepHistory(
  options: Pick<HistoryStoreOptions, "store" | "clock"> & Partial<HistoryStoreOptions>,
): Promise<HistoryStore> {
  return HistoryStore.open({
    disk: new SimDisk(),
    dir: "/state/manager",
    random: seededRandom(1),
    logger: silentLogger,
    storage: { meta: { raftId: 1, nodeId: "", clusterId: "" }, lastIndex: () => Infinity, entries: () => "compacted" },
    ...options,
  });
}
