// Says whether something is about to change which copy of a volume is current, so that such operations exclude each
// other.

import { preconditionError } from "../../../../proto/base/errors.ts";
import { VolumeJobStatus_State } from "../../../../proto/gen/volume-jobs.ts";
import { VolumeMove_Phase } from "../../../../proto/gen/volume-moves.ts";
import { awaitsActivation } from "../../../../proto/model/volume/epoch.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { pendingConversionOf } from "../conversion/jobs.ts";
import { activationErrorOf } from "./jobs.ts";

export interface VolumeOperation {
  readonly kind: "move" | "restore" | "activation" | "conversion";
  /** "volume data is being moved to w2" */
  readonly message: string;
}

/** An activation on a removed node can never finish, so it does not count. */
export function operationOn(tx: ReadTx, name: string): VolumeOperation | undefined {
  const move = tx.volumeMoves
    .all()
    .find(({ phase, volumes }) => phase < VolumeMove_Phase.STARTING && volumes.includes(name));
  if (move !== undefined)
    return { kind: "move", message: `volume ${name} is being moved to ${move.targetHostname || "another node"}` };
  return restoreOrActivationOn(tx, name);
}

export function restoreOrActivationOn(tx: ReadTx, name: string): VolumeOperation | undefined {
  const isRestoring = tx.volumeJobs
    .byVolume(name)
    .some(({ status, work }) => work?.$case === "restore" && status.state !== VolumeJobStatus_State.FAILED);
  if (isRestoring) return { kind: "restore", message: `volume ${name} is being restored from a backup` };
  if (tx.volumes.byName(name).some((each) => pendingConversionOf(tx, each) !== undefined))
    return { kind: "conversion", message: `volume ${name} is being converted` };
  const copy = tx.volumes.byName(name).find((each) => awaitsActivation(each) && tx.nodes.get(each.nodeId));
  if (copy === undefined) return undefined;
  const error = activationErrorOf(tx, copy);
  const failure = error === "" ? "" : ` (the last attempt failed: ${error})`;
  return { kind: "activation", message: `volume ${name} is being activated on ${copy.hostname}${failure}` };
}

/** Throws FailedPrecondition during an operation, unless the caller may override its kind. */
export function checkNoOperation(tx: ReadTx, name: string, overrides: readonly VolumeOperation["kind"][] = []): void {
  const operation = operationOn(tx, name);
  if (operation !== undefined && !overrides.includes(operation.kind))
    throw preconditionError(`${operation.message}: try again when that has finished`);
}
