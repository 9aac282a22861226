// The dispatcher's call for host paths. Every node makes it every few seconds, so it writes only if something changed.

import { invalid } from "../../../proto/base/errors.ts";
import type { ReportHostPathsRequest, ReportHostPathsResponse } from "../../../proto/gen/volumes.ts";
import { HOST_PATH_HOMES } from "../../../proto/model/features.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";
import { HOST_PATHS_MAX, checkedHostPath } from "../../../proto/model/volume/host-path.ts";
import type { Store } from "../../persistence/store/store.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { tasksWithNewMounts } from "../volumes/assignment.ts";
import { limitedExport } from "../volumes/host-paths/exports.ts";
import { allUsedPaths, withPathMounts } from "../volumes/host-paths/path-mounts.ts";
import { allReadPaths, withReadPaths } from "../volumes/host-paths/read-paths.ts";
import { pathChanges, pathsToExamine, storePathChanges } from "../volumes/host-paths/reports.ts";

/** Leaves room in a transaction for the cluster. */
const CHANGES_MAX = 190;

/** `sessionNode` throws once the session has ended, so an old report never overwrites a newer one. */
export async function reportHostPaths(
  store: Pick<Store, "supports" | "update" | "view">,
  { paths }: ReportHostPathsRequest,
  sessionNode: () => string,
): Promise<ReportHostPathsResponse> {
  if (paths.length > HOST_PATHS_MAX) throw invalid(`a report can have at most ${HOST_PATHS_MAX} host paths`);
  const found = new Map(paths.map(({ path, storage }) => [checkedHostPath(path), storage]));
  const exports = new Map(paths.map(({ fileExport, path }) => [checkedHostPath(path), limitedExport(fileExport)]));
  const nodeId = sessionNode();
  if (!store.supports(HOST_PATH_HOMES)) return { paths: [] };
  const changedNode = (view: ReadTx, id: string): NormalizedNode | undefined => {
    const stored = view.nodes.get(id);
    const node = stored && withReadPaths(view, withPathMounts(stored, requestedPaths(view, id), paths), paths);
    return node === stored ? undefined : node;
  };
  // The node comes first, because the records depend on which of its paths are unmounted.
  if (changedNode(store.view(), nodeId) !== undefined)
    await store.update((tx) => {
      const node = changedNode(tx, sessionNode());
      if (node === undefined || !tx.allows(HOST_PATH_HOMES)) return;
      tx.nodes.update(node);
      for (const task of tasksWithNewMounts(tx, node)) if (tx.fits(CHANGES_MAX, [task])) tx.tasks.update(task);
    });
  if (pathChanges(store.view(), nodeId, found, exports).length > 0)
    await store.update((tx) => storePathChanges(tx, pathChanges(tx, sessionNode(), found, exports)));
  return { paths: requestedPaths(store.view(), nodeId) };
}

function requestedPaths(view: ReadTx, nodeId: string): readonly string[] {
  const paths = new Set([...pathsToExamine(view, nodeId), ...allReadPaths(view), ...allUsedPaths(view)]);
  return [...paths].slice(0, HOST_PATHS_MAX);
}
