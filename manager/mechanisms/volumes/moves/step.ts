// The types that the phases of a move share.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import type { Reason } from "../../../../proto/base/reason.ts";
import type { NormalizedVolumeMove } from "../../../../proto/model/volume/objects.ts";
import type { NewId } from "../../../passes/pass.ts";

const CLOCK_SLACK_MS = 10_000;

export interface MoveRun {
  readonly now: UnixMs;
  /** When this leader first ran. Time limits count from no earlier, because nodes could not report before. */
  readonly since: UnixMs;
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

/** Returns when a limit starts. A time in the future is from a leader whose clock was ahead, and is ignored. */
export function countedFrom(atMs: UnixMs, { now, since }: MoveRun): UnixMs {
  return atMs > now + CLOCK_SLACK_MS ? since : Math.max(atMs, since);
}

/** Waits for `what` until `limitMs` after `from`, and then fails. */
export function waitFor(
  move: NormalizedVolumeMove,
  { from, limitMs, what }: { readonly from: UnixMs; readonly limitMs: number; readonly what: string },
  run: MoveRun,
): Step {
  const wakeAt = countedFrom(from, run) + limitMs;
  if (run.now >= wakeAt) return failed(`timed out waiting for ${what}`);
  return { kind: "next", move: move.waiting === what ? move : { ...move, waiting: what }, wakeAt };
}
