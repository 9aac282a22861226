// Gives a backup's state the protection that this host knew in the lost cluster, and records which nodes may know more.
// It runs before the state becomes the new cluster's log, so that nothing is ever served without it.

import type { ProtectionInUse } from "../../../proto/gen/dispatcher.ts";
import { hasLeftCluster } from "../../../proto/model/monitoring/conditions.ts";
import { isDown } from "../../../proto/model/node.ts";
import { clusterRoutesOf, routesOf } from "../../../proto/model/routes/routes.ts";
import { keepEncryption } from "../../mechanisms/dispatcher/restore/encryption.ts";
import { isNews, routeWrites } from "../../mechanisms/dispatcher/restore/route-writes.ts";
import { routerConfigOf } from "../../mechanisms/routing/entries.ts";
import type { Store } from "../../persistence/store/store.ts";
import { awaitDownNodes, replacedNodes } from "./restore-hold.ts";
import type { Write } from "../../mechanisms/dispatcher/batch-writer.ts";

export async function restoreProtection(
  draft: Store,
  self: { readonly nodeId: string; readonly advertiseAddr: string; readonly protection?: ProtectionInUse | undefined },
  backupAtMs: number,
): Promise<void> {
  const { clusters, nodes, services } = draft.view();
  const own = clusters.get(self.protection?.clusterId ?? "") === undefined ? undefined : self.protection;
  const newer = own !== undefined && isNews(own.changedAtMs, { knownAtMs: backupAtMs }) ? own : undefined;
  const former = nodes.get(own?.nodeId ?? "");
  // A host that left the cluster before the backup knows nothing about the time after it.
  const isCurrent = newer !== undefined || (former !== undefined && !hasLeftCluster(former.status));
  const gone = new Set([self.nodeId, own?.nodeId, ...replacedNodes(nodes.all(), self).map(({ id }) => id)]);
  const wasRouter = isCurrent && own !== undefined && own.routes.length > 0;
  const unreportedNodeIds = nodes.all().flatMap(({ id }) => (gone.has(id) ? [] : id));
  const hasRoutes =
    services.all().some(({ spec }) => routesOf(spec).length > 0) ||
    clusterRoutesOf(routerConfigOf(draft.view())).length > 0;
  await draft.update((tx) => {
    for (const cluster of tx.clusters.all()) tx.clusters.update({ ...cluster, restoredProtection: undefined });
  });
  if (newer !== undefined) {
    const write = async (writes: readonly Write[]): Promise<void> => {
      for (const each of writes) await draft.update(each);
    };
    if (newer.encryption !== undefined) await keepEncryption({ view: () => draft.view(), write }, newer.encryption);
    // A host that was away at the time of the backup may have missed a change that the backup has. What it knows may
    // then only tighten the routes' protection, not replace it.
    const mayBeOlder = newer.changedAtMs <= backupAtMs && (former === undefined || isDown(former));
    await write(routeWrites(draft.view(), newer, mayBeOlder ? "narrow" : "replace"));
  }
  if (hasRoutes) await awaitDownNodes(draft);
  // This comes last, because reports take what is written after `restoredAtMs` for a user's choice.
  await draft.update((tx) => {
    const restoredProtection = {
      knownAtMs: Math.max(backupAtMs, wasRouter ? own.changedAtMs : 0),
      unreportedNodeIds,
      routesReportedAtMs: wasRouter ? tx.atMs : 0,
      isEncryptionKnown: isCurrent,
      hasOptedOut: false,
      restoredAtMs: tx.atMs,
      isRouterWaitOver: !hasRoutes,
    };
    for (const cluster of tx.clusters.all()) tx.clusters.update({ ...cluster, restoredProtection });
  });
}
