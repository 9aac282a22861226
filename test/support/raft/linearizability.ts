// Checks whether a history of calls is linearizable against a given model, using Wing and Gong's search with Lowe's
// memoization.
//
// Calls that never returned make the search expensive, because each may have taken effect at any later time. They are
// grouped by input, used earliest first, and at first treated as reusable. If no order exists even then, none exists at
// all. If the order found overuses a group, the search is repeated with that group's calls counted.

import { type Move, CallOrder } from "./linearizability-order.ts";

/** One call. Times are positions in a total order: a call that returned before another began has the lower number. */
export interface Operation<Input, Output> {
  readonly calledAt: number;
  /** Absent if the outcome is unknown: the call may have taken effect at any time after it started, or never. */
  readonly returned?: { readonly at: number; readonly output: Output };
  readonly input: Input;
}

/** States are compared with ===, so they are strings or numbers. */
export interface Model<State extends string | number, Input, Output> {
  readonly initial: State;
  /** Returns the next state, or null if the call cannot produce this output. An undefined output was never observed. */
  readonly step: (state: State, input: Input, output: Output | undefined) => State | null;
  /** Whether a call with this output never changes the state. Such a call can be placed immediately. */
  readonly isRead: (input: Input, output: Output) => boolean;
}

export type Verdict = "linearizable" | "not-linearizable" | "unknown";

const STEPS_MAX = 5_000_000;

/** Returns "unknown" if the search takes more than `stepsMax` steps. */
export function checkLinearizable<State extends string | number, Input, Output>(
  model: Model<State, Input, Output>,
  history: readonly Operation<Input, Output>[],
  { stepsMax = STEPS_MAX }: { readonly stepsMax?: number } = {},
): Verdict {
  const counted = new Set<number>();
  for (let left = stepsMax; ;) {
    const places = new CallOrder(history, counted);
    const { verdict, steps } = search(model, places, left);
    left -= steps;
    const overdrawn = places.overdrawn();
    if (verdict !== "linearizable" || overdrawn.length === 0) return verdict;
    // Count a few more groups each round: each one slows the search, but adding them singly takes too many rounds.
    for (const group of overdrawn.slice(0, counted.size + 1)) counted.add(group);
  }
}

/** Places calls one at a time and backtracks when none fits. `places` keeps the order that was found. */
function search<State extends string | number, Input, Output>(
  model: Model<State, Input, Output>,
  places: CallOrder<Input, Output>,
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
  places: CallOrder<Input, Output>,
  state: State,
): readonly (Move & { readonly after: State })[] {
  const moves: (Move & { readonly after: State })[] = [];
  for (const index of places.open()) {
    const { input, returned } = places.call(index);
    const after = model.step(state, input, returned.output);
    if (after === null) continue;
    const move = { kind: "returned", index, after } as const;
    // A read can go first, because any other candidate can just as well follow it.
    if (model.isRead(input, returned.output)) return [move];
    moves.push(move);
  }
  for (const { index, input } of places.unseen()) {
    const after = model.step(state, input, undefined);
    // A call that changes nothing here is equivalent to one that never happened.
    if (after !== null && after !== state) moves.push({ kind: "unseen", index, after });
  }
  return moves;
}

/**
 * Memoizes the search: for each set of placed calls and state, the fewest counted calls of each group used to reach it.
 */
class Tried {
  readonly #ways = new Map<string, (readonly number[])[]>();

  /** Returns false if this position was already reached using no more calls of any group. */
  isNew(place: string, spent: readonly number[]): boolean {
    const ways = this.#ways.get(place) ?? [];
    if (ways.some((way) => way.every((count, group) => count <= (spent[group] ?? 0)))) return false;
    const kept = ways.filter((way) => !way.every((count, group) => count >= (spent[group] ?? 0)));
    this.#ways.set(place, [...kept, spent]);
    return true;
  }
}
