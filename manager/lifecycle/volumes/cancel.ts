// `volume cancel` for moves, failovers, growths and conversions. It succeeds only once the operation can have no
// effect.

import { childSignal } from "../../../proto/base/abort.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { SwarmError, notFound, preconditionError } from "../../../proto/base/errors.ts";
import type { Random } from "../../../proto/base/random.ts";
import { printBytes } from "../../../proto/base/units.ts";
import { VolumeJobStatus_State } from "../../../proto/gen/volume-jobs.ts";
import type { CancelVolumeOperationRequest, CancelVolumeOperationResponse } from "../../../proto/gen/volumes.ts";
import { newId } from "../../../proto/model/ids.ts";
import type { NormalizedVolumeCopy } from "../../../proto/model/objects.ts";
import { checkVolumeName } from "../../../proto/model/volume/volume.ts";
import { CANCELLED } from "../../../proto/model/volume/move.ts";
import type { NormalizedVolumeJob } from "../../../proto/model/volume/objects.ts";
import type { Store } from "../../persistence/store/store.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";
import { pendingConversionOf } from "../../mechanisms/volumes/conversion/jobs.ts";
import { createJob } from "../../mechanisms/volumes/jobs.ts";
import { cancelFailover } from "../../mechanisms/volumes/replicas/cancel-failover.ts";
import {
  CONFIRM_MS,
  mayGrow,
  pendingGrowthOf,
  sizeCheckFor,
  sizeCheckOf,
} from "../../mechanisms/volumes/replicas/size-check.ts";
import { committedChanges } from "../../mechanisms/calls/changes.ts";
import { cancelVolumeMove } from "./move.ts";
import { awaitsCancellation, awaitsPromotion } from "../../../proto/model/volume/epoch.ts";

interface CancelDeps {
  readonly store: Store;
  readonly clock: Clock;
  readonly random: Random;
  /** Throws unless the caller may cancel the copy's growth or conversion. */
  readonly admitGrowth?: (view: ReadTx, home: NormalizedVolumeCopy) => void;
}

/**
 * Throws FailedPrecondition if it is too late, or if the node does not respond. The cancellation then stays requested.
 */
export async function cancelOperation(
  deps: CancelDeps,
  { kind, volume }: CancelVolumeOperationRequest,
  signal: AbortSignal,
): Promise<CancelVolumeOperationResponse> {
  const { clock, store } = deps;
  checkVolumeName(volume);
  const copies = await store.update((tx) => requestCancellation(deps, tx, { kind, volume }));
  const isCancelled = kind === "growth" ? isGrowthCancelled : isFailoverCancelled;
  const hosts = copies.map(({ hostname }) => hostname).join(", ");
  const pending = `the ${kind} of volume ${volume} is still pending, because ${hosts} does not respond and may have finished it: "tsswarm volume operations" lists it until the node responds or is removed`;
  using waiting = childSignal(signal);
  const cancelTimer = clock.after(CONFIRM_MS, () => waiting.abort(preconditionError(pending)));
  try {
    const changes = committedChanges(store, waiting.signal);
    while (!copies.every((copy) => isCancelled(store.view(), copy))) await changes.next();
    return {};
  } finally {
    cancelTimer();
    waiting.abort(new SwarmError("Cancelled", "the wait has ended"));
  }
}

/** Returns the copies whose nodes may have to confirm it, as they were before. */
function requestCancellation(
  deps: CancelDeps,
  tx: WriteTx,
  { kind, volume }: CancelVolumeOperationRequest,
): readonly NormalizedVolumeCopy[] {
  if (kind === "move") {
    cancelVolumeMove(tx, { name: volume, fromRef: "" });
    return [];
  }
  if (kind === "conversion") {
    abortConversions(deps, tx, volume);
    return [];
  }
  const replica = tx.volumes.byName(volume).find(awaitsPromotion);
  if (kind === "failover" && replica !== undefined) {
    cancelFailover(tx, replica);
    return [replica];
  }
  const homes = tx.volumes.byName(volume).filter((copy) => pendingGrowthOf(tx, copy) !== undefined);
  if (kind !== "growth" || homes.length === 0) throw noSuchOperation(volume);
  for (const home of homes) abortGrowth(deps, tx, home);
  return homes;
}

/**
 * Cancels the conversion jobs, after which the update pass takes the size out of the service. It is too late once the
 * final copy has begun, because the node may install that at any time.
 */
function abortConversions({ admitGrowth }: CancelDeps, tx: WriteTx, volume: string): void {
  const pending = tx.volumes.byName(volume).flatMap((copy) => {
    const job = pendingConversionOf(tx, copy);
    return job === undefined ? [] : { copy, job };
  });
  if (pending.length === 0) throw noSuchOperation(volume);
  for (const { copy, job } of pending) {
    admitGrowth?.(tx, copy);
    if (job.work.value.final) throw preconditionError(`it is too late to cancel: volume ${volume} is almost converted`);
    cancelJob(tx, job);
  }
}

function cancelJob(tx: WriteTx, job: NormalizedVolumeJob): void {
  const failed = { state: VolumeJobStatus_State.FAILED, ...CANCELLED, changedAtMs: tx.atMs };
  tx.volumeJobs.update({ ...job, status: { ...job.status, ...failed } });
}

export function noSuchOperation(volume: string): SwarmError {
  return notFound(`volume ${volume} has no such operation: "tsswarm volume operations" lists them`);
}

/** Unless it is too late, the update pass then takes the size out of the service. */
function abortGrowth({ admitGrowth, random }: CancelDeps, tx: WriteTx, home: NormalizedVolumeCopy): void {
  admitGrowth?.(tx, home);
  const job = pendingGrowthOf(tx, home);
  if (job === undefined || !mayGrow(job, home)) return;
  cancelJob(tx, job);
  const earlier = sizeCheckOf(tx, home);
  if (earlier !== undefined) tx.volumeJobs.remove(earlier.id);
  createJob(tx, { ...sizeCheckFor(home), id: newId(random) });
}

function isGrowthCancelled(view: ReadTx, before: NormalizedVolumeCopy): boolean {
  const bytes = view.volumes.get(before.id)?.disk?.capacityBytes ?? 0;
  if (bytes > (before.disk?.capacityBytes ?? 0))
    throw preconditionError(`it is too late to cancel: volume ${before.name} has grown to ${printBytes(bytes)}`);
  return sizeCheckOf(view, before) === undefined;
}

function isFailoverCancelled(view: ReadTx, { hostname, id, name }: NormalizedVolumeCopy): boolean {
  const copy = view.volumes.get(id);
  if (copy?.activation === undefined) return true;
  if (awaitsCancellation(copy)) return false;
  throw preconditionError(`it is too late to cancel: volume ${name} fails over to ${hostname}`);
}
