// `volume operations` and `volume cancel`: the moves, failovers, restores and growths that are still pending.

import { SwarmError } from "../../../proto/base/errors.ts";
import { VolumeJobStatus_State } from "../../../proto/gen/volume-jobs.ts";
import type {
  CancelVolumeOperationRequest,
  CancelVolumeOperationResponse,
  PendingVolumeOperation,
} from "../../../proto/gen/volumes.ts";
import type { NormalizedVolumeCopy } from "../../../proto/model/objects.ts";
import { epochOf } from "../../../proto/model/volume/epoch.ts";
import { CANCELLED_ERROR, isMoveActive } from "../../../proto/model/volume/move.ts";
import type { NormalizedVolumeJob } from "../../../proto/model/volume/objects.ts";
import { checkVolumeName } from "../../../proto/model/volume/volume.ts";
import type { ReadTx, WriteTx } from "../../store/tx.ts";
import { isRestoring } from "../../volumes/backups/restores.ts";
import { hostOf } from "../../volumes/copies.ts";
import { isFinished } from "../../volumes/jobs.ts";
import { compareText } from "../text.ts";
import { awaitsPromotion, cancelFailover } from "./failover/cancel.ts";
import { cancelVolumeMove } from "./move.ts";

/** Viewers see this list, so it quotes no errors. */
export function pendingOperations(tx: ReadTx): readonly PendingVolumeOperation[] {
  const moves = tx.volumeMoves
    .all()
    .filter(isMoveActive)
    .flatMap(({ meta, targetHostname: hostname, volumes }) =>
      volumes.map((volume) => ({ kind: "move", volume, hostname, startedAtMs: meta.createdAtMs })),
    );
  const restores = tx.volumeRestores
    .all()
    .filter(isRestoring)
    .map(({ hostname, meta, volume }) => ({ kind: "restore", volume, hostname, startedAtMs: meta.createdAtMs }));
  const others = tx.volumes.all().flatMap((copy) => {
    const where = { volume: copy.name, hostname: hostOf(tx, copy) };
    if (awaitsPromotion(copy)) return { kind: "failover", ...where, startedAtMs: epochOf(copy) * 1_000 };
    return growthJobsOf(tx, copy).map(({ meta }) => ({ kind: "growth", ...where, startedAtMs: meta.createdAtMs }));
  });
  return [...moves, ...restores, ...others].sort((a, b) => compareText(a.volume, b.volume));
}

/** Restores have their own call, which deployers may use too. */
export function cancelOperation(
  tx: WriteTx,
  { kind, volume }: CancelVolumeOperationRequest,
): CancelVolumeOperationResponse {
  checkVolumeName(volume);
  const copies = tx.volumes.byName(volume);
  const replica = copies.find(awaitsPromotion);
  const jobs = copies.flatMap((copy) => growthJobsOf(tx, copy));
  if (kind === "move") cancelVolumeMove(tx, { name: volume, fromRef: "" });
  else if (kind === "failover" && replica !== undefined) cancelFailover(tx, replica);
  else if (kind === "growth" && jobs.length > 0) {
    // The update pass then takes the size out of the service.
    const failed = { state: VolumeJobStatus_State.FAILED, error: CANCELLED_ERROR, changedAtMs: tx.atMs };
    for (const job of jobs) tx.volumeJobs.update({ ...job, status: { ...job.status, ...failed } });
  } else
    throw new SwarmError("NotFound", `volume ${volume} has no such operation: "tsswarm volume operations" lists them`);
  return {};
}

function growthJobsOf(tx: ReadTx, { id }: NormalizedVolumeCopy): readonly NormalizedVolumeJob[] {
  return tx.volumeJobs.byOwner(id).filter((job) => job.work?.$case === "resize" && !isFinished(job));
}
