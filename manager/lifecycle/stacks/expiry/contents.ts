// Selects the volumes and images that go with an expired stack. They are selected once, while no other stack can have
// its name, so a node that returns later deletes exactly these.

import { tagOfImage } from "../../../../proto/model/image/reference.ts";
import type { NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import type { NormalizedExpiry } from "../../../../proto/model/service/expiry.ts";
import { isTemplate } from "../../../../proto/model/task/template.ts";
import { roleAmong } from "../../../mechanisms/trash/items.ts";
import { isRestoredAside, skipsTrash } from "../../services/ownership/stack-expiry.ts";
import { imageNeeds } from "../../../persistence/store/image-needs.ts";
import { isOnDownNode } from "../../../persistence/store/lookups.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { copyId } from "../../../mechanisms/volumes/copies.ts";
import { activationErrorOf } from "../../../mechanisms/volumes/epochs/jobs.ts";
import { createJob } from "../../../mechanisms/volumes/jobs.ts";
import { VolumeNames, currentAndPreviousMounts, plannedServices } from "../../../mechanisms/volumes/names.ts";
import { originOf } from "../../../mechanisms/volumes/origin.ts";
import { type Turn, write } from "../rollout/turn.ts";
import { SWITCHING, copyChangeOf } from "../../../mechanisms/volumes/operations/sources.ts";
import { TRASH } from "../../../../proto/model/features.ts";

/**
 * Limits the jobs that pile up for a node that stays down. It keeps the images of any stack that expires after that.
 */
const IMAGE_JOBS_PER_NODE_MAX = 100;

/** Whether a copy that is not recorded yet may be about to appear. */
export function awaitsVolumeWork(tx: ReadTx, expiry: NormalizedExpiry): boolean {
  const getsReplica = (name: string): boolean =>
    tx.volumeJobs
      .byVolume(name)
      .filter((job) => job.work?.$case === "replicate" && job.status.error === "" && !isOnDownNode(tx, job))
      .some(({ nodeId }) => tx.volumes.get(copyId({ name, nodeId })) === undefined);
  return ownCopies(tx, expiry).some(({ name }) => isChanging(tx, name) || getsReplica(name));
}

/**
 * Marks the stack's copies for deletion. Each becomes stale and stops being a home, so that the next stack of that name
 * neither waits for it nor starts on it.
 */
export function markVolumes(turn: Turn, expiry: NormalizedExpiry): void {
  const { tx } = turn;
  const mark = { expiryId: expiry.id, stale: true, homeOf: [], activation: undefined, inConflict: false };
  const copies = ownCopies(tx, expiry);
  for (const copy of copies)
    if (!isChanging(tx, copy.name))
      write(turn, () => {
        const remover = {
          author: expiry.author,
          isDeployer: expiry.byDeployer,
          removalId: expiry.id,
          role: roleAmong(copies, copy),
        };
        tx.volumes.update({ ...copy, ...mark, markedRemoval: { remover, skipsTrash: skipsTrash(expiry, copy) } });
        endBackupSeries(tx, copy);
      });
}

/**
 * Forgets that the volume's backups came from this copy. The next stack of that name is meant to start empty, so its
 * different data must raise no alert.
 */
function endBackupSeries(tx: WriteTx, copy: NormalizedVolumeCopy): void {
  for (const state of tx.backupStates.all())
    if (state.volume === copy.name && state.origin === originOf(copy))
      tx.backupStates.update({ ...state, origin: "", earlier: undefined });
}

export function removeImages(turn: Turn, { id, images: built, sinceMs }: NormalizedExpiry): void {
  const { tx } = turn;
  // A stack that got its expiry by force is in the trash, and needs its images for a restore.
  if (built.length === 0 || (sinceMs === 0 && tx.allows(TRASH))) return;
  const shared = new Set(imageNeeds(tx).map(({ container }) => tagOfImage(container.image.replace(/@.*/, ""))));
  const images = built.map(({ digest, tag }) => ({ digest, tag: shared.has(tag) ? "" : tag }));
  const work = { $case: "removeImages", value: { images } } as const;
  for (const { id: nodeId } of tx.nodes.all()) {
    const jobs = tx.volumeJobs.byNode(nodeId).filter((job) => job.work?.$case === work.$case);
    if (jobs.length < IMAGE_JOBS_PER_NODE_MAX && !jobs.some(({ ownerId }) => ownerId === id))
      write(turn, () => createJob(tx, { id: turn.newId(), ownerId: id, volume: "", nodeId, work }));
  }
}

/**
 * The copies to delete, which are found by the stack's label. A volume gets that label only when it is created, and
 * nodes report none for devices and plugins, so volumes that the stack merely mounted stay.
 */
function ownCopies(tx: ReadTx, expiry: NormalizedExpiry): readonly NormalizedVolumeCopy[] {
  const { byDeployer, externalVolumes, sinceMs, stack } = expiry;
  const names = new VolumeNames(tx, currentAndPreviousMounts, plannedServices(tx));
  const hasPrefix = (name: string): boolean => name.startsWith(`${stack}_`);
  const isExternal = (name: string): boolean =>
    externalVolumes.some((source) =>
      isTemplate(source) ? name.startsWith(source.replace(/\{\{.*/s, "")) : name === source,
    );
  const mustStay = ({ createdAtMs = -1, homeOf, name, nodeId }: NormalizedVolumeCopy): boolean =>
    createdAtMs < sinceMs ||
    isExternal(name) ||
    (byDeployer && !hasPrefix(name)) ||
    !homeOf.every(hasPrefix) ||
    names.on(tx.nodes.get(nodeId) ?? { id: nodeId })(name).length > 0;
  const copies = tx.volumes.all().filter((copy) => copy.stack === stack && !copy.shared && copy.expiryId === undefined);
  const staying = new Set(copies.filter((copy) => mustStay(copy) || isRestoredAside(tx, copy)).map(({ name }) => name));
  return copies.filter(({ name }) => !staying.has(name));
}

function isChanging(tx: ReadTx, name: string): boolean {
  const kind = copyChangeOf(tx, name)?.kind;
  if (kind === undefined || !SWITCHING.includes(kind)) return kind !== undefined;
  // An activation may never end if its node is down, or has lost the volume. Only a staged one can still add a copy.
  const isStuck = (copy: NormalizedVolumeCopy): boolean =>
    isOnDownNode(tx, copy) || (copy.activation?.stagedId === "" && activationErrorOf(tx, copy) !== "");
  return !tx.volumes.byName(name).some(isStuck);
}
