// Source locations in Compose files, and their format in errors and warnings. A mapping of the model stores the
// locations of its keys under a symbol, which survives copying and merging and is not printed.

import { SwarmError, invalid, isSwarmError, rewrap } from "../../../proto/base/errors.ts";

export interface SourceLocation {
  /** The path as the user gave it. */
  readonly file: string;
  readonly line: number;
  /** How the value is merged with that of an earlier file. */
  readonly tag?: "!reset" | "!override";
}

export const ORIGIN: unique symbol = Symbol("origin");

export interface Origin {
  readonly at: SourceLocation;
  readonly keys: ReadonlyMap<string, { readonly at: SourceLocation }>;
  /** "fields" if the format defines the keys, "names" if the user chooses them. */
  readonly kind: "fields" | "names";
}

export type Located = {
  readonly [ORIGIN]?: Origin | undefined;
};

export type Named<T> = Readonly<Record<string, T>> & Located;

/** The location of a key, or of the mapping itself if the key is absent. */
export function locationOf(mapping: Located, key = ""): SourceLocation | undefined {
  return mapping[ORIGIN]?.keys.get(key)?.at ?? mapping[ORIGIN]?.at;
}

export function withLocation(at: SourceLocation | undefined, message: string): string {
  return at === undefined ? message : `${at.file}:${at.line}: ${message}`;
}

/** Editors read the `details` "file", "line" and "problem". The innermost location is the most exact, so it wins. */
function located(at: SourceLocation | undefined, error: SwarmError): SwarmError {
  if (at === undefined) return error;
  const { cause, code, message, reason } = error;
  const details = { file: at.file, line: `${at.line}`, problem: message, ...error.details };
  return new SwarmError(code, withLocation(at, message), { cause, reason, details });
}

export function errorAt(at: SourceLocation | undefined, message: string): SwarmError {
  return located(at, invalid(message));
}

/** Runs `work`, and prefixes any SwarmError that it throws with the location and `what`. */
export function withErrorContext<T>(at: SourceLocation | undefined, what: string, work: () => T): T {
  try {
    return work();
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    throw located(at, rewrap(error, `${what}: ${error.message}`));
  }
}

/** Looks up own properties only, because a user-chosen name may be "constructor". */
export function own<T>(mapping: Readonly<Record<string, T>> | undefined, name: string): T | undefined {
  return mapping !== undefined && Object.hasOwn(mapping, name) ? mapping[name] : undefined;
}

/** Maps the values, keeping the names and locations. Entries that map to undefined are dropped. */
export function mapNamed<T, U>(
  mapping: Named<T> | undefined,
  change: (value: T, name: string) => U | undefined,
): Named<U> {
  const mapped: Record<string, U> = { [ORIGIN]: mapping?.[ORIGIN] };
  if (mapping !== undefined)
    for (const name of Object.keys(mapping)) setOwn(mapped, name, change(mapping[name] as T, name));
  return mapped;
}

/** Adds an entry unless its value is undefined. A user-chosen name may be "__proto__". */
export function setOwn<T>(mapping: Record<string, T>, name: string, value: T | undefined): void {
  if (value === undefined) return;
  if (name !== "__proto__") mapping[name] = value;
  else Object.defineProperty(mapping, name, { value, enumerable: true, writable: true, configurable: true });
}

/** Compares by code point, regardless of the locale. */
export function sortedBy<T>(items: readonly T[], key: (item: T) => string | number): readonly T[] {
  return items.toSorted((a, b) => Number(key(a) > key(b)) - Number(key(a) < key(b)));
}
