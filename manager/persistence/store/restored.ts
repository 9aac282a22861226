// Finds the nodes that a restored cluster has not heard from. They may know protection that the backup lacks. Pure.

import { hasLeftCluster } from "../../../proto/model/monitoring/conditions.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";
import type { ReadTx } from "./tx.ts";

export function unreportedMembers(view: ReadTx): readonly NormalizedNode[] {
  const ids = view.clusters.all()[0]?.restoredProtection?.unreportedNodeIds ?? [];
  return ids.flatMap((id) => view.nodes.get(id) ?? []).filter(({ status }) => !hasLeftCluster(status));
}

/** The nodes that may know that the lost cluster encrypted its data path, although the backup does not. */
export function awaitedForEncryption(view: ReadTx): readonly NormalizedNode[] {
  const [cluster] = view.clusters.all();
  const isKnown = cluster?.spec.encryptDataPath === true || cluster?.restoredProtection?.isEncryptionKnown !== false;
  return isKnown ? [] : unreportedMembers(view);
}
