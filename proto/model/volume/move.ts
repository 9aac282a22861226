// Reads the state of a volume move. Shared by the leader, the nodes and the front ends.

import { because } from "../../base/reason.ts";
import { plural, shortList } from "../../base/text.ts";
import { NodeSpec_Availability } from "../../gen/specs.ts";
import { type VolumeMove, VolumeMove_Phase } from "../../gen/volume-moves.ts";
import type { NormalizedNode, NormalizedTask } from "../objects.ts";

const NAMES_MAX = 5;

type WithPhase = Pick<VolumeMove, "phase">;

/** Task.cause of a placeholder. */
export const PLACEHOLDER_CAUSE = "move";

/** The error of a move that an operator cancelled, also by ending its drain. */
export const CANCELLED: Pick<VolumeMove, "error" | "why"> = {
  error: "it was cancelled",
  why: because("cancelled"),
};

/**
 * A placeholder fetches the image and reserves resources on a move's target, while the task that it `replaces` runs on
 * the source. It never gets a container, which would create the volume there.
 */
export function isPlaceholder({ cause }: Pick<NormalizedTask, "cause">): boolean {
  return cause === PLACEHOLDER_CAUSE;
}

export function isMoveActive({ phase }: WithPhase): boolean {
  return phase < VolumeMove_Phase.COMPLETE;
}

export function hasMoveFailed({ phase }: WithPhase): boolean {
  return phase === VolumeMove_Phase.FAILED;
}

/** Whether the move is in progress and the source is still the home. */
export function isBeforeCommit({ phase }: WithPhase): boolean {
  return phase < VolumeMove_Phase.STARTING;
}

/** Whether the volumes were already on the target, so that the move only waits for their tasks to run. */
export function isInPlace({ sourceNodeId, targetNodeId }: Pick<VolumeMove, "sourceNodeId" | "targetNodeId">): boolean {
  return sourceNodeId === targetNodeId;
}

/** Whether no task may use the volumes. */
export function isPausing({ phase }: WithPhase): boolean {
  return phase === VolumeMove_Phase.STOPPING || phase === VolumeMove_Phase.FINISHING;
}

export function drainMovesVolumes({ spec }: Pick<NormalizedNode, "spec">): boolean {
  return spec.availability === NodeSpec_Availability.DRAIN && spec.drainMovesVolumes === true;
}

/** "volume data" or "volumes data, logs" */
export function volumesText(names: readonly string[]): string {
  return `${plural(names.length, "volume")} ${shortList(names, NAMES_MAX)}`;
}
