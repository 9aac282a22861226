// Finds what a restored cluster still waits for, because the lost cluster's nodes may know protection that the backup
// lacks. A wait ends when one of them reports, or when all of them are removed. Pure.

import { hasLeftCluster } from "../../proto/model/monitoring/conditions.ts";
import type { NormalizedNode } from "../../proto/model/objects.ts";
import { meetsConstraints, parseConstraint } from "../../proto/model/service/constraint.ts";
import type { ReadTx } from "./tx.ts";

/** No node serves a route while there are any. */
export function awaitedRouters(view: ReadTx): IteratorObject<NormalizedNode> {
  const [cluster] = view.clusters.all();
  const constraints = cluster?.spec.router?.constraints ?? [];
  const ids = cluster?.restoredProtection?.routesReportedAtMs === 0 ? cluster.restoredProtection.unreportedNodeIds : [];
  return members(view, ids).filter((node) => meetsConstraints(node, constraints.map(parseConstraint)));
}

/** The nodes that may know that the lost cluster encrypted its data path, although the backup does not. */
export function awaitedForEncryption(view: ReadTx): IteratorObject<NormalizedNode> {
  const [cluster] = view.clusters.all();
  const restored = cluster?.spec.encryptDataPath === true ? undefined : cluster?.restoredProtection;
  return members(view, restored?.isEncryptionKnown === false ? restored.unreportedNodeIds : []);
}

function members(view: ReadTx, ids: readonly string[]): IteratorObject<NormalizedNode> {
  return ids
    .values()
    .flatMap((id) => [view.nodes.get(id) ?? []].flat())
    .filter(({ status }) => !hasLeftCluster(status));
}
