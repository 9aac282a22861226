// Lists the snapshots of a volume.

import { hasReason } from "../../../proto/base/errors.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import { HistorySnapshot, type ListVolumeHistoryResponse } from "../../../proto/gen/volume-history.ts";
import type { OperationClient } from "../operation.ts";

/** Without a leader, it lists what this node can offer for a rescue by hand: its kept and replicated data. */
export async function listSnapshots(client: OperationClient, volume: string): Promise<ListVolumeHistoryResponse> {
  const { signal } = client;
  try {
    return await (await client.control()).listVolumeHistory({ volume }, { signal });
  } catch (error) {
    if (!hasReason(error, "worker-node", "not-in-cluster", "no-leader")) throw error;
  }
  const { snapshots } = await (await client.local()).listVolumeSnapshots({ name: volume }, { signal });
  const text = "only a manager with a leader lists the snapshots for --at; these are this node's copies of the data";
  return {
    snapshots: snapshots.map((each) => HistorySnapshot.create(each)),
    warnings: [asWarning("node-not-listed", text)],
  };
}
