// The types that the phases of a move share.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import type { Reason } from "../../../../proto/base/reason.ts";
import type { NormalizedVolumeMove } from "../../../../proto/model/volume/objects.ts";
import type { Stalls } from "../../../operations/stall-clock.ts";
import type { NewId } from "../../passes/pass.ts";

export interface MoveRun {
  readonly now: UnixMs;
  readonly stalls: Stalls;
  readonly newId: NewId;
}

export type Step =
  /** The move to store, and when to check it again if nothing changes. */
  | { readonly kind: "next"; readonly move: NormalizedVolumeMove; readonly wakeAt?: UnixMs }
  /** `blamesTarget` lets a drain try another node. */
  | {
      readonly kind: "failed";
      readonly error: string;
      readonly why?: Reason | undefined;
      readonly blamesTarget?: boolean;
    };

export function next(move: NormalizedVolumeMove): Step {
  return { kind: "next", move };
}

export function failed(error: string, blamesTarget = false): Step {
  return { kind: "failed", error, blamesTarget };
}

/** Waits for `what` until `limitMs` after `from`, and then fails. */
export function waitFor(
  move: NormalizedVolumeMove,
  { from, limitMs, what }: { readonly from: UnixMs; readonly limitMs: number; readonly what: string },
  run: MoveRun,
): Step {
  const wakeAt = run.stalls.deadline({ fromMs: from, limitMs });
  if (run.now >= wakeAt) return failed(`timed out waiting for ${what}`);
  return { kind: "next", move: move.waiting === what ? move : { ...move, waiting: what }, wakeAt };
}
