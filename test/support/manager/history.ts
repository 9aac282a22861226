// The real history store on an in-memory disk, without a log. It need not be running, as readers see unflushed commits.

import { HistoryStore, type HistoryStoreOptions } from "../../../manager/features/history/history-store.ts";
import { silentLogger } from "../../../proto/base/log.ts";
import { seededRandom } from "../../../proto/base/random.ts";
import { SimDisk } from "../sim-disk.ts";

/** Starts recording. `.history` serves queries, and `.flush()` writes and expires data as `.run()` does on a timer. */
export function openTestHistory(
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
