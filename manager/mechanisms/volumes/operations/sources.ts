// The long operations on volumes, and the conflict table's answers for one volume. Only these operations can block one
// another, so the pure rules of volumes need no injected sources.

import { OPERATION_KINDS, type OperationKind } from "../../../../proto/model/operation.ts";
import { type Blocker, type Operations, type Start, blockersOf, checkStart } from "../../../operations/blockers.ts";
import { subject } from "../../../operations/source.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { backups, restoreTests, restores } from "./backups.ts";
import { activations, conversions, failovers, growths } from "./copies.ts";
import { moves } from "./moves.ts";
import { clusterRestores, recoveries } from "./restored-state.ts";
import { CONFLICTS } from "../../../operations/conflicts.ts";

/** An activation can be the last step of the operations before it, which explain more. */
export const VOLUME_OPERATIONS: Operations = [
  moves,
  restores,
  conversions,
  failovers,
  activations,
  growths,
  backups,
  restoreTests,
  clusterRestores,
  recoveries,
];

/** The operations that have chosen a volume's current copy, and wait for its node. */
export const SWITCHING: readonly OperationKind[] = ["failover", "activation"];

export interface VolumeStart extends Omit<Start, "subject"> {
  readonly volume: string;
}

export function volumeBlocker(tx: ReadTx, start: VolumeStart): Blocker | undefined {
  return blockersOf(VOLUME_OPERATIONS, tx, { ...start, subject: subject("volume", start.volume) })[0];
}

/** Whether the leader must not start it by itself now, although it would run on a user's request. */
export function yields(tx: ReadTx, start: VolumeStart): boolean {
  const overrides = OPERATION_KINDS.filter((other) => CONFLICTS[start.kind][other].verdict !== "yields");
  return volumeBlocker(tx, { ...start, overrides, isAutomatic: true }) !== undefined;
}

/** Throws FailedPrecondition if the table rejects the start. */
export function checkVolumeStart(tx: ReadTx, start: VolumeStart): void {
  checkStart(VOLUME_OPERATIONS, tx, { ...start, subject: subject("volume", start.volume) });
}

/**
 * The operation that is about to change which copy of the volume is current. Those are the ones that block a restore.
 */
export function copyChangeOf(tx: ReadTx, volume: string, ignored: readonly OperationKind[] = []): Blocker | undefined {
  return volumeBlocker(tx, { kind: "restore", volume, overrides: ignored });
}
