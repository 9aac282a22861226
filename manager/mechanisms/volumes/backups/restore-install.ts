// The second phase of a volume restore: the node gets one attempt to install the copy, and then the homes follow.
// Invariant: a restore ends as failed only once it can no longer take effect.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import { VolumeRestore_Phase as Phase } from "../../../../proto/gen/backups.ts";
import type { ActivateWork } from "../../../../proto/gen/volume-jobs.ts";
import type { NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import type { NormalizedVolumeRestore } from "../../../../proto/model/volume/objects.ts";
import { isVolumeReplica } from "../../../../proto/model/volume/replica-health.ts";
import type { Stalls } from "../../../operations/stall-clock.ts";
import type { NewId } from "../../passes/pass.ts";
import type { WriteTx } from "../../../persistence/store/tx.ts";
import { copyOn } from "../copies.ts";
import { activateCopy, plannedActivation } from "../epochs/activate.ts";
import { whyBlocked } from "../epochs/blocked.ts";
import { activationErrorOf } from "../epochs/jobs.ts";
import { WITHDRAWN } from "../epochs/withdraw.ts";
import { createJob, hasFailed, hasSucceeded } from "../jobs.ts";
import { displacedCopies, markDisplaced, removerOf } from "./restore-displaced.ts";
import { reservationFailure } from "./restore-reservations.ts";
import { type VolumeRestoreStep, abandonedCopy, isLost, jobOf } from "./restores.ts";

const INSTALL_MS = 5 * 60_000;
export const FELL_SILENT = "stopped responding";
/** How long the report of an installed copy is waited for. */
const REPORT_MS = 20_000;

export interface Installation {
  readonly restore: NormalizedVolumeRestore;
  readonly now: UnixMs;
  readonly stalls: Stalls;
  readonly newId: NewId;
}

export function beginInstall(tx: WriteTx, installation: Installation, copy: NormalizedVolumeCopy): void {
  const { now, restore } = installation;
  const { id, overwrite, services } = restore;
  const activation = plannedActivation(tx, copy, { stagedId: id, overwrite, services, now });
  const warnings = jobOf(tx, restore, "restore")?.status.warnings ?? [];
  tx.volumeRestores.update({ ...restore, phase: Phase.INSTALLING, phaseAtMs: now, epoch: activation.epoch, warnings });
  assign(tx, installation, activation);
}

export function install(tx: WriteTx, installation: Installation): VolumeRestoreStep {
  const { now, restore, stalls } = installation;
  const { epoch, error, hostname, id, nodeId, phaseAtMs, services, volume } = restore;
  const job = jobOf(tx, restore, "activate");
  const work = job?.work?.$case === "activate" ? job.work.value : undefined;
  const node = tx.nodes.get(nodeId);
  if (node === undefined) {
    if (work !== undefined) outrank(tx, installation, work);
    return { error: `node ${hostname} was removed from the cluster` };
  }
  const copy = copyOn(tx, node, volume);
  if (job === undefined || work === undefined) {
    if (copy.disk?.epoch === epoch) return { error: "" };
    if (copy.activation?.epoch !== epoch) return { error: error || "another copy was chosen before it was installed" };
    return awaitNode(tx, installation, activationErrorOf(tx, copy));
  }
  if (copy.disk?.epoch === epoch || hasSucceeded(job)) {
    // Until the node reports the copy, the next command would find the volume busy.
    const reportedAtMs = stalls.deadline({ fromMs: phaseAtMs, limitMs: REPORT_MS });
    if (copy.disk?.epoch !== epoch && !isLost(tx, nodeId) && now < reportedAtMs) return reportedAtMs;
    const displaced = displacedCopies(tx, restore);
    activateCopy(tx, copy, { stagedId: id, services, now, assigned: work, author: restore.author });
    markDisplaced(tx, restore, displaced);
    return { error: "" };
  }
  if (error !== "" && work.stagedId !== WITHDRAWN) {
    // The restore is being given up, but even a failed attempt may have installed the copy. To find out, the node gets
    // an activation that succeeds only if it did (epochs/withdraw.ts).
    tx.volumeJobs.remove(job.id);
    assign(tx, installation, { ...work, stagedId: WITHDRAWN });
    return now;
  }
  if (error !== "" && hasFailed(job)) return { error };
  const hasNothingToLose = !copy.hasData || isVolumeReplica(copy);
  if (error !== "" && hasNothingToLose && outrank(tx, installation, work)) return { error };
  return awaitNode(tx, installation, hasFailed(job) ? job.status.error : "");
}

function assign(tx: WriteTx, { newId, restore }: Installation, value: ActivateWork): void {
  const { id: ownerId, nodeId, volume } = restore;
  const remover = removerOf(restore);
  createJob(tx, { id: newId(), ownerId, volume, nodeId, remover, work: { $case: "activate", value } });
}

/** Gives the restore up if there is a reason to. It then stays pending until the node confirms that. */
function awaitNode(tx: WriteTx, { now, restore, stalls }: Installation, nodeError: string): VolumeRestoreStep {
  const { hostname, nodeId, phaseAtMs } = restore;
  if (restore.error !== "") return Infinity;
  const deadline = stalls.deadline({ fromMs: phaseAtMs, limitMs: INSTALL_MS });
  const isSilent = isLost(tx, nodeId) || now >= deadline;
  const failure = nodeError === "" ? reservationFailure(tx, restore) : `on node ${hostname}: ${nodeError}`;
  if (failure === undefined && !isSilent) return deadline;
  tx.volumeRestores.update({ ...restore, error: failure ?? `node ${hostname} ${FELL_SILENT}`, phaseAtMs: now });
  return now;
}

/** If the node is lost, gives the copy that stays current a higher epoch than the one that it may have installed. */
function outrank(tx: WriteTx, { now, restore }: Installation, { epoch, lineage }: ActivateWork): boolean {
  const kept = abandonedCopy(tx, restore);
  const node = kept && tx.nodes.get(kept.nodeId);
  if (kept === undefined || node === undefined || !isLost(tx, restore.nodeId)) return false;
  if (whyBlocked(tx, kept) !== undefined) return false;
  activateCopy(tx, kept, { services: kept.homeOf, now, assigned: { lineage, epoch: epoch + 1 } });
  return true;
}
