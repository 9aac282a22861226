// Removes the anonymous volumes of a service that never worked and whose creation is undone, because the next service
// of that name would continue with them, such as a database that was initialized with the wrong password. Named volumes
// stay: the user may have put data there.

import type { UnixMs } from "../../../proto/base/clock.ts";
import type { Mount } from "../../../proto/gen/specs.ts";
import type { VolumeReport } from "../../../proto/gen/volumes.ts";
import type { NormalizedService, NormalizedVolumeCopy } from "../../../proto/model/objects.ts";
import { RAN_WELL_MIN_MS, ranMs } from "../../../proto/model/task/early-exit.ts";
import { slotLabel } from "../../../proto/model/task/name.ts";
import { isNamedAnonymous } from "../../../proto/model/volume/anonymous.ts";
import { withMounts } from "../../../proto/model/image/mounted-images.ts";
import type { WriteTx } from "../../persistence/store/tx.ts";
import { copyOn, putCopies } from "./copies.ts";
import { VolumeNames, currentAndPreviousMounts } from "./names.ts";
import { copyChangeOf } from "./operations/sources.ts";

/**
 * A volume's creation time comes from its node's clock, which may be this far behind. A volume that seems older than
 * that existed before the service and is not deleted, even if its record is new.
 */
const CLOCK_SKEW_MS = 60_000;
/** The volumes of an older service are never deleted: its task may be in use although it never became healthy. */
const AGE_MAX_MS = 1_800_000;
/** All copies are marked in the transaction that removes the service, so their number is limited. */
const COPIES_MAX = 150;

/**
 * Call it once the service is marked for removal. It marks the volumes that were created since `sinceMs` and that no
 * other service mounts, and stacks/expiry/deletion-pass.ts deletes them.
 */
export function discardFirstData(tx: WriteTx, service: NormalizedService, sinceMs: UnixMs): void {
  const { id, revision, spec } = service;
  const mounts = spec.task.container.mounts.filter(isNamedAnonymous);
  // A revision above 1 means that a user has updated the service, and may rely on its data.
  if (mounts.length === 0 || revision > 1) return;
  if (tx.atMs - service.meta.createdAtMs > AGE_MAX_MS || mayHaveServed(tx, service)) return;
  const [own, others] = [
    new VolumeNames(tx, () => [], [{ id, spec: withMounts(spec, mounts) }]),
    new VolumeNames(tx, currentAndPreviousMounts),
  ];
  const unrecorded = unrecordedCopies(tx, id, mounts);
  const isNew = (copy: NormalizedVolumeCopy): boolean =>
    (copy.meta.createdAtMs >= sinceMs || unrecorded.has(copy.id)) &&
    isPlainSince({ ...copy, createdAtMs: copy.createdAtMs ?? Infinity }, sinceMs);
  const prefixes = mounts.map(({ source }) => source.replace(/\{\{.*/s, ""));
  const candidates = tx.volumes.all().filter(({ name }) => prefixes.some((prefix) => name.startsWith(prefix)));
  let count = 0;
  for (const [name, copies] of Map.groupBy([...candidates, ...unrecorded.values()], (copy) => copy.name)) {
    const isOnlyOwn = ({ nodeId }: NormalizedVolumeCopy): boolean =>
      own.on({ id: nodeId })(name).length > 0 && others.on(tx.nodes.get(nodeId) ?? { id: nodeId })(name).length === 0;
    if (copyChangeOf(tx, name) !== undefined || !copies.every((copy) => isNew(copy) && isOnlyOwn(copy))) continue;
    count += copies.length;
    if (count > COPIES_MAX) return;
    putCopies(
      tx,
      copies.map((copy) => ({ ...copy, expiryId: id, markedRemoval: undefined, stale: true, homeOf: [] })),
    );
  }
}

/** Whether the copy was marked before its node reported it, so that it is unknown if it exists, and since when. */
export function awaitsFirstReport({ createdAtMs, expiryId, reported }: NormalizedVolumeCopy): boolean {
  return expiryId !== undefined && !reported && createdAtMs === undefined;
}

/** Whether the reported volume is the one that the copy's mark is meant for. */
export function isMarkedVolume(copy: NormalizedVolumeCopy, report: VolumeReport): boolean {
  return awaitsFirstReport(copy)
    ? isPlainSince(report, copy.meta.createdAtMs)
    : report.createdAtMs === copy.createdAtMs;
}

function isPlainSince(
  { createdAtMs = -Infinity, disk, shared }: Pick<VolumeReport, "createdAtMs" | "disk" | "shared">,
  sinceMs: UnixMs,
): boolean {
  return createdAtMs >= sinceMs - CLOCK_SKEW_MS && disk === undefined && !shared;
}

/** By ID. A volume without a home, such as a global service's, has no record until its node reports it. */
function unrecordedCopies(
  tx: WriteTx,
  serviceId: string,
  mounts: readonly Mount[],
): ReadonlyMap<string, NormalizedVolumeCopy> {
  const copies = tx.tasks.byService(serviceId).flatMap((task) => {
    const node = tx.nodes.get(task.nodeId);
    const names = mounts.map(({ source }) => source.replace("{{.Task.Slot}}", slotLabel(task)));
    return node === undefined ? [] : names.map((name) => copyOn(tx, node, name));
  });
  return new Map(copies.filter(({ id }) => tx.volumes.get(id) === undefined).map((copy) => [copy.id, copy]));
}

/**
 * Whether a task may have run long enough to hold real data. Tasks that were deleted from the history are assumed to
 * have run from the creation of the service until that of the oldest remaining task.
 */
function mayHaveServed(tx: WriteTx, { id, meta }: NormalizedService): boolean {
  return tx.tasks.byService(id).some((task) => {
    const isOldest = task.generation > 1 && tx.tasks.bySlot(task).every((each) => each.generation >= task.generation);
    const forgottenMs = isOldest ? task.meta.createdAtMs - meta.createdAtMs : 0;
    return Math.max(forgottenMs, ranMs({ ...task, endedAtMs: task.endedAtMs || tx.atMs })) >= RAN_WELL_MIN_MS;
  });
}
