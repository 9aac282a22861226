// The dispatcher's volume calls. Validates a node's report and stores it in as many transactions as needed.

import { invalid } from "../../../proto/base/errors.ts";
import { NodeStatus_State } from "../../../proto/gen/objects.ts";
import {
  type NeededVolumesResponse,
  type ReportVolumesRequest,
  type ReportVolumesResponse,
  VolumeDisk_State,
  type VolumeReport,
} from "../../../proto/gen/volumes.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";
import { canBeRetired } from "../../../proto/model/volume/epoch.ts";
import { isVolumeReplica } from "../../../proto/model/volume/replica-health.ts";
import { VOLUME_PAGE_MAX } from "../../../proto/model/volume/volume.ts";
import type { Store } from "../../persistence/store/store.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { copyOn, hostOf, isHome } from "../volumes/copies.ts";
import { existingCopies } from "../volumes/existing.ts";
import { isOutdated } from "../volumes/epochs/blocked.ts";
import { VolumeNames, currentAndPreviousMounts, plannedServices } from "../volumes/names.ts";
import { isSurplus } from "../volumes/replicas/surplus.ts";
import { endReport, storeReports, withAbsent } from "../volumes/reports.ts";

const NAME_LENGTH_MAX = 255;

/** `sessionNode` throws once the session has ended, so an old report never overwrites a newer one. */
export async function reportVolumes(
  store: Pick<Store, "update">,
  request: ReportVolumesRequest,
  sessionNode: () => string,
): Promise<ReportVolumesResponse> {
  checkNames(request.volumes.map(({ name }) => name));
  let rest: readonly VolumeReport[] | undefined;
  let outdated: readonly string[] = [];
  do {
    const due = rest;
    rest = await store.update((tx) => {
      const nodeId = sessionNode();
      const left = storeReports(tx, nodeId, due ?? withAbsent(tx, nodeId, request));
      outdated = request.volumes.filter((report) => isReplaced(tx, nodeId, report)).map(({ name }) => name);
      if (left.length === 0 && request.complete?.through === "") endReport(tx, nodeId);
      return left;
    });
  } while (rest.length > 0);
  return { stored: true, ...(outdated.length > 0 ? { outdated: { names: outdated } } : {}) };
}

function isReplaced(tx: ReadTx, nodeId: string, { disk, name }: VolumeReport): boolean {
  const copy = disk && tx.volumes.byName(name).find((each) => each.nodeId === nodeId);
  return copy !== undefined && isOutdated(tx, copy);
}

export function neededVolumes(view: ReadTx, node: NormalizedNode, names: readonly string[]): NeededVolumesResponse {
  checkNames(names);
  const servicesOf = new VolumeNames(view, currentAndPreviousMounts, plannedServices(view)).on(node);
  const isNeeded = (name: string): boolean => {
    const copy = copyOn(view, node, name);
    const jobs = view.volumeJobs.byVolume(name);
    if (jobs.some(({ nodeId, work }) => nodeId === node.id && work?.$case === "replicate")) return true;
    if (isVolumeReplica(copy)) return !isSurplus(view, copy);
    return servicesOf(name).length > 0 && !wasMovedAway(view, node, name);
  };
  const hosts = (name: string): readonly string[] =>
    existingCopies(view, name).flatMap((copy) => (copy.nodeId === node.id || copy.shared ? [] : hostOf(view, copy)));
  return {
    names: names.filter(isNeeded),
    elsewhere: names.length === 1 ? { names: names.flatMap(hosts).sort() } : undefined,
    superseded: names.filter((name) => isSuperseded(view, node, name)),
  };
}

/** Whether the node's copy is retired, and the copy that replaced it is known to exist. */
function wasMovedAway(view: ReadTx, node: NormalizedNode, name: string): boolean {
  return copyOn(view, node, name).disk?.state === VolumeDisk_State.RETIRED && isSuperseded(view, node, name);
}

/** Whether a ready node has the current copy, with everything that this node's replica or retired copy has. */
function isSuperseded(view: ReadTx, node: NormalizedNode, name: string): boolean {
  const copies = view.volumes.byName(name);
  const own = copies.find(({ nodeId }) => nodeId === node.id);
  if (own?.disk === undefined || canBeRetired(own) || own.disk.diverged || isHome(own)) return false;
  const { lineage, state } = own.disk;
  // A replica has the epoch of its home.
  const epoch = own.disk.epoch - (state === VolumeDisk_State.REPLICA ? 1 : 0);
  return copies.some(
    ({ disk, missing, nodeId }) =>
      disk?.state === VolumeDisk_State.ACTIVE &&
      disk.lineage === lineage &&
      disk.epoch > epoch &&
      !missing &&
      view.nodes.get(nodeId)?.status.state === NodeStatus_State.READY,
  );
}

function checkNames(names: readonly string[]): void {
  if (names.length <= VOLUME_PAGE_MAX && names.every((name) => name !== "" && name.length <= NAME_LENGTH_MAX)) return;
  throw invalid(`a call can name at most ${VOLUME_PAGE_MAX} volumes, each with 1 to ${NAME_LENGTH_MAX} characters`);
}
