// The calls of a history while an order for them is searched: which have their place, and which may come next.

import type { Operation } from "./linearizability.ts";

/** The next call to have a place: one that returned, or one of a group that did not. */
export interface Move {
  readonly kind: "returned" | "unseen";
  readonly index: number;
}

type Returned<Input, Output> = Operation<Input, Output> & Required<Pick<Operation<Input, Output>, "returned">>;

export class Places<Input, Output> {
  /** Those that returned, by the time of the call. */
  readonly #calls: readonly Returned<Input, Output>[];
  readonly #isPlaced: boolean[];
  /** All calls before this one have a place. */
  #first = 0;
  /** Those that nobody saw end, by input, each group by the time of the call. */
  readonly #groups: readonly (readonly Operation<Input, Output>[])[];
  /** The groups whose calls happen once. Those of others may happen again and again. */
  readonly #counted: ReadonlySet<number>;
  readonly #used: number[];
  readonly #moves: (Move & { readonly isOverdrawn: boolean })[] = [];
  /** Undefined after a change. */
  #open: readonly number[] | undefined;
  /** The first return of a call without a place: what was called later has to wait. */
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

  /** The calls that returned and may come next. Together they tell which ones have a place. */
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

  /** One of each group that nobody saw end and that may come next; those that would be overdrawn come last. */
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

  /** Whether a call of the group without a place was called by now. */
  #isLeft(group: number): boolean {
    const next = this.#groups[group]?.[this.#used[group] ?? 0];
    return next !== undefined && next.calledAt <= this.#until;
  }

  /** How many calls of each counted group have a place. */
  spent(): readonly number[] {
    return [...this.#counted].map((group) => this.#used[group] ?? 0);
  }

  /** The groups of which calls have a place although there was none left, the latest first. */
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

  /** Takes the last call's place away. */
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
