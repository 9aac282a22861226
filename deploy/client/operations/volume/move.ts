// Moves a volume, and follows moves until they have finished. The leader limits every phase, so the wait needs no limit.

import { notFound, preconditionError } from "../../../../proto/base/errors.ts";
import { plural } from "../../../../proto/base/text.ts";
import { StoreChange_Action } from "../../../../proto/gen/control.ts";
import type { VolumeJob } from "../../../../proto/gen/volume-jobs.ts";
import type { MoveVolumeResponse, VolumeMove } from "../../../../proto/gen/volume-moves.ts";
import { hasMoveFailed, isInPlace, isMoveActive } from "../../../../proto/model/volume/move.ts";
import { lostContact, watch } from "../../follow.ts";
import type { OnProgress, OperationClient } from "../../operation.ts";
import { nodeRef } from "../node/ref.ts";
import { moveFailureText } from "./move-text.ts";

const LINES_MAX = 20;

export interface MoveRequest {
  readonly volume: string;
  readonly node: string;
  /** The node to move from, if several have a volume of this name. */
  readonly from?: string;
  /** Changes nothing, and returns a plan. */
  readonly plan?: boolean;
  readonly detach?: boolean;
}

export interface MovesProgress {
  readonly kind: "moves";
  /** Each with its current jobs. */
  readonly moves: readonly (VolumeMove & { readonly jobs: readonly VolumeJob[] })[];
}

export type MoveProgress = { readonly kind: "accepted" } | MovesProgress;

/** Throws FailedPrecondition if the move fails. */
export async function moveVolume(
  client: OperationClient,
  { detach = false, from = "", node, plan: dryRun = false, volume: name }: MoveRequest,
  onProgress: OnProgress<MoveProgress>,
): Promise<MoveVolumeResponse> {
  const request = { name, nodeRef: await nodeRef(client, node), fromRef: await nodeRef(client, from), dryRun };
  const response = await (await client.control()).moveVolume(request, { signal: client.signal });
  const { move: started } = response;
  if (started === undefined || detach || (isInPlace(started) && !isMoveActive(started))) return response;
  onProgress({ kind: "accepted" });
  const [move] = await untilMoved(client, ({ id }) => id === started.id, onProgress);
  if (move === undefined) throw notFound('the move is no longer recorded: see "tsswarm volume ls --cluster"');
  if (hasMoveFailed(move)) throw preconditionError(moveFailureText(move));
  return { ...response, move };
}

/**
 * Waits for all moves away from the nodes, even after one has failed, and returns their number. `names` maps node IDs to
 * display names.
 */
export async function untilDrainMoved(
  client: OperationClient,
  names: ReadonlyMap<string, string>,
  onProgress: OnProgress<MovesProgress>,
): Promise<number> {
  const selects = (move: VolumeMove): boolean => names.has(move.sourceNodeId) && (move.drain || isMoveActive(move));
  const moves = await untilMoved(client, selects, onProgress);
  const failures = moves.filter(hasMoveFailed);
  if (failures.length === 0) return moves.length;
  const lines = [
    `the drain is not complete: ${failures.length} of ${moves.length} volume ${plural(moves.length, "move")} failed`,
    ...failures.slice(0, LINES_MAX).map((move) => `  ${moveFailureText(move)}`),
  ];
  throw preconditionError(lines.join("\n"));
}

/** Returns the moves that were ever selected, once none is in progress. */
function untilMoved(
  client: OperationClient,
  selects: (move: VolumeMove) => boolean,
  onProgress: OnProgress<MovesProgress>,
): Promise<readonly VolumeMove[]> {
  const moves = new Map<string, VolumeMove>();
  const jobs = new Map<string, VolumeJob>();
  const outageError = lostContact('the move continues when they are back: see "tsswarm volume operations"');
  return watch(client, { kinds: ["volumeMove", "volumeJob"], outageError }, ({ changes, isSnapshot }) => {
    if (isSnapshot) {
      jobs.clear();
      const stored = new Set(changes.map(({ object }) => object?.$case === "volumeMove" && object.value.id));
      for (const move of moves.values()) if (isMoveActive(move) && !stored.has(move.id)) moves.delete(move.id);
    }
    for (const { action, object } of changes) {
      if (object?.$case === "volumeJob") {
        if (action === StoreChange_Action.REMOVE) jobs.delete(object.value.id);
        else jobs.set(object.value.id, object.value);
      } else if (object?.$case === "volumeMove" && (moves.has(object.value.id) || selects(object.value)))
        moves.set(object.value.id, object.value);
    }
    const all = [...moves.values()].map((move) => ({ ...move, jobs: move.jobIds.flatMap((id) => jobs.get(id) ?? []) }));
    onProgress({ kind: "moves", moves: all });
    return all.some(isMoveActive) ? undefined : all;
  });
}
