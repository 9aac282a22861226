// The state of a linearization search: which calls are already placed in the order, and which may come next.

import type { Operation } from "./linearizability.ts";

/** The next call to place: either one that returned, or one from a group of calls that never returned. */
export interface Move {
  readonly kind: "returned" | "unseen";
  readonly index: number;
}

type Returned<Input, Output> = Operation<Input, Output> & Required<Pick<Operation<Input, Output>, "returned">>;

export class CallOrder<Input, Output> {
  /** The calls that returned, sorted by call time. */
  readonly #calls: readonly Returned<Input, Output>[];
  readonly #isPlaced: boolean[];
  /** All calls before this index are placed. */
  #first = 0;
  /** The calls that never returned, grouped by input and sorted by call time. */
  readonly #groups: readonly (readonly Operation<Input, Output>[])[];
  /** The groups whose calls may be placed only once. Calls of other groups may be reused. */
  readonly #counted: ReadonlySet<number>;
  readonly #used: number[];
  readonly #moves: (Move & { readonly isOverdrawn: boolean })[] = [];
  /** A cache, cleared on every change. */
  #open: readonly number[] | undefined;
  /** The earliest return time of an unplaced call. Calls that started later cannot come next. */
  #until = Infinity;

  constructor(history: readonly Operation<Input, Output>[], counted: ReadonlySet<number>) {
    const sorted = history.toSorted((a, b) => a.calledAt - b.calledAt);
    this.#calls = sorted.filter((call): call is Returned<Input, Output> => call.returned !== undefined);
    const unseen = sorted.filter((call) => call.returned === undefined);
    this.#groups = [...Map.groupBy(unseen, ({ input }) => JSON.stringify(input)).values()];
    this.#isPlaced = this.#calls.map(() => false);
    this.#used = this.#groups.map(() => 0);
    this.#counted = counted;
  }

  /** A call that returned. */
  call(index: number): Returned<Input, Output> {
    const call = this.#calls[index];
    if (call === undefined) throw new Error(`there is no call ${index}`);
    return call;
  }

  /** The returned calls that may come next. This set also determines which calls are placed. */
  open(): readonly number[] {
    if (this.#open !== undefined) return this.#open;
    while (this.#isPlaced[this.#first] === true) this.#first += 1;
    const open: number[] = [];
    this.#until = Infinity;
    for (let index = this.#first; index < this.#calls.length; index += 1) {
      const { calledAt, returned } = this.call(index);
      if (calledAt > this.#until) break;
      if (this.#isPlaced[index] === true) continue;
      open.push(index);
      this.#until = Math.min(this.#until, returned.at);
    }
    this.#open = open;
    return open;
  }

  /** One candidate from each group of unreturned calls that may come next. Groups that would be overdrawn come last. */
  unseen(): readonly { readonly index: number; readonly input: Input }[] {
    this.open();
    const left: { readonly index: number; readonly input: Input }[] = [];
    const overdrawn: typeof left = [];
    for (const [index, group] of this.#groups.entries()) {
      const [first] = group;
      if (first === undefined || first.calledAt > this.#until) continue;
      if (this.#isLeft(index)) left.push({ index, input: first.input });
      else if (!this.#counted.has(index)) overdrawn.push({ index, input: first.input });
    }
    return [...left, ...overdrawn];
  }

  /** Whether the group has an unplaced call that has already started. */
  #isLeft(group: number): boolean {
    const next = this.#groups[group]?.[this.#used[group] ?? 0];
    return next !== undefined && next.calledAt <= this.#until;
  }

  /** The number of placed calls in each counted group. */
  spent(): readonly number[] {
    return [...this.#counted].map((group) => this.#used[group] ?? 0);
  }

  /** The groups that were used more often than they had calls available, latest first. */
  overdrawn(): readonly number[] {
    const moves = this.#moves.filter(({ isOverdrawn }) => isOverdrawn).reverse();
    return [...new Set(moves.map(({ index }) => index))];
  }

  take({ kind, index }: Move): void {
    this.open();
    this.#moves.push({ kind, index, isOverdrawn: kind === "unseen" && !this.#isLeft(index) });
    if (kind === "returned") this.#isPlaced[index] = true;
    else this.#used[index] = (this.#used[index] ?? 0) + 1;
    this.#open = undefined;
  }

  /** Undoes the last placement. */
  undo(): void {
    const last = this.#moves.pop();
    if (last === undefined) return;
    const { kind, index } = last;
    if (kind === "returned") {
      this.#isPlaced[index] = false;
      this.#first = Math.min(this.#first, index);
    } else this.#used[index] = (this.#used[index] ?? 0) - 1;
    this.#open = undefined;
  }
}
