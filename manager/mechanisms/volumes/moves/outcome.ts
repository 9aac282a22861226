// The two ways out of a move's copying: the commit, and a failure that returns the volumes to the source.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import { VolumeMove_Phase } from "../../../../proto/gen/volume-moves.ts";
import type { NormalizedNode, NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { restoreHoldOf } from "../../../../proto/model/restore.ts";
import { epochOf } from "../../../../proto/model/volume/epoch.ts";
import { isBeforeCommit } from "../../../../proto/model/volume/move.ts";
import type { NormalizedVolumeMove } from "../../../../proto/model/volume/objects.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { copyId, copyOn } from "../copies.ts";
import { activateCopy } from "../epochs/activate.ts";
import { canUndo, isIntact, undoActivation } from "../epochs/undo.ts";
import { stagedIdFor } from "./copy-jobs.ts";
import { shouldHoldTasks } from "./protected-target.ts";

const ERROR_LENGTH_MAX = 2_000;

export function inPhase(move: NormalizedVolumeMove, phase: VolumeMove_Phase, now: UnixMs): NormalizedVolumeMove {
  return { ...move, phase, phaseAtMs: now, waiting: "", holdsTasks: undefined };
}

/** Makes the staged copies the homes. Invariant: all volumes of a move change their node in one transaction. */
export function commitMove(
  tx: WriteTx,
  move: NormalizedVolumeMove,
  { now, source, target }: { readonly now: UnixMs; readonly source: NormalizedNode; readonly target: NormalizedNode },
): NormalizedVolumeMove {
  const holdsTasks = shouldHoldTasks(tx, move) || undefined;
  for (const name of move.volumes) {
    const old = copyOn(tx, source, name);
    const stagedId = stagedIdFor(move, name);
    activateCopy(tx, copyOn(tx, target, name), {
      services: old.homeOf,
      replaces: [old],
      stagedId,
      now,
      author: move.author,
    });
  }
  return { ...inPhase(move, VolumeMove_Phase.STARTING, now), committed: true, holdsTasks };
}

/**
 * Returns the failed move. Once the final copy has begun the source may be sealed, and only a new epoch unseals it.
 * That also makes it refuse a request to seal that is still on its way.
 */
export function failMove(
  tx: WriteTx,
  move: NormalizedVolumeMove,
  { error, why, now }: Pick<NormalizedVolumeMove, "error" | "why"> & { readonly now: UnixMs },
): NormalizedVolumeMove {
  // A restored state does not know whether the move was committed later, and a new epoch would undo that.
  const maySeal = move.phase === VolumeMove_Phase.FINISHING && restoreHoldOf(tx) === undefined;
  for (const [index, name] of maySeal ? move.volumes.entries() : []) {
    const copy = tx.volumes.get(copyId({ name, nodeId: move.sourceNodeId }));
    // If an operator has chosen or removed a copy since the move began, that is not undone.
    if (copy === undefined || copy.stale || copy.missing || epochOf(copy) !== move.epochs[index]) continue;
    if (tx.nodes.get(copy.nodeId) !== undefined) activateCopy(tx, copy, { services: copy.homeOf, now });
  }
  const undone = undoableCopies(tx, move);
  for (const pair of undone) undoActivation(tx, pair);
  const committed = move.committed && undone.length === 0;
  return { ...inPhase(move, VolumeMove_Phase.FAILED, now), committed, error: error.slice(0, ERROR_LENGTH_MAX), why };
}

/** Whether the source would be the home if the move failed now. */
export function isReversible(tx: ReadTx, move: NormalizedVolumeMove): boolean {
  return isBeforeCommit(move) || undoableCopies(tx, move).length > 0;
}

/** The target's and the source's copies, or none unless all volumes of a committed move can return. */
function undoableCopies(
  tx: ReadTx,
  move: NormalizedVolumeMove,
): readonly { readonly copy: NormalizedVolumeCopy; readonly previous: NormalizedVolumeCopy }[] {
  const pairs = move.volumes.flatMap((name) => {
    const copy = tx.volumes.get(copyId({ name, nodeId: move.targetNodeId }));
    const previous = tx.volumes.get(copyId({ name, nodeId: move.sourceNodeId }));
    return copy?.activation?.stagedId.startsWith(move.id) === true && previous !== undefined && isIntact(tx, previous)
      ? { copy, previous }
      : [];
  });
  const copies = pairs.map(({ copy }) => copy);
  return pairs.length === move.volumes.length && canUndo(tx, copies, { isHeld: move.holdsTasks }) ? pairs : [];
}
