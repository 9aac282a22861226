// Keeps a task off a node where its files are known to be absent, as when a disk is not mounted. Unlike the rules for
// homes, this also covers readers, global services and replicas that have a copy on each node. Read-only.

import { shellWord } from "../../../proto/base/shell.ts";
import { plural } from "../../../proto/base/text.ts";
import type { NormalizedNode, NormalizedService } from "../../../proto/model/objects.ts";
import { dataTitle } from "../../../proto/model/volume/host-path.ts";
import { mountedBy } from "../../../proto/model/volume/storage.ts";
import type { Filter } from "../placement/filters.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { copyId } from "./copies.ts";
import { unmountedAt, usedPathsOf } from "./host-paths/path-mounts.ts";
import { waitsForVolumes } from "./obstacle.ts";
import { type VolumeTask, usesOf } from "./uses.ts";

/** The volumes and host paths that the task must not start without. */
export function expectedData(tx: ReadTx, service: NormalizedService, task: VolumeTask): readonly string[] {
  const names = [...new Set(mountedBy(task)), ...usedPathsOf(task)];
  return names.length > 0 && waitsForVolumes(tx, service) ? names : [];
}

export function absentDataFilters(tx: ReadTx, task: VolumeTask): readonly Filter[] {
  const service = task.spec.container.mounts.length === 0 ? undefined : tx.services.get(task.serviceId);
  if (service === undefined) return [];
  const owned = usesOf(service, task).flatMap(({ isOwner, name }) => (isOwner ? name : []));
  return expectedData(tx, service, task).map((name) => {
    // If the task owns the volume, filter.ts already keeps it off a missing home, and gives better advice, which names
    // the replicas and backups. So a missing copy counts here only for the task's other volumes.
    const isMissing = ({ id: nodeId }: NormalizedNode): boolean =>
      !owned.includes(name) && tx.volumes.get(copyId({ name, nodeId }))?.missing === true;
    const isAbsent = (node: NormalizedNode): boolean => unmountedAt(node, name) !== undefined || isMissing(node);
    const remedy = `mount its disk or file server, or start without the files with "tsswarm volume forget ${shellWord(name)}"`;
    return {
      accepts: ({ node }) => !isAbsent(node),
      reason: (count) => `${dataTitle(name)} missing on ${count} ${plural(count, "node")}: ${remedy}`,
      refusals: ({ node }) => (isAbsent(node) ? [{ message: `${dataTitle(name)} is missing`, remedy }] : []),
    };
  });
}
