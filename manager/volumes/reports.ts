// What a node's report about its volumes changes in the records. Only what differs is written.

import type { ReportVolumesRequest, VolumeReport } from "../../proto/gen/volumes.ts";
import { VOLUME_HOMES } from "../../proto/model/features.ts";
import type { WholeNode, WholeVolumeCopy } from "../../proto/model/objects.ts";
import { VOLUMES_MAX } from "../../proto/model/volume.ts";
import type { ReadTx, WriteTx } from "../store/tx.ts";
import { copyOn, isHome, putCopies, withoutHome } from "./copies.ts";

/** Leaves room in a transaction for the cluster's own object. */
const CHANGES_MAX = 190;
/** Of one node: its volumes, and as many that it has lost. */
const RECORDS_MAX = 2 * VOLUMES_MAX;

/** The reports of a page, and one for each recorded volume that a complete page leaves out. */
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
    .filter(({ name }) => name > after && (through === "" || name <= through) && !listed.has(name))
    .map(({ name }) => ({ name, removed: false, present: false, hasData: false, shared: false }));
  return [...volumes, ...absent];
}

/**
 * Stores as many reports as fit into the transaction and returns the rest, for the next one. Returns undefined, and stores nothing,
 * while a manager is too old.
 */
export function storeReports(
  tx: WriteTx,
  nodeId: string,
  reports: readonly VolumeReport[],
): readonly VolumeReport[] | undefined {
  if (!tx.allows(VOLUME_HOMES)) return undefined;
  const node = tx.nodes.get(nodeId);
  if (node === undefined) return [];
  const isFull = tx.volumes.byNode(nodeId).length >= RECORDS_MAX;
  for (const [index, report] of reports.entries()) {
    if (!storeReport(tx, { node, isFull }, report)) return reports.slice(index);
  }
  return [];
}

/** False if the transaction is full. The copy's own record is written last, so the report can be stored again. */
function storeReport(
  tx: WriteTx,
  { isFull, node }: { readonly isFull: boolean; readonly node: WholeNode },
  report: VolumeReport,
): boolean {
  const copy = copyOn(tx, node, report.name);
  const isStored = tx.volumes.get(copy.id) !== undefined;
  if (!isStored && isFull) return true;
  for (const other of report.removed && isHome(copy) ? withoutHome(tx, copy) : []) {
    if (other.id === copy.id) continue;
    if (!tx.fits(CHANGES_MAX, [other])) return false;
    putCopies(tx, [other]);
  }
  const next = report.present ? present(report.removed ? blank(copy) : copy, report) : absent(copy, report);
  if (next === undefined ? !isStored : isStored && isSame(next, copy)) return true;
  if (!tx.fits(CHANGES_MAX, [copy])) return false;
  if (next === undefined) tx.volumes.remove(copy.id);
  else putCopies(tx, [next]);
  return true;
}

function blank(copy: WholeVolumeCopy): WholeVolumeCopy {
  return { ...copy, homeOf: [], hasData: false, stale: false, missing: false };
}

function present(copy: WholeVolumeCopy, { hasData, shared }: VolumeReport): WholeVolumeCopy {
  if (shared) return { ...copy, homeOf: [], stale: false, missing: false, reported: true, shared };
  // An empty volume that something created under the same name is not the lost one.
  const missing = copy.missing && copy.hasData && !hasData && isHome(copy);
  return { ...copy, hasData: copy.hasData || hasData, missing, reported: true, shared };
}

function absent(copy: WholeVolumeCopy, { removed }: VolumeReport): WholeVolumeCopy | undefined {
  if (removed || !isHome(copy)) return undefined;
  // A record that was derived from a task may be ahead of the node, which has yet to create the volume.
  return copy.reported ? { ...copy, missing: true } : copy;
}

function isSame(a: WholeVolumeCopy, b: WholeVolumeCopy): boolean {
  const flags = ["hasData", "missing", "reported", "shared", "stale"] as const;
  return a.homeOf.length === b.homeOf.length && flags.every((flag) => a[flag] === b[flag]);
}
