// Decides whether the nodes of a lease know short leases and groups, which a rolling upgrade may not have reached.

import { GROUP_FAILOVER } from "../../../../proto/model/features.ts";
import { levelOfVersion } from "../../../../proto/model/levels.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";

export type GatedTx = ReadTx & Pick<WriteTx, "allows">;

export function supportsGroups(tx: GatedTx, nodeIds: readonly string[]): boolean {
  const levelOf = (id: string): number => levelOfVersion(tx.nodes.get(id)?.description.engineVersion ?? "");
  return tx.allows(GROUP_FAILOVER) && nodeIds.every((id) => levelOf(id) >= GROUP_FAILOVER.level);
}
