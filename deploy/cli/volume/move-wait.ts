// Follows volume moves until they have finished. The leader limits every phase, so only the reconnection needs a limit.

import { setTimeout as sleep } from "node:timers/promises";
import { SwarmError, isSwarmError } from "../../../proto/base/errors.ts";
import { StoreChange_Action } from "../../../proto/gen/control.ts";
import type { VolumeJob } from "../../../proto/gen/volume-jobs.ts";
import type { VolumeMove } from "../../../proto/gen/volume-moves.ts";
import { hasMoveFailed, isMoveActive } from "../../../proto/model/volume/move.ts";
import type { Context } from "../context.ts";
import { Screen } from "../screen.ts";
import { failureText, progressLine } from "./move-text.ts";

/** A leader change or a daemon's restart breaks the watch. */
const RECONNECT_MS = 500;
const RECONNECTS_MAX = 120;
/** Output other than a terminal gets the byte count at most this often. */
const PLAIN_INTERVAL_MS = 5_000;
const LINES_MAX = 20;

/** Throws FailedPrecondition if the move fails. */
export async function untilMoved(context: Context, { id }: VolumeMove): Promise<void> {
  const moves = await follow(context, (move) => move.id === id);
  if (moves.length === 0)
    throw new SwarmError("NotFound", 'the move is no longer recorded: see "tsswarm volume ls --cluster"');
  const [failure] = moves.filter(hasMoveFailed);
  if (failure !== undefined) throw new SwarmError("FailedPrecondition", failureText(failure));
}

/**
 * Waits for all moves away from the nodes, even after one has failed, and returns their number. `names` maps node IDs to
 * display names.
 */
export async function untilDrainMoved(context: Context, names: ReadonlyMap<string, string>): Promise<number> {
  const moves = await follow(context, (move) => names.has(move.sourceNodeId) && (move.drain || isMoveActive(move)));
  const failures = moves.filter(hasMoveFailed);
  if (failures.length === 0) return moves.length;
  const lines = [
    `the drain is not complete: ${failures.length} of ${moves.length} volume ${moves.length === 1 ? "move" : "moves"} failed`,
    ...failures.slice(0, LINES_MAX).map((move) => `  ${failureText(move)}`),
    `Remove the cause, and run "tsswarm node drain --move-volumes ${[...names.values()].join(" ")}" again.`,
  ];
  throw new SwarmError("FailedPrecondition", lines.join("\n"));
}

/** Returns the moves that were ever selected, once none is in progress. */
async function follow(context: Context, selects: (move: VolumeMove) => boolean): Promise<readonly VolumeMove[]> {
  const progress = new Progress(context, selects);
  for (;;) {
    try {
      if (await progress.watch()) return progress.moves();
    } catch (error) {
      const isBroken = isSwarmError(error, "Unavailable", "DeadlineExceeded", "ResourceExhausted");
      if (context.signal.aborted || !isBroken) throw error;
    }
    progress.reconnects += 1;
    if (progress.reconnects > RECONNECTS_MAX)
      throw new SwarmError(
        "Unavailable",
        'lost contact with the managers; the move continues when they are back: see "tsswarm volume operations"',
      );
    await sleep(RECONNECT_MS, undefined, { signal: context.signal });
  }
}

class Progress {
  /** Attempts since the last complete listing. */
  reconnects = 0;
  readonly #context: Context;
  readonly #selects: (move: VolumeMove) => boolean;
  readonly #screen: Screen;
  readonly #moves = new Map<string, VolumeMove>();
  #shown = { state: "", atMs: -Infinity };

  constructor(context: Context, selects: (move: VolumeMove) => boolean) {
    this.#context = context;
    this.#selects = selects;
    this.#screen = new Screen(context);
  }

  moves(): readonly VolumeMove[] {
    return [...this.#moves.values()];
  }

  /** Returns false if the stream ends before the moves do. */
  async watch(): Promise<boolean> {
    const control = await this.#context.control();
    const request = { kinds: ["volumeMove", "volumeJob"], serviceId: "", includePresent: true };
    const jobs = new Map<string, VolumeJob>();
    const stored = new Set<string>();
    let hasAll = false;
    for await (const { changes } of control.watch(request, { signal: this.#context.signal })) {
      for (const { action, object } of changes) {
        const isRemoved = action === StoreChange_Action.REMOVE;
        if (object?.$case === "volumeJob") {
          if (isRemoved) jobs.delete(object.value.id);
          else jobs.set(object.value.id, object.value);
        } else if (
          object?.$case === "volumeMove" &&
          (this.#moves.has(object.value.id) || this.#selects(object.value))
        ) {
          this.#moves.set(object.value.id, object.value);
          stored.add(object.value.id);
        }
      }
      // An empty message marks the end of the initial objects.
      hasAll ||= changes.length === 0;
      if (!hasAll) continue;
      this.reconnects = 0;
      for (const move of this.moves()) if (isMoveActive(move) && !stored.has(move.id)) this.#moves.delete(move.id);
      this.#show(jobs);
      if (!this.moves().some(isMoveActive)) return true;
    }
    return false;
  }

  #show(jobs: ReadonlyMap<string, VolumeJob>): void {
    const { stdout } = this.#context;
    const nowMs = this.#context.now();
    const rank = (move: VolumeMove): number => (isMoveActive(move) ? Number(move.startedAtMs === 0) : 2);
    const all = this.moves();
    const moves = all.length > LINES_MAX ? all.toSorted((a, b) => rank(a) - rank(b)).slice(0, LINES_MAX) : all;
    const state = moves.map((move) => progressLine(move, [])).join();
    if (stdout.isTTY !== true && state === this.#shown.state && nowMs - this.#shown.atMs < PLAIN_INTERVAL_MS) return;
    this.#shown = { state, atMs: nowMs };
    this.#screen.show(
      moves.map((move) =>
        progressLine(
          move,
          move.jobIds.flatMap((id) => jobs.get(id) ?? []),
        ),
      ),
    );
  }
}
