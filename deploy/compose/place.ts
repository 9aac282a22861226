// Where something stands in a compose file, and how that is said in errors and notes. Mappings of the model remember the places of
// their keys under a symbol, which copies and merges keep and printing does not see.

import { SwarmError, isSwarmError } from "../../proto/base/errors.ts";

export interface Place {
  /** As the user named it. */
  readonly file: string;
  readonly line: number;
  /** What the value does to that of an earlier file. */
  readonly tag?: "!reset" | "!override";
}

export const ORIGIN: unique symbol = Symbol("origin");

export interface Origin {
  readonly at: Place;
  readonly keys: ReadonlyMap<string, Place>;
  /** "fields": the format names the keys. "names": the user does. */
  readonly kind: "fields" | "names";
}

export type Placed = {
  readonly [ORIGIN]?: Origin | undefined;
};

export type Named<T> = Readonly<Record<string, T>> & Placed;

/** Of a key of a mapping; of the mapping itself where the key was not written. */
export function placeOf(mapping: Placed, key = ""): Place | undefined {
  return mapping[ORIGIN]?.keys.get(key) ?? mapping[ORIGIN]?.at;
}

export function said(at: Place | undefined, sentence: string): string {
  return at === undefined ? sentence : `${at.file}:${at.line}: ${sentence}`;
}

export function refusal(at: Place | undefined, sentence: string): SwarmError {
  return new SwarmError("InvalidArgument", said(at, sentence));
}

/** Runs what knows no places, and puts the place and `what` before its refusal. */
export function within<T>(at: Place | undefined, what: string, work: () => T): T {
  try {
    return work();
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    throw new SwarmError(error.code, said(at, `${what}: ${error.message}`), { cause: error });
  }
}

/** Looks a user's name up, which may be "constructor". */
export function own<T>(mapping: Readonly<Record<string, T>> | undefined, name: string): T | undefined {
  return mapping !== undefined && Object.hasOwn(mapping, name) ? mapping[name] : undefined;
}

/** The same names and places with other values; a name whose value becomes undefined goes. */
export function mapNamed<T, U>(
  mapping: Named<T> | undefined,
  change: (value: T, name: string) => U | undefined,
): Named<U> {
  const entries = Object.entries(mapping ?? {}).flatMap(([name, value]) => {
    const changed = change(value, name);
    return changed === undefined ? [] : [[name, changed] as const];
  });
  return { ...Object.fromEntries(entries), [ORIGIN]: mapping?.[ORIGIN] };
}

export function isMapping(value: unknown): value is Named<unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** By code points, whatever the locale. */
export function sortedBy<T>(items: readonly T[], key: (item: T) => string | number): readonly T[] {
  return items.toSorted((a, b) => Number(key(a) > key(b)) - Number(key(a) < key(b)));
}
