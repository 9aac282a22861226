// Makes a copy the current one. Moves, restores, failovers and `volume use` all go through here.
// Invariant: an epoch is at least the Unix time of its decision in seconds, so a later decision wins even over epochs
// that a restored state does not know.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import { VolumeRestore_Phase } from "../../../../proto/gen/backups.ts";
import { VolumeMove_Phase } from "../../../../proto/gen/volume-moves.ts";
import type { VolumeActivation } from "../../../../proto/gen/volumes.ts";
import type { NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { epochOf, lineageOf } from "../../../../proto/model/volume/epoch.ts";
import { isVolumeReplica } from "../../../../proto/model/volume/replica-health.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { putCopies, withHome } from "../copies.ts";
import { originFrom, predatesOrigin, withNewOrigin } from "../origin.ts";
import { isRecoveryRestore } from "../recovery/survivors.ts";
import { activateJob, epochJobsOf } from "./jobs.ts";

export interface ActivateOptions {
  /** Names of the services that get the copy as their home. All other services of the replaced copies follow. */
  readonly services: readonly string[];
  readonly now: UnixMs;
  /** The staged copy to install. The activate job names it from this transaction on. */
  readonly stagedId?: string;
  readonly overwrite?: boolean;
  /** As in ActivateWork. */
  readonly awaitsLease?: boolean | undefined;
  /** The lineage and epoch, if they follow from an earlier `plannedActivation`. */
  readonly assigned?: Pick<VolumeActivation, "epoch" | "lineage">;
  /** Copies that this one replaces, besides the homes of `services`: the source of a move that no service uses. */
  readonly replaces?: readonly NormalizedVolumeCopy[];
  readonly undoneEpoch?: number;
  /** The author of the move or restore that it completes. The default is the transaction's. */
  readonly author?: string | undefined;
}

/**
 * Makes `copy`, which need not be stored yet, the home and gives it a new epoch. The replaced copies become stale and
 * are retired. Tasks wait until `awaitsActivation` is false. A pass first checks `tx.fits` with `activationWrites`.
 */
export function activateCopy(tx: WriteTx, copy: NormalizedVolumeCopy, options: ActivateOptions): VolumeActivation {
  const { activation, copies } = plan(tx, { ...copy, activationAuthor: options.author ?? tx.author }, options);
  for (const { id } of copies.flatMap((each) => epochJobsOf(tx, each))) tx.volumeJobs.remove(id);
  putCopies(tx, copies);
  tx.volumeJobs.create(activateJob(copy, activation));
  return activation;
}

/** What `activateCopy` would assign. No other operation may start on the volume until it is used or given up. */
export function plannedActivation(tx: ReadTx, copy: NormalizedVolumeCopy, options: ActivateOptions): VolumeActivation {
  return plan(tx, copy, options).activation;
}

/** The objects that `activateCopy` would write. */
export function activationWrites(
  tx: ReadTx,
  copy: NormalizedVolumeCopy,
  options: ActivateOptions,
): readonly { readonly id: string }[] {
  const { activation, copies } = plan(tx, copy, options);
  return [...copies, ...copies.flatMap((each) => epochJobsOf(tx, each)), activateJob(copy, activation)];
}

function plan(
  tx: ReadTx,
  copy: NormalizedVolumeCopy,
  {
    assigned,
    awaitsLease,
    now,
    overwrite = false,
    replaces = [],
    services,
    stagedId = "",
    undoneEpoch,
  }: ActivateOptions,
): { readonly activation: VolumeActivation; readonly copies: readonly NormalizedVolumeCopy[] } {
  const others = tx.volumes.byName(copy.name).filter(({ id }) => id !== copy.id);
  const previous = others.filter(
    ({ homeOf, id }) => replaces.some((each) => each.id === id) || homeOf.some((name) => services.includes(name)),
  );
  const known = [copy, ...others].map((each) => Math.max(epochOf(each), each.retirement?.epoch ?? 0));
  // A node may have installed a restore without reporting it.
  const installing = tx.volumeRestores
    .byVolume(copy.name)
    .filter(({ phase }) => phase === VolumeRestore_Phase.INSTALLING);
  const highest = Math.max(...known, ...installing.map((restore) => restore.epoch));
  const epoch = assigned?.epoch ?? Math.max(highest + 1, Math.floor(now / 1_000));
  // The data decides the lineage: a staged copy continues what it replaces, and an existing one continues itself.
  const heirs = stagedId === "" ? [copy, ...previous] : [...(isRecoveryRestore(tx, stagedId) ? [] : previous), copy];
  const lineage = assigned?.lineage ?? heirs.map(lineageOf).find((each) => each !== "") ?? `${copy.nodeId}${epoch}`;
  const activation = { lineage, epoch, stagedId, overwrite, ...(awaitsLease === true && { awaitsLease }) };
  const replaced = others.filter(
    (other) => previous.includes(other) || (lineageOf(other) === lineage && isCurrent(other)),
  );
  const names = [...new Set([...services, ...replaced.flatMap(({ homeOf }) => homeOf)])];
  const source = replaced.find((other) =>
    stagedId === "" ? isVolumeReplica(copy) && lineageOf(other) === lineage : isMoved(tx, other, copy.nodeId),
  );
  const kept = stagedId === "" && tx.volumes.get(copy.id) !== undefined ? originFrom(copy) : {};
  const isOtherData = source === undefined ? copy.stale : stagedId === "" && predatesOrigin(copy, source);
  const data = isOtherData ? withNewOrigin(copy, now) : source === undefined ? kept : originFrom(source);
  const current = { ...copy, ...data, activation, undoneEpoch, retirement: undefined, hasData: true, missing: false };
  const { needs } = tx.volumeRestores.get(stagedId) ?? replaced[0] ?? copy;
  const home = withHome(tx, current, names).flatMap((each) => (each.id === copy.id ? [{ ...each, needs }] : []));
  const retired = replaced.map((other) => ({
    ...other,
    homeOf: [],
    stale: true,
    activation: undefined,
    retirement: {
      lineage: other.disk?.lineage || lineage,
      epoch,
      diverged: stagedId === "" || !isMoved(tx, other, copy.nodeId),
    },
  }));
  return { activation, copies: [...retired, ...home] };
}

/**
 * Whether the copy is a home or is about to become one. The other copies of a lineage need no `retirement`, because the
 * epochs on their disks already show that they are behind.
 */
function isCurrent({ activation, homeOf }: NormalizedVolumeCopy): boolean {
  return homeOf.length > 0 || activation !== undefined;
}

/** Whether a move has copied everything that `source` has to that node. */
function isMoved(tx: ReadTx, source: NormalizedVolumeCopy, nodeId: string): boolean {
  const committing = [VolumeMove_Phase.FINISHING, VolumeMove_Phase.STARTING] as readonly number[];
  return tx.volumeMoves
    .bySource(source.nodeId)
    .some(
      (move) => move.targetNodeId === nodeId && move.volumes.includes(source.name) && committing.includes(move.phase),
    );
}
