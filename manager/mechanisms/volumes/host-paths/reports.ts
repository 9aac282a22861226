// Applies what a node finds at host paths to the records. A path that is only local gets no record from a report,
// because a directory such as /data says nothing about a service until one of its tasks has written there.

import { cached } from "../../../../proto/base/cached.ts";
import { equalValues } from "../../../../proto/base/equal.ts";
import { type FileExport, HostStorage } from "../../../../proto/gen/volumes.ts";
import type { NormalizedService, NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { isGlobal, replicasOf } from "../../../../proto/model/service/mode.ts";
import { HOST_PATHS_MAX, isHostPath } from "../../../../proto/model/volume/host-path.ts";
import { isPerSlot } from "../../../../proto/model/volume/storage.ts";
import { liveServices } from "../../../persistence/store/lookups.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { copyOn, isHome, putCopies } from "../copies.ts";
import { nextTaskOf, writablePathsOf } from "../uses.ts";
import { isSameExport } from "./exports.ts";
import { unmountedAt } from "./path-mounts.ts";

/** Leaves room in a transaction for the cluster. The next report brings the rest. */
const CHANGES_MAX = 190;

export interface PathChange {
  readonly id: string;
  /** Undefined removes the record. */
  readonly copy: NormalizedVolumeCopy | undefined;
}

const pathsOfServices = new WeakMap<NormalizedService, readonly string[]>();

/** The paths that services write to, and then those that the node has records of. */
export function pathsToExamine(view: ReadTx, nodeId: string): readonly string[] {
  const recorded = view.volumes.byNode(nodeId).map(({ name }) => name);
  return [...new Set([...writtenPaths(view), ...recorded.filter(isHostPath)])].slice(0, HOST_PATHS_MAX);
}

export function pathChanges(
  view: ReadTx,
  nodeId: string,
  found: ReadonlyMap<string, HostStorage>,
  exports: ReadonlyMap<string, FileExport | undefined> = new Map(),
): readonly PathChange[] {
  const node = view.nodes.get(nodeId);
  if (node === undefined || found.size === 0) return [];
  const written = writtenPaths(view);
  return [...found].flatMap(([path, storage]) => {
    const before = copyOn(view, node, path);
    const stored = view.volumes.get(before.id);
    const isUnmounted = unmountedAt(node, path) !== undefined;
    // An unmounted disk still has its files. A home or shared copy is marked as missing below, but any other record
    // would be deleted, so it is left as it is.
    if (isUnmounted && !isHome(before) && !before.shared) return [];
    const after = withFinding(before, isUnmounted ? HostStorage.ABSENT : storage, exports.get(path));
    const copy = isWorthKeeping(view, after, written.has(path)) ? after : undefined;
    return equalValues(copy, stored) ? [] : { id: before.id, copy };
  });
}

export function storePathChanges(tx: WriteTx, changes: readonly PathChange[]): void {
  for (const { copy, id } of changes) {
    if (!tx.fits(CHANGES_MAX, [copy ?? tx.volumes.get(id) ?? []].flat())) return;
    if (copy === undefined) tx.volumes.remove(id);
    else putCopies(tx, [copy]);
  }
}

function withFinding(
  copy: NormalizedVolumeCopy,
  storage: HostStorage,
  fileExport: FileExport | undefined,
): NormalizedVolumeCopy {
  if (storage === HostStorage.FILE_SERVER || storage === HostStorage.SOCKET) {
    const isSame = storage === HostStorage.FILE_SERVER && isSameExport(copy.fileExport, fileExport);
    const hasData = isSame && copy.hasData && !copy.stale;
    const notHome = { homeOf: [], needs: [], stale: false, missing: false };
    return { ...copy, ...notHome, hasData, hostStorage: storage, fileExport, shared: true, reported: true };
  }
  // The path was on a file server and no longer is, so the server is not mounted. The bare mount point must not be
  // taken for the data.
  if (copy.hostStorage === HostStorage.FILE_SERVER) return { ...copy, missing: true };
  if (storage === HostStorage.LOCAL)
    return { ...copy, hostStorage: storage, shared: false, missing: false, reported: true };
  // A home is recorded before its first task creates the directory.
  return isHome(copy) ? { ...copy, missing: copy.hasData && copy.reported } : { ...copy, hasData: false };
}

function isWorthKeeping(view: ReadTx, copy: NormalizedVolumeCopy, isWritten: boolean): boolean {
  if (isHome(copy)) return true;
  if (copy.shared) return isWritten || (copy.hasData && !copy.missing);
  // Without a record, a home that was given up would be derived again from the tasks that ran on it.
  const hasTasks = (): boolean =>
    view.tasks.byNode(copy.nodeId).some((task) => writablePathsOf(task).includes(copy.name));
  return copy.hasData || (copy.stale && hasTasks());
}

function writtenPaths(view: ReadTx): ReadonlySet<string> {
  return new Set(liveServices(view).flatMap((service) => cached(pathsOfServices, service, () => pathsOf(service))));
}

function pathsOf(service: NormalizedService): readonly string[] {
  const { spec } = service;
  if (isGlobal(spec)) return [];
  const slots = spec.task.container.mounts.some(isPerSlot) ? Math.min(replicasOf(spec) || 1, HOST_PATHS_MAX) : 1;
  return Array.from({ length: slots }, (_, index) => writablePathsOf(nextTaskOf(service, index + 1), spec)).flat();
}
