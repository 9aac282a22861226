// Recognizes a copy whose host has left the cluster and joined again, which gives the node a new ID.

import { isDown } from "../../../proto/model/node.ts";
import type { NormalizedVolumeCopy } from "../../../proto/model/objects.ts";
import { diskStateOf, epochOf, lineageOf } from "../../../proto/model/volume/epoch.ts";
import { hasLeftCluster } from "../../../proto/model/monitoring/conditions.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { hostOf, isHome, withHome } from "./copies.ts";
import { originFrom } from "./origin.ts";

/** Returns the records that move a home to its host's new node, if an epoch or a creation time identifies the data. */
export function followRejoined(tx: ReadTx, name: string): readonly NormalizedVolumeCopy[] {
  for (const home of tx.volumes.byName(name).filter((each) => isHome(each) && hasLeft(tx, each))) {
    const copy = rejoinedCopyOf(tx, home);
    if (copy !== undefined && areComparable(home, copy))
      return withHome(tx, { ...copy, ...originFrom(home) }, home.homeOf);
  }
  return [];
}

/** The record that seems to describe the same directory. A record may lack the creation time. */
export function rejoinedCopyOf(tx: ReadTx, old: NormalizedVolumeCopy): NormalizedVolumeCopy | undefined {
  const before = tx.nodes.get(old.nodeId);
  if (before !== undefined && !isDown(before)) return undefined;
  return tx.volumes.byName(old.name).find((copy) => {
    const joinedAtMs = tx.nodes.get(copy.nodeId)?.meta.createdAtMs ?? 0;
    if (joinedAtMs <= old.meta.createdAtMs || hasLeft(tx, copy) || copy.id === old.id) return false;
    if (!copy.hasData && !areComparable(old, copy)) return false;
    if ((copy.createdAtMs ?? old.createdAtMs) !== (old.createdAtMs ?? copy.createdAtMs)) return false;
    const isSame = lineageOf(copy) === lineageOf(old) && epochOf(copy) === epochOf(old);
    return isSame && diskStateOf(copy) === diskStateOf(old) && hostOf(tx, copy) === hostOf(tx, old);
  });
}

function areComparable(a: NormalizedVolumeCopy, b: NormalizedVolumeCopy): boolean {
  return [a, b].every((copy) => epochOf(copy) > 0 || copy.createdAtMs !== undefined);
}

/** Whether the copy's node can never return under its ID. */
export function hasLeft(tx: ReadTx, { nodeId }: NormalizedVolumeCopy): boolean {
  const node = tx.nodes.get(nodeId);
  return node === undefined || hasLeftCluster(node.status);
}
