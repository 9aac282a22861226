// `volume operations`: the moves, failovers, restores, growths and conversions that are still pending.

import type { PendingVolumeOperation } from "../../../proto/gen/volumes.ts";
import { epochOf, awaitsPromotion } from "../../../proto/model/volume/epoch.ts";
import { isMoveActive } from "../../../proto/model/volume/move.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { isRestoringVolume } from "../../mechanisms/volumes/backups/restores.ts";
import { pendingConversionOf } from "../../mechanisms/volumes/conversion/jobs.ts";
import { hostOf } from "../../mechanisms/volumes/copies.ts";
import { pendingGrowthOf } from "../../mechanisms/volumes/replicas/size-check.ts";
import { compareText } from "../../../proto/base/text.ts";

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
    .filter(isRestoringVolume)
    .map(({ hostname, meta, volume }) => ({ kind: "restore", volume, hostname, startedAtMs: meta.createdAtMs }));
  const others = tx.volumes.all().flatMap((copy) => {
    const where = { volume: copy.name, hostname: hostOf(tx, copy) };
    if (awaitsPromotion(copy)) return { kind: "failover", ...where, startedAtMs: epochOf(copy) * 1_000 };
    const conversion = pendingConversionOf(tx, copy);
    if (conversion !== undefined) return { kind: "conversion", ...where, startedAtMs: conversion.meta.createdAtMs };
    const job = pendingGrowthOf(tx, copy);
    return job === undefined ? [] : { kind: "growth", ...where, startedAtMs: job.meta.createdAtMs };
  });
  return [...moves, ...restores, ...others].sort((a, b) => compareText(a.volume, b.volume));
}
