// Takes volume restores through their phases, and withdraws the activations that failed ones have left.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import { VolumeRestore_Phase as Phase } from "../../../../proto/gen/backups.ts";
import type { NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { restoreHoldOf } from "../../../../proto/model/restore.ts";
import { awaitsActivation } from "../../../../proto/model/volume/epoch.ts";
import type { NormalizedVolumeRestore } from "../../../../proto/model/volume/objects.ts";
import type { Stalls } from "../../../operations/stall-clock.ts";
import { type NewId, type Pass, earlier } from "../../passes/pass.ts";
import type { StoreEvent } from "../../../persistence/store/events.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { copyOn } from "../copies.ts";
import { activationWrites } from "../epochs/activate.ts";
import { WITHDRAWN, withdrawActivation } from "../epochs/withdraw.ts";
import { displacedCopies } from "./restore-displaced.ts";
import { checkDownload } from "./restore-download.ts";
import { type Installation, beginInstall, install } from "./restore-install.ts";
import { reserve, unreservedNodes } from "./restore-reservations.ts";
import {
  type VolumeRestoreStep,
  abandonedCopy,
  endVolumeRestore,
  failedInGroups,
  groupOf,
  isLeftBehind,
  isRestoringVolume,
} from "./restores.ts";

/** How long an ended restore is stored. */
const ENDED_MS = 3_600_000;

const WATCHED_KINDS: ReadonlySet<string> = new Set(["cluster", "node", "volume", "volumeJob", "volumeRestore"]);

export class VolumeRestorePass implements Pass {
  readonly name = "volume restores";
  readonly seesKeptTasks = true;
  readonly #newId: NewId;
  /** The IDs of the copies that await activation. */
  readonly #activating = new Set<string>();
  #isDirty = false;
  #watchesTasks = false;
  #nextAtMs: UnixMs | null = null;

  constructor(newId: NewId) {
    this.#newId = newId;
  }

  observe({ kind, object }: StoreEvent): void {
    this.#isDirty ||= WATCHED_KINDS.has(kind) || (kind === "task" && this.#watchesTasks);
    this.#isDirty ||= kind === "deployment" && object.fill !== undefined;
    if (kind === "volume" && awaitsActivation(object)) this.#activating.add(object.id);
  }

  run(tx: WriteTx, now: UnixMs, limit: number, stalls: Stalls): UnixMs | null {
    if (!this.#isDirty && now < (this.#nextAtMs ?? Infinity)) return this.#nextAtMs;
    for (const id of this.#activating) {
      const copy = tx.volumes.get(id);
      if (copy === undefined || !awaitsActivation(copy)) this.#activating.delete(id);
      else if (isOfFailedRestore(tx, copy)) {
        const replaces = tx.volumes.byName(copy.name).filter(({ retirement }) => retirement !== undefined);
        if (!tx.fits(limit, activationWrites(tx, copy, { services: [], now, replaces }))) return now;
        withdrawActivation(tx, copy, now);
      }
    }
    const times: UnixMs[] = [];
    const restores = tx.volumeRestores.all();
    for (const restore of restores) {
      if (!tx.fits(limit, writesOf(tx, restore, now))) return now;
      times.push(advance(tx, { restore, now, stalls, newId: this.#newId }));
    }
    this.#isDirty = false;
    this.#watchesTasks = restores.some((restore) => restore.stop && isRestoringVolume(restore));
    this.#nextAtMs = earlier(times.filter(Number.isFinite));
    return this.#nextAtMs;
  }
}

/**
 * Whether the copy's pending activation belongs to a restore that has failed. A leader of 0.4.0 can leave one, because
 * it may move the homes before the node has installed the copy. The restore's record may have expired since. The
 * activation is then recognized by `overwrite`, which only restores set, or by being withdrawn already.
 */
function isOfFailedRestore(tx: ReadTx, { activation }: NormalizedVolumeCopy): boolean {
  if (activation === undefined || restoreHoldOf(tx) !== undefined) return false;
  const restore = tx.volumeRestores.get(activation.stagedId);
  return restore === undefined ? activation.overwrite || activation.stagedId === WITHDRAWN : restore.error !== "";
}

/**
 * The most that one step writes, for `tx.fits`. Each unreserved node is a placeholder for the reserve job that it gets.
 */
function writesOf(tx: WriteTx, restore: NormalizedVolumeRestore, now: UnixMs): readonly { readonly id: string }[] {
  const { id, nodeId, services, volume } = restore;
  if (!isRestoringVolume(restore)) return [restore];
  const node = tx.nodes.get(nodeId);
  const copy = node === undefined ? abandonedCopy(tx, restore) : copyOn(tx, node, volume);
  const activation = copy === undefined ? [] : activationWrites(tx, copy, { stagedId: id, services, now });
  return [
    restore,
    ...failedInGroups(tx, volume),
    ...tx.volumeJobs.byOwner(id),
    ...unreservedNodes(tx, restore),
    ...displacedCopies(tx, restore),
    ...activation,
  ];
}

function advance(tx: WriteTx, installation: Installation): UnixMs {
  const { now, restore } = installation;
  if (isRestoringVolume(restore)) {
    const next = restore.phase === Phase.DOWNLOADING ? download(tx, installation) : install(tx, installation);
    if (typeof next === "number") return next;
    endVolumeRestore(tx, restore, { ...next, now });
    return now;
  }
  if (now < restore.phaseAtMs + ENDED_MS) return restore.phaseAtMs + ENDED_MS;
  if (groupOf(tx, restore).some((each) => isLeftBehind(tx, each))) return Infinity;
  // A command that restores many volumes reads the results one after another, so a result is stored until all earlier
  // restores have ended and expired too.
  const earlierOnes = tx.volumeRestores.all().filter(({ meta }) => meta.createdAtMs <= restore.meta.createdAtMs);
  if (earlierOnes.some(isRestoringVolume)) return Infinity;
  const expiresAtMs = Math.max(...earlierOnes.map(({ phaseAtMs }) => phaseAtMs)) + ENDED_MS;
  if (now < expiresAtMs) return expiresAtMs;
  tx.volumeRestores.remove(restore.id);
  return Infinity;
}

function download(tx: WriteTx, installation: Installation): VolumeRestoreStep {
  const { newId, now, restore, stalls } = installation;
  const node = tx.nodes.get(restore.nodeId);
  if (node === undefined) return { error: `node ${restore.hostname} was removed from the cluster` };
  // A node that was down when the restore began may be back.
  reserve(tx, restore, newId);
  const step = checkDownload(tx, restore, stalls);
  if (step !== "ready") return step;
  beginInstall(tx, installation, copyOn(tx, node, restore.volume));
  return now;
}
