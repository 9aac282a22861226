// Stops the upgrade or reboot in a state that may be out of date, so that no host obeys an old order.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { HostOrder_Action, HostReport_Progress, Maintenance_State } from "../../../proto/gen/maintenance.ts";
import { isMaintenanceOpen } from "../../../proto/model/maintenance/state.ts";
import type { NormalizedCluster, NormalizedNode } from "../../../proto/model/objects.ts";
import type { Store } from "../../persistence/store/store.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

export async function dropRestoredMaintenance(draft: Store): Promise<void> {
  for (const node of draft.view().nodes.all())
    if (node.hostOrder !== undefined) await draft.update((tx) => tx.nodes.update({ ...node, hostOrder: undefined }));
  await draft.update((tx) => {
    for (const cluster of withStoppedMaintenance(tx, "the cluster was restored from a backup", tx.atMs))
      tx.clusters.update(cluster);
  });
}

/** Returns the cluster only if it changes. */
export function withStoppedMaintenance(view: ReadTx, error: string, sinceMs: UnixMs): readonly NormalizedCluster[] {
  return view.clusters
    .all()
    .flatMap(({ maintenance, ...cluster }) =>
      maintenance !== undefined && isMaintenanceOpen(maintenance)
        ? { ...cluster, maintenance: { ...maintenance, state: Maintenance_State.STOPPED, error, sinceMs } }
        : [],
    );
}

/**
 * Withdraws the node's order, unless the node has confirmed its upgrade. That order has no further effect, and lets the
 * node keep its previous package.
 */
export function withoutPendingOrder(node: NormalizedNode): NormalizedNode {
  const isConfirmed =
    node.hostOrder?.action === HostOrder_Action.CONFIRM && node.host?.progress === HostReport_Progress.CONFIRMED;
  return isConfirmed ? node : { ...node, hostOrder: undefined };
}
