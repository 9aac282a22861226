// Whether a history of calls could have come from one copy of something that does one call at a time: Wing and Gong's search with Lowe's
// memory of what was tried. It knows nothing of what the calls mean: the model is handed in.
//
// Calls that nobody saw end make it hard, as each may have happened at any later time. So they are taken by input, the
// earliest first, and at first as if they could happen again and again. What cannot be explained so cannot be explained at
// all. An explanation that needs one of them too often is no answer: it is searched anew, counting those with that input.

import { type Move, Places } from "./linearizability-order.ts";

/** One call. Times are places in one order: what returned before another began has the lower number. */
export interface Operation<Input, Output> {
  readonly calledAt: number;
  /** Absent: nobody knows whether and when it happened; it may have at any time after the call, or never. */
  readonly returned?: { readonly at: number; readonly output: Output };
  readonly input: Input;
}

/** States are compared with ===, so they are strings or numbers. */
export interface Model<State extends string | number, Input, Output> {
  readonly initial: State;
  /** The state after the call; null when the call cannot give this output there. An output of undefined is one that nobody saw. */
  readonly step: (state: State, input: Input, output: Output | undefined) => State | null;
  /** Whether a call with this output leaves every state as it is in which it can happen. It may then have its place at once. */
  readonly isRead: (input: Input, output: Output) => boolean;
}

export type Verdict = "linearizable" | "not-linearizable" | "unknown";

const STEPS_MAX = 5_000_000;

/** "unknown" when it takes more than `stepsMax` tries. */
export function checkLinearizable<State extends string | number, Input, Output>(
  model: Model<State, Input, Output>,
  history: readonly Operation<Input, Output>[],
  { stepsMax = STEPS_MAX }: { readonly stepsMax?: number } = {},
): Verdict {
  const counted = new Set<number>();
  for (let left = stepsMax; ;) {
    const places = new Places(history, counted);
    const { verdict, steps } = search(model, places, left);
    left -= steps;
    const overdrawn = places.overdrawn();
    if (verdict !== "linearizable" || overdrawn.length === 0) return verdict;
    // Few at a time, as each makes the search harder; but not one by one.
    for (const group of overdrawn.slice(0, counted.size + 1)) counted.add(group);
  }
}

/** Gives one call after the other its place, and goes back where none fits. Leaves the places as they were found. */
function search<State extends string | number, Input, Output>(
  model: Model<State, Input, Output>,
  places: Places<Input, Output>,
  stepsMax: number,
): { readonly verdict: Verdict; readonly steps: number } {
  const tried = new Tried();
  const path = [{ moves: movesFrom(model, places, model.initial), next: 0 }];
  for (let steps = 0; steps < stepsMax; steps += 1) {
    if (places.open().length === 0) return { verdict: "linearizable", steps };
    const top = path.at(-1);
    if (top === undefined) return { verdict: "not-linearizable", steps };
    const move = top.moves[top.next];
    top.next += 1;
    if (move === undefined) {
      path.pop();
      if (path.length > 0) places.undo();
      continue;
    }
    places.take(move);
    if (tried.isNew(`${places.open().join()} ${move.after}`, places.spent())) {
      path.push({ moves: movesFrom(model, places, move.after), next: 0 });
    } else places.undo();
  }
  return { verdict: "unknown", steps: stepsMax };
}

function movesFrom<State extends string | number, Input, Output>(
  model: Model<State, Input, Output>,
  places: Places<Input, Output>,
  state: State,
): readonly (Move & { readonly after: State })[] {
  const moves: (Move & { readonly after: State })[] = [];
  for (const index of places.open()) {
    const { input, returned } = places.call(index);
    const after = model.step(state, input, returned.output);
    if (after === null) continue;
    const move = { kind: "returned", index, after } as const;
    // Whatever else could come next can as well come after it.
    if (model.isRead(input, returned.output)) return [move];
    moves.push(move);
  }
  for (const { index, input } of places.unseen()) {
    const after = model.step(state, input, undefined);
    // One that changes nothing here is as good as one that never happened.
    if (after !== null && after !== state) moves.push({ kind: "unseen", index, after });
  }
  return moves;
}

/** What was tried: for the same places and state, the fewest counted calls of each group that were spent on the way. */
class Tried {
  readonly #ways = new Map<string, (readonly number[])[]>();

  /** False where the same was tried with as few or fewer of every group. */
  isNew(place: string, spent: readonly number[]): boolean {
    const ways = this.#ways.get(place) ?? [];
    if (ways.some((way) => way.every((count, group) => count <= (spent[group] ?? 0)))) return false;
    const kept = ways.filter((way) => !way.every((count, group) => count >= (spent[group] ?? 0)));
    this.#ways.set(place, [...kept, spent]);
    return true;
  }
}
