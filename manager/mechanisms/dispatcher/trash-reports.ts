// The dispatcher's call that stores a node's trash, in as many transactions as needed.

import type { ReportTrashRequest, ReportTrashResponse } from "../../../proto/gen/trashed-volumes.ts";
import type { Store } from "../../persistence/store/store.ts";
import { storeTrashReport } from "../trash/reports.ts";

/** `sessionNode` throws once the session has ended, so an old report never overwrites a newer one. */
export async function reportTrash(
  store: Pick<Store, "update">,
  request: ReportTrashRequest,
  sessionNode: () => string,
): Promise<ReportTrashResponse> {
  for (;;) {
    const outcome = await store.update((tx) => storeTrashReport(tx, sessionNode(), request));
    if (outcome !== "partly") return { stored: outcome === "stored" };
  }
}
