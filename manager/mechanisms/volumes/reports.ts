// Applies a node's volume report to the stored records, writing only what differs.

import { equalValues } from "../../../proto/base/equal.ts";
import { HostStorage, type ReportVolumesRequest, type VolumeReport } from "../../../proto/gen/volumes.ts";
import type { NormalizedNode, NormalizedVolumeCopy } from "../../../proto/model/objects.ts";
import { awaitsActivation } from "../../../proto/model/volume/epoch.ts";
import { VOLUMES_MAX } from "../../../proto/model/volume/volume.ts";
import { isHostPath } from "../../../proto/model/volume/host-path.ts";
import { HOST_PATH_HOMES } from "../../../proto/model/features.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";
import { copyOn, isHome, putCopies, withoutHome } from "./copies.ts";
import { withConflict } from "./epochs/conflicts.ts";
import { awaitsFirstReport, isMarkedVolume } from "./first-data.ts";
import { withReportedOrigin } from "./origin.ts";
import { withSurvivorConflict } from "./recovery/survivors.ts";
import { isPluginName } from "../../../proto/model/volume/drivers.ts";
import { limitedExport } from "./host-paths/exports.ts";

/** Leaves room in a transaction for the cluster and the node. */
const CHANGES_MAX = 190;
/** The limit per node: its volumes, plus as many missing ones. */
const RECORDS_MAX = 2 * VOLUMES_MAX;
const STACK_LENGTH_MAX = 255;
const PATH_LENGTH_MAX = 4_095;
const HASH_LENGTH_MAX = 128;

/** Returns a page's reports, plus an absent report for each recorded volume that a complete page omits. */
export function withAbsent(
  tx: ReadTx,
  nodeId: string,
  { complete, volumes }: Pick<ReportVolumesRequest, "complete" | "volumes">,
): readonly VolumeReport[] {
  if (complete === undefined) return volumes;
  const { after, through } = complete;
  const listed = new Set(volumes.map(({ name }) => name));
  const absent = tx.volumes
    .byNode(nodeId)
    .filter(({ name }) => name > after && (through === "" || name <= through) && !listed.has(name) && !isHostPath(name))
    .map(({ name }) => ({ name, removed: false, present: false, hasData: false, shared: false }));
  return [...volumes, ...absent];
}

/** Stores as many reports as fit in the transaction and returns the rest. */
export function storeReports(tx: WriteTx, nodeId: string, reports: readonly VolumeReport[]): readonly VolumeReport[] {
  const node = tx.nodes.get(nodeId);
  if (node === undefined) return [];
  const isFull = tx.volumes.byNode(nodeId).length >= RECORDS_MAX;
  for (const [index, report] of reports.entries()) {
    if (!storeReport(tx, { node, isFull }, report)) return reports.slice(index);
  }
  return [];
}

/** Call this once the last page of a complete report is stored. */
export function endReport(tx: WriteTx, nodeId: string): void {
  const node = tx.nodes.get(nodeId);
  if (node?.volumesUnreported === true) tx.nodes.update({ ...node, volumesUnreported: false });
}

/** Returns false if the transaction is full. The copy's own record is written last, so the report can be retried. */
function storeReport(
  tx: WriteTx,
  { isFull, node }: { readonly isFull: boolean; readonly node: NormalizedNode },
  report: VolumeReport,
): boolean {
  const copy = copyOn(tx, node, report.name);
  const isStored = tx.volumes.get(copy.id) !== undefined;
  if ((!isStored && isFull) || isHostPath(report.name)) return true;
  for (const other of report.removed && isHome(copy) && !awaitsStagedCopy(copy) ? withoutHome(tx, copy) : []) {
    if (other.id === copy.id) continue;
    if (!tx.fits(CHANGES_MAX, [other])) return false;
    putCopies(tx, [other]);
  }
  const stack = report.stack?.slice(0, STACK_LENGTH_MAX);
  const directory =
    stack === undefined
      ? undefined
      : report.directory && {
          path: report.directory.path.slice(0, PATH_LENGTH_MAX),
          content: report.directory.content.slice(0, HASH_LENGTH_MAX),
          changedAtMs: report.directory.changedAtMs,
        };
  const hostStorage = tx.allows(HOST_PATH_HOMES) ? report.hostStorage : undefined;
  const fileExport = tx.allows(HOST_PATH_HOMES) ? limitedExport(report.fileExport) : undefined;
  const driver = tx.allows(HOST_PATH_HOMES) && isPluginName(report.driver ?? "") ? report.driver : undefined;
  const isOther = report.removed || (copy.expiryId !== undefined && !isMarkedVolume(copy, report));
  const after = report.present
    ? withConflict(
        tx,
        node,
        present(isOther ? blank(copy) : copy, { ...report, stack, directory, hostStorage, fileExport, driver }),
      )
    : absent(copy, report);
  const next =
    after !== undefined && report.present ? withReportedOrigin({ before: copy, after }, report, tx.atMs) : after;
  if (next === undefined ? !isStored : isStored && isSame(next, copy)) return true;
  if (!tx.fits(CHANGES_MAX, [copy])) return false;
  if (next === undefined) tx.volumes.remove(copy.id);
  else putCopies(tx, [isStored ? next : withSurvivorConflict(tx, next)]);
  return true;
}

function blank(copy: NormalizedVolumeCopy): NormalizedVolumeCopy {
  // The staged copy of a pending activation does not depend on the volume that it replaces.
  if (awaitsStagedCopy(copy)) return { ...copy, disk: undefined };
  const epochs = {
    disk: undefined,
    activation: undefined,
    retirement: undefined,
    expiryId: undefined,
    hostStorage: undefined,
    fileExport: undefined,
  };
  return { ...copy, ...epochs, homeOf: [], needs: [], hasData: false, stale: false, missing: false, inConflict: false };
}

function awaitsStagedCopy(copy: NormalizedVolumeCopy): boolean {
  return awaitsActivation(copy) && copy.activation?.stagedId !== "";
}

function present(copy: NormalizedVolumeCopy, report: VolumeReport): NormalizedVolumeCopy {
  const { directory, disk, hasData, shared, stack } = report;
  if (shared)
    return external(
      { ...copy, driver: report.driver, fileExport: report.fileExport ?? copy.fileExport },
      report.hostStorage ?? copy.hostStorage,
    );
  // An empty volume recreated under the same name is not the lost one.
  const isRecreated = (disk?.epoch ?? 0) === 0 && (copy.disk?.epoch ?? 0) > 0;
  const isLost = !hasData && (isRecreated || (copy.missing && (disk?.epoch ?? 0) === 0));
  const missing = isLost && copy.hasData && isHome(copy) && !awaitsActivation(copy);
  // A missing home keeps its lineage, which identifies its replicas.
  if (missing) return { ...copy, missing, reported: true, shared };
  const isReplicated = (disk?.replicatedAtMs ?? 0) > 0;
  // The disk had reached the activation's epoch and is now behind it, so an older directory was put back by hand. The
  // activation is dropped, or it would wait for a staged copy that is long gone.
  const isUndone = !awaitsActivation(copy) && awaitsActivation({ ...copy, disk });
  const activation = isUndone ? undefined : copy.activation;
  return {
    ...copy,
    activation,
    disk,
    hasData: copy.hasData || hasData || isReplicated,
    missing,
    reported: true,
    shared,
    stack,
    directory,
    driver: undefined,
    hostStorage: undefined,
    fileExport: undefined,
  };
}

/**
 * Returns the record of a volume whose data is outside the node's directory of volumes. It is shared storage and has no
 * home, unless the data is on one of the node's own devices.
 */
function external(copy: NormalizedVolumeCopy, hostStorage: HostStorage | undefined): NormalizedVolumeCopy {
  const found = { ...copy, missing: false, reported: true };
  if (hostStorage !== HostStorage.LOCAL) return { ...found, homeOf: [], stale: false, shared: true, hostStorage };
  // The volume was on a file server and now looks local, so the server is not mounted. The bare mount point must not be
  // taken for the data.
  if (copy.hostStorage === HostStorage.FILE_SERVER) return { ...found, missing: true };
  return { ...found, shared: false, hostStorage };
}

function absent(copy: NormalizedVolumeCopy, { removed }: VolumeReport): NormalizedVolumeCopy | undefined {
  if (removed ? awaitsStagedCopy(copy) : awaitsActivation(copy)) return { ...copy, disk: undefined };
  // A replaced copy on a disk that is not mounted must still be retired when it returns.
  if (!removed && copy.retirement !== undefined) return { ...copy, hasData: false, missing: false, reported: false };
  if (removed || !(isHome(copy) || awaitsFirstReport(copy))) return undefined;
  // A record derived from a task may exist before the node has created the volume.
  return copy.reported ? { ...copy, missing: true } : copy;
}

function isSame(a: NormalizedVolumeCopy, b: NormalizedVolumeCopy): boolean {
  const flags = [
    "hasData",
    "hostStorage",
    "driver",
    "inConflict",
    "missing",
    "reported",
    "shared",
    "stack",
    "stale",
    "origin",
    "createdAtMs",
  ] as const;
  const messages = ["disk", "activation", "retirement", "directory", "fileExport"] as const;
  if (!messages.every((field) => equalValues(a[field], b[field]))) return false;
  return a.homeOf.length === b.homeOf.length && flags.every((flag) => a[flag] === b[flag]);
}
