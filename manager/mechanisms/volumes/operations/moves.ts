// Moves of volumes as long operations.

import { isReason } from "../../../../proto/base/reason.ts";
import { VolumeMove_Phase as Phase } from "../../../../proto/gen/volume-moves.ts";
import { awaitsActivation } from "../../../../proto/model/volume/epoch.ts";
import { hasMoveFailed, isBeforeCommit, isMoveActive } from "../../../../proto/model/volume/move.ts";
import type { NormalizedVolumeMove } from "../../../../proto/model/volume/objects.ts";
import {
  type Described,
  type OperationSource,
  type Outcome,
  type Running,
  subject,
} from "../../../operations/source.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { copyId } from "../copies.ts";

const WAITING: Readonly<Partial<Record<Phase, string>>> = {
  [Phase.PREPARING]: "its turn, and the target to be ready",
  [Phase.COPYING]: "the copy",
  [Phase.STOPPING]: "its tasks to stop",
  [Phase.FINISHING]: "the final copy",
  [Phase.STARTING]: "its tasks to start",
};

export const moves: OperationSource = {
  kind: "move",
  running: (view, about) =>
    view.volumeMoves
      .all()
      .filter((move) => isMoveActive(move) && (about === undefined || move.volumes.includes(about.name)))
      .map((move) => running(view, move, about?.name)),
  ended: (view) =>
    view.volumeMoves
      .all()
      .filter((move) => !isMoveActive(move))
      .map((move) => ({ ...described(move), outcome: outcomeOf(move) })),
};

/**
 * The subjects are all its volumes, and the target once it is chosen. The volumes may belong to different stacks, and
 * only subjects are filtered for a reader, so the summary names a volume only if it is the only one or was asked about.
 */
function described(
  { author, drain, id, meta, targetHostname, volumes }: NormalizedVolumeMove,
  about?: string,
): Described {
  const name = about ?? (volumes.length === 1 ? volumes[0] : undefined);
  const moved = name === undefined ? "several volumes are" : `volume ${name} is`;
  const target = targetHostname === "" ? [] : [subject("node", targetHostname)];
  return {
    key: id,
    subjects: [...volumes.map((each) => subject("volume", each)), ...target],
    summary: `${moved} being moved to ${targetHostname || "another node"}`,
    author: drain ? "a drain" : author,
    startedAtMs: meta.createdAtMs,
  };
}

function running(view: ReadTx, move: NormalizedVolumeMove, about: string | undefined): Running {
  const [name = ""] = move.volumes;
  const arrived = view.volumes.get(copyId({ name, nodeId: move.targetNodeId }));
  const mayReturn =
    isBeforeCommit(move) || move.holdsTasks === true || (arrived !== undefined && awaitsActivation(arrived));
  const fromRef = view.nodes.get(move.sourceNodeId)?.id ?? "";
  return {
    ...described(move, about),
    waiting: WAITING[move.phase],
    isPassive: !isBeforeCommit(move),
    cancel: mayReturn ? { method: "cancelVolumeMove", request: { name, fromRef } } : undefined,
  };
}

function outcomeOf(move: NormalizedVolumeMove): Outcome {
  if (!hasMoveFailed(move)) return "succeeded";
  return isReason(move.why, "cancelled") ? "cancelled" : { error: move.error };
}
