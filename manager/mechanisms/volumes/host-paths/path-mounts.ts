// Remembers the mount point under which each node has the host paths that services use. A disk that is not mounted
// leaves an empty directory behind, but a directory can also be empty for good reasons, such as a drained queue. So
// only the earlier mount point shows that the files are elsewhere.

import { cached } from "../../../../proto/base/cached.ts";
import { equalValues } from "../../../../proto/base/equal.ts";
import type { PathMount } from "../../../../proto/gen/objects.ts";
import type { HostPathReport } from "../../../../proto/gen/volumes.ts";
import type { NormalizedNode, NormalizedService } from "../../../../proto/model/objects.ts";
import { replicasOf } from "../../../../proto/model/service/mode.ts";
import { isTemplate } from "../../../../proto/model/task/template.ts";
import {
  HOST_PATHS_MAX,
  HOST_PATH_LENGTH_MAX,
  isHostPath,
  isUnmounted,
} from "../../../../proto/model/volume/host-path.ts";
import { dataNameOf, isOnHostPath, isPerSlot } from "../../../../proto/model/volume/storage.ts";
import { liveServices } from "../../../persistence/store/lookups.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { type VolumeTask, nextTaskOf } from "../uses.ts";

const pathsOfServices = new WeakMap<NormalizedService, readonly string[]>();

/** The host paths that the task reads or writes, including those that are declared shared. */
export function usedPathsOf(task: VolumeTask): readonly string[] {
  const names = task.spec.container.mounts
    .filter(isOnHostPath)
    .map((mount) => dataNameOf({ ...mount, sharedStorage: undefined }, task));
  return [...new Set(names)].filter((name) => isHostPath(name) && !isTemplate(name));
}

export function allUsedPaths(view: ReadTx): readonly string[] {
  return liveServices(view).flatMap(pathsOf);
}

export function servicesUsing(view: ReadTx, path: string): readonly string[] {
  return liveServices(view)
    .flatMap((service) => (pathsOf(service).includes(path) ? service.spec.name : []))
    .sort();
}

function pathsOf(service: NormalizedService): readonly string[] {
  return cached(pathsOfServices, service, () => {
    const { spec } = service;
    const length = spec.task.container.mounts.some(isPerSlot) ? Math.min(replicasOf(spec) || 1, HOST_PATHS_MAX) : 1;
    return Array.from({ length }, (_, index) => usedPathsOf(nextTaskOf(service, index + 1))).flat();
  });
}

/** Returns `node` itself if the report changes nothing. `paths` are all that the node is asked to examine. */
export function withPathMounts(
  node: NormalizedNode,
  paths: readonly string[],
  reports: readonly HostPathReport[],
): NormalizedNode {
  const known = new Map(node.pathMounts.map((each) => [each.path, each]));
  const found = new Map(reports.map(({ mountPoint, path }) => [path, mountPoint?.slice(0, HOST_PATH_LENGTH_MAX)]));
  const pathMounts = paths.toSorted().flatMap((path): PathMount | readonly [] => {
    const [before, mountPoint] = [known.get(path), found.get(path)];
    if (mountPoint === undefined) return before ?? [];
    if (before !== undefined && isUnmounted(before, mountPoint)) return { ...before, unmounted: true };
    return mountPoint === "/" ? [] : { path, mountPoint, unmounted: false };
  });
  return equalValues(pathMounts, node.pathMounts) ? node : { ...node, pathMounts };
}

export function unmountedAt(node: NormalizedNode | undefined, path: string): PathMount | undefined {
  return node?.pathMounts.find((each) => each.unmounted && each.path === path);
}

/** Accepts whatever the node now has at the path. */
export function forgetMount(tx: WriteTx, { nodeId, path }: { readonly nodeId: string; readonly path: string }): void {
  const node = tx.nodes.get(nodeId);
  if (node?.pathMounts.some((each) => each.path === path) === true)
    tx.nodes.update({ ...node, pathMounts: node.pathMounts.filter((each) => each.path !== path) });
}
