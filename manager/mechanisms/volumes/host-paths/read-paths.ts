// Keeps a task that reads a host path, or is the first to write to it, on the nodes that have files there. Any other
// node would create an empty directory, as Compose asks it to, or has only the mount point of their disk. If no node
// has files, the task may run anywhere.

import { cached } from "../../../../proto/base/cached.ts";
import type { UnixMs } from "../../../../proto/base/clock.ts";
import { equalValues } from "../../../../proto/base/equal.ts";
import { plural, shortList } from "../../../../proto/base/text.ts";
import type { ReadPaths } from "../../../../proto/gen/objects.ts";
import { type Mount, Mount_Type, type ServiceSpec } from "../../../../proto/gen/specs.ts";
import { type HostPathReport, HostStorage } from "../../../../proto/gen/volumes.ts";
import { levelOfVersion } from "../../../../proto/model/levels.ts";
import { isMigrated } from "../../../../proto/model/migrated.ts";
import { nodeName } from "../../../../proto/model/node.ts";
import {
  type NormalizedNode,
  type NormalizedServiceSpec,
  type NormalizedTask,
  normalizeServiceSpec,
} from "../../../../proto/model/objects.ts";
import { isGlobal } from "../../../../proto/model/service/mode.ts";
import { meetsPlacement } from "../../../../proto/model/service/placement.ts";
import { isTemplate } from "../../../../proto/model/task/template.ts";
import { dataSourceOf, declaredMount, isSingleReplica, storageKindOf } from "../../../../proto/model/volume/storage.ts";
import { type Filter, isAvailable } from "../../placement/filters.ts";
import { activeDeploymentSteps, liveServices } from "../../../persistence/store/lookups.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { isHome } from "../copies.ts";
import { upcomingServices } from "../links/group.ts";
import { requirementsOf } from "../requirements.ts";
import { hasStarted } from "../uses.ts";
import { unmountedAt } from "./path-mounts.ts";

const LEVEL = 5;
/** Two rounds of reports. A node that has not reported by then cannot examine the path, and is not excluded. */
const REPORT_MS = 10_000;
const NODES_NAMED_MAX = 3;

const pathsOfSpecs = new WeakMap<ServiceSpec, readonly string[]>();

/** `mounts` may be a task's, which can be older than the service's. */
function readPathsOf(
  spec: NormalizedServiceSpec,
  mounts: readonly Mount[] = spec.task.container.mounts,
): readonly string[] {
  return mounts
    .filter(({ type }) => type === Mount_Type.BIND)
    .map((mount) => declaredMount(spec, mount))
    .filter(({ readOnly, volumeSingleCopy }) => readOnly || volumeSingleCopy === true || isSingleReplica(spec))
    .filter((mount) => storageKindOf(mount) === "host" && mount.volumePerNode !== true && !isTemplate(mount.source))
    .flatMap((mount) => (isGlobal(spec) ? [] : dataSourceOf(mount)));
}

function createdPathsOf(spec: NormalizedServiceSpec): readonly string[] {
  return readPathsOf(
    spec,
    spec.task.container.mounts.filter(({ bindCreateSrc }) => bindCreateSrc),
  );
}

/** Includes those of deploys in progress, because an earlier service may choose the node for a later one. */
export function allReadPaths(view: ReadTx): readonly string[] {
  const specs = [
    ...liveServices(view).map(({ spec }) => spec),
    ...activeDeploymentSteps(view).flatMap(({ service }) => service ?? []),
  ];
  return specs.flatMap((spec) => cached(pathsOfSpecs, spec, () => readPathsOf(normalizeServiceSpec(spec))));
}

/** Returns `node` itself if the report changes nothing. What it leaves out, or finds unmounted, stays as it was. */
export function withReadPaths(view: ReadTx, node: NormalizedNode, reports: readonly HostPathReport[]): NormalizedNode {
  if (reports.length === 0) return node;
  const reported = new Map(
    reports
      .filter(({ path }) => unmountedAt(node, path) === undefined)
      .map((each) => [each.path, each.storage !== HostStorage.ABSENT && each.empty !== true]),
  );
  const paths = [...new Set(allReadPaths(view))].sort();
  const having = (has: boolean): readonly string[] =>
    paths.filter((path) => (reported.get(path) ?? hasFiles(node, path)) === has);
  const found: ReadPaths = { withFiles: having(true), withoutFiles: having(false) };
  const readPaths = found.withFiles.length + found.withoutFiles.length === 0 ? undefined : found;
  return equalValues(readPaths, node.readPaths) ? node : { ...node, readPaths };
}

/**
 * A task that its data or its target ties to a node cannot go to the files. If its predecessor ran there with the same
 * path, it goes on as before, so files that appear on another node never stop a service.
 */
export function readPathFiltersOfTask(tx: ReadTx, task: NormalizedTask, isFollower: boolean): readonly Filter[] {
  const service = tx.services.get(task.serviceId);
  const paths = service === undefined ? [] : readPathsOf(service.spec, task.spec.container.mounts);
  if (service === undefined || paths.length === 0) return [];
  const isTied = isFollower || requirementsOf(tx, service, task).length > 0;
  const earlier = isTied ? tx.tasks.bySlot(task).filter(hasStarted) : [];
  return paths.flatMap((path) => {
    const readers = earlier.filter(({ spec }) => readPathsOf(service.spec, spec.container.mounts).includes(path));
    return readPathFilters(tx, service.spec, [path]).map((filter): Filter => {
      const hasRun = (nodeId: string): boolean => readers.some((each) => each.nodeId === nodeId);
      return {
        ...filter,
        accepts: (load) => hasRun(load.node.id) || filter.accepts(load),
        refusals: (load) => (hasRun(load.node.id) ? [] : filter.refusals(load)),
      };
    });
  });
}

export function readPathFilters(
  tx: ReadTx,
  spec: NormalizedServiceSpec,
  paths: readonly string[] = readPathsOf(spec),
): readonly Filter[] {
  return paths.flatMap((path) => {
    const holders = allowedNodes(tx, spec).filter((node) => hasFiles(node, path) === true);
    if (holders.length === 0 || followsRecords(tx, spec, path)) return [];
    // A directory that someone created may be meant to be empty, unless another node mounts a file system for it.
    const isOnMount = holders.some(({ pathMounts }) => pathMounts.some((each) => each.path === path));
    if (!isOnMount && !createdPathsOf(spec).includes(path)) return [];
    const rejection = {
      message: `host path ${path} has files only on ${shortList(holders.map(nodeName).sort(), NODES_NAMED_MAX)}`,
      remedy: "copy them to this node, or add the mount option per-node to start without them",
    };
    return {
      accepts: ({ node }) => hasFiles(node, path) !== false,
      reason: (count) => `host path ${path} missing or empty on ${count} ${plural(count, "node")}`,
      refusals: ({ node }) => (hasFiles(node, path) === false ? [rejection] : []),
    };
  });
}

/** Until when the task waits for nodes to report the paths that it, or a service deployed with it, reads. */
export function pathReportsDueAt(tx: ReadTx, task: NormalizedTask): UnixMs {
  const service = task.spec.container.mounts.length === 0 ? undefined : tx.services.get(task.serviceId);
  if (service === undefined || isGlobal(service.spec) || !isMigrated(tx, LEVEL)) return 0;
  const silent = [service, ...upcomingServices(tx, service)].flatMap(({ spec }) => {
    const paths = readPathsOf(spec).filter((path) => !followsRecords(tx, spec, path));
    const nodes = paths.length === 0 ? [] : allowedNodes(tx, spec);
    return (nodes.length > 1 ? nodes : [])
      .filter((node) => isAvailable(node) && levelOfVersion(node.description.engineVersion) >= LEVEL)
      .filter((node) => paths.some((path) => hasFiles(node, path) === undefined));
  });
  // The nodes were asked when the service changed, so one that never reports does not delay every restart and failover.
  const askedAtMs = Math.min(task.meta.createdAtMs, service.meta.updatedAtMs);
  return silent.reduce((at, { meta }) => Math.max(at, meta.createdAtMs + REPORT_MS, askedAtMs + REPORT_MS), 0);
}

/**
 * A reader follows the home of a path that a service writes to, even while that is empty. A writer follows any record,
 * because the files that a node has may be those of a home that was given up.
 */
function followsRecords(tx: ReadTx, { task }: NormalizedServiceSpec, path: string): boolean {
  const isWriter = task.container.mounts.some((mount) => !mount.readOnly && dataSourceOf(mount) === path);
  return tx.volumes.byName(path).some((copy) => isWriter || isHome(copy));
}

/** Undefined if the node has not reported the path. */
function hasFiles({ readPaths }: NormalizedNode, path: string): boolean | undefined {
  if (readPaths?.withFiles.includes(path) === true) return true;
  return readPaths?.withoutFiles.includes(path) === true ? false : undefined;
}

function allowedNodes(tx: ReadTx, { task }: NormalizedServiceSpec): readonly NormalizedNode[] {
  return tx.nodes.all().filter((node) => meetsPlacement(node, task.placement));
}
