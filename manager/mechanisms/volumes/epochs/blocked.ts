// Decides whether a task may start on a copy, given the states and epochs of its lineage, and explains why not. The
// volume policy does not override this.

import { VolumeDisk_State } from "../../../../proto/gen/volumes.ts";
import { isDown } from "../../../../proto/model/node.ts";
import type { NormalizedTask, NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { awaitsActivation, diskStateOf, epochOf, lineageOf } from "../../../../proto/model/volume/epoch.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { hostOf } from "../copies.ts";
import { hasLeft, rejoinedCopyOf } from "../rejoined.ts";
import { activationErrorOf } from "./jobs.ts";
import { copyChangeOf } from "../operations/sources.ts";

/** Returns undefined if tasks may use the copy. Otherwise it needs an operator, unless it `awaitsOperation`. */
export function whyBlocked(tx: ReadTx, copy: NormalizedVolumeCopy): string | undefined {
  if (copy.expiryId !== undefined)
    return `it is waiting for ${hostOf(tx, copy)} to delete the earlier volume ${copy.name}`;
  if (copy.disk === undefined && copy.activation === undefined && copy.retirement === undefined) return undefined;
  if (awaitsOperation(tx, copy))
    return awaitsActivation(copy)
      ? `it is waiting for ${hostOf(tx, copy)} to activate volume ${copy.name}`
      : `it is waiting for the move of volume ${copy.name}`;
  if (awaitsActivation(copy)) return whyNotActivated(tx, copy);
  const { name } = copy;
  const host = hostOf(tx, copy);
  const where = `volume ${name} on ${host}`;
  const state = diskStateOf(copy);
  if (state === VolumeDisk_State.REPLICA) return `${where} is a replica`;
  if (state === VolumeDisk_State.SEALED) return `${where} was locked by a move that may have finished`;
  if (state === VolumeDisk_State.RETIRED || isOutdated(tx, copy)) return `${where} was replaced by a newer copy`;
  const twin = relativesOf(tx, copy).find((other) => isTwin(tx, other) && epochOf(other) === epochOf(copy));
  if (twin === undefined || rejoinedCopyOf(tx, copy) !== undefined) return undefined;
  return `volume ${name} has the same epoch on ${host} and ${hostOf(tx, twin)}`;
}

/** Whether the copy is blocked by an activation, a move or a deletion that needs no operator. */
export function awaitsOperation(tx: ReadTx, copy: NormalizedVolumeCopy): boolean {
  if (copy.expiryId !== undefined) return true;
  if (awaitsActivation(copy)) return whyNotActivated(tx, copy) === undefined;
  return diskStateOf(copy) === VolumeDisk_State.SEALED && copyChangeOf(tx, copy.name)?.kind === "move";
}

/** Whether a newer copy is known to have replaced this one. */
export function isOutdated(tx: ReadTx, copy: NormalizedVolumeCopy): boolean {
  return copy.retirement !== undefined || relativesOf(tx, copy).some((other) => epochOf(other) > epochOf(copy));
}

/** Whether the task's use of the copy cannot make it the home. A replaced copy has no lineage until it is retired. */
export function isReplacedSince(
  tx: ReadTx,
  copy: NormalizedVolumeCopy,
  { kept, serviceName }: NormalizedTask,
): boolean {
  if (isOutdated(tx, copy)) return true;
  const home = tx.volumes.byName(copy.name).find(({ homeOf }) => homeOf.includes(serviceName));
  if (kept === undefined || home === undefined || epochOf(home) <= epochOf(copy)) return false;
  return diskStateOf(copy) === VolumeDisk_State.SEALED || kept.createdAtMs < epochOf(home) * 1_000;
}

/** The other copies of the same lineage. */
export function relativesOf(tx: ReadTx, copy: NormalizedVolumeCopy): readonly NormalizedVolumeCopy[] {
  const lineage = lineageOf(copy);
  return lineage === "" ? [] : tx.volumes.byName(copy.name).filter((o) => o.id !== copy.id && lineageOf(o) === lineage);
}

function isTwin(tx: ReadTx, other: NormalizedVolumeCopy): boolean {
  const isGone = other.missing || hasLeft(tx, other) || rejoinedCopyOf(tx, other) !== undefined;
  return diskStateOf(other) === VolumeDisk_State.ACTIVE && !isGone;
}

function whyNotActivated(tx: ReadTx, copy: NormalizedVolumeCopy): string | undefined {
  const host = hostOf(tx, copy);
  const node = tx.nodes.get(copy.nodeId);
  const failed = `volume ${copy.name} cannot be activated on ${host}`;
  if (node === undefined) return `${failed}, which was removed from the cluster`;
  if (isDown(node)) return `${failed}, which is down`;
  const error = activationErrorOf(tx, copy);
  return error === "" ? undefined : `${failed}: ${error}`;
}
