// Reports entries of a node's trash to a fake cluster.

import { storeTrashReport } from "../../../manager/mechanisms/trash/reports.ts";
import { ReportTrashRequest, TrashEntry, type TrashedVolume } from "../../../proto/gen/trashed-volumes.ts";
import type { FakeCluster } from "../clusters/fake-cluster.ts";

type Details = Partial<Pick<TrashEntry, "ageMs" | "stack">> & Parameters<typeof TrashedVolume.create>[0];

/** Its stack is the start of its name. `number` gives it its ID. */
export function trashEntry(number: number, name: string, details: Details = {}): TrashEntry {
  const { ageMs = 0, stack = name.split("_")[0] ?? "", ...volume } = details;
  return TrashEntry.create({ id: String(number).padStart(25, "0"), name, stack, ageMs, volume });
}

/** By default, the entries are the node's whole trash. */
export function reportTrash(
  cluster: FakeCluster,
  nodeId: string,
  entries: readonly TrashEntry[],
  more: Partial<ReportTrashRequest> = {},
): void {
  const request = { ...ReportTrashRequest.create(), entries, ...more };
  while (cluster.commit((tx) => storeTrashReport(tx, nodeId, request)) === "partly");
}

/** Such as "a shop_data purging". */
export function trashOf({ view }: FakeCluster): readonly string[] {
  return view.trashItems
    .all()
    .map(({ content, isPurging, name }) =>
      [content?.$case === "volume" ? content.value.nodeId : "", name, isPurging ? "purging" : ""].join(" ").trim(),
    )
    .sort();
}
