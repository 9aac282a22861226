// Docker's filter semantics, for every list and prune. All keys must match. A key matches if any of its values does,
// unless its table entry evaluates the values together, as for labels. Each object type has a table of its keys, and
// other keys are rejected.

import { type SwarmError, invalid } from "../base/errors.ts";
import { matchingTexts } from "../base/go-pattern.ts";
import { truncate } from "../base/text.ts";
import type { Filter } from "../gen/control.ts";

type Predicate<T> = (object: T) => boolean;
export type Labels = Readonly<Record<string, string>>;

/** Builds the predicate for one value of a key. Throws InvalidArgument for an invalid value. */
export type FilterTest<T> = (value: string) => Predicate<T>;
/** Builds one predicate for all values of a key. The list may be empty. */
export interface JointTest<T> {
  readonly together: (values: readonly string[], key: string) => Predicate<T>;
}
export type FilterTable<T> = Readonly<Record<string, FilterTest<T> | JointTest<T>>>;

const FILTERS_MAX = 32;
const VALUES_MAX = 256;
const VALUE_LENGTH_MAX = 1_024;
const SHOWN_LENGTH_MAX = 80;

/**
 * Combines the filters into one predicate. Throws InvalidArgument for an unknown key, a bad value or too many filters.
 */
export function compileFilters<T>(filters: readonly Filter[], table: FilterTable<T>): Predicate<T> {
  if (filters.length > FILTERS_MAX)
    throw invalid(`too many filters: got ${filters.length}, the limit is ${FILTERS_MAX}`);
  const tests = filters.map(({ key, values }): Predicate<T> => {
    const test = Object.hasOwn(table, key) ? table[key] : undefined;
    if (test === undefined) throw invalidFilter(key, `valid filters are ${Object.keys(table).join(", ")}`);
    if (values.length > VALUES_MAX || values.some((value) => value.length > VALUE_LENGTH_MAX))
      throw invalid(`filter '${key}' has too many values, or a value that is too long`);
    if ("together" in test) return test.together(values, key);
    const anyOf = values.map(test);
    return (object) => anyOf.length === 0 || anyOf.some((matches) => matches(object));
  });
  return (object) => tests.every((matches) => matches(object));
}

export function filterValues(filters: readonly Filter[], key: string): string[] {
  return filters.flatMap((filter) => (filter.key === key ? filter.values : []));
}

/** Requires every value to match. */
export function allOf<T>(test: FilterTest<T>): JointTest<T> {
  return {
    together: (values) => {
      const tests = values.map(test);
      return (object) => tests.every((matches) => matches(object));
    },
  };
}

/** Requires every label, each given as `key` or `key=value`. */
export function byLabels<T>(labelsOf: (object: T) => Labels): JointTest<T> {
  return allOf((value) => (object) => hasLabel(labelsOf(object), value));
}

/**
 * Matches a regular expression against any of the object's texts. All `objects` are matched up front, under one time
 * limit.
 */
export function byPattern<T>(objects: readonly T[], textsOf: (object: T) => readonly string[]): JointTest<T> {
  return {
    together: (values, key) => {
      if (values.length === 0) return () => true;
      const matching = matchingTexts(objects.flatMap(textsOf), values);
      if (matching === undefined)
        throw invalidFilter(
          `${key}=${values.join(" ")}`,
          "the pattern is too complex: shorten it, or use smaller counts in {}",
        );
      return (object) => textsOf(object).some((text) => matching.has(text));
    },
  };
}

/** A key that takes one of `words`, case-insensitively. `of` returns the object's value. */
export function oneOf<T>(key: string, words: readonly string[], of: (object: T) => string): FilterTest<T> {
  return (value) => {
    const word = value.toLowerCase();
    if (!words.includes(word)) throw invalidFilter(`${key}=${value}`, `it must be one of ${words.join(", ")}`);
    return (object) => of(object) === word;
  };
}

/** A key that takes true, 1, false or 0. */
export function byBoolean<T>(of: Predicate<T>): JointTest<T> {
  return {
    together: (values, key) => {
      const wanted = parseBoolean(values, key);
      return (object) => of(object) === wanted;
    },
  };
}

/** Extracts a boolean key that is really an option of the request. `isOn` is undefined if the key is absent. */
export function takeBoolean(
  filters: readonly Filter[],
  key: string,
): { readonly isOn: boolean | undefined; readonly others: readonly Filter[] } {
  const others = filters.filter((filter) => filter.key !== key);
  return { isOn: others.length === filters.length ? undefined : parseBoolean(filterValues(filters, key), key), others };
}

/** `filter` is a key, or `key=value`. */
export function invalidFilter(filter: string, reason: string): SwarmError {
  return invalid(`invalid filter '${truncate(filter, SHOWN_LENGTH_MAX)}': ${reason}`);
}

function hasLabel(labels: Labels, wanted: string): boolean {
  const equals = wanted.indexOf("=");
  const key = equals < 0 ? wanted : wanted.slice(0, equals);
  return Object.hasOwn(labels, key) && (equals < 0 || labels[key] === wanted.slice(equals + 1));
}

function parseBoolean(values: readonly string[], key: string): boolean {
  const all = (form: RegExp): boolean => values.length > 0 && values.every((value) => form.test(value));
  if (all(/^(true|1)$/i)) return true;
  if (all(/^(false|0)$/i)) return false;
  throw invalidFilter(`${key}=[${values.join(" ")}]`, "it must be true or false");
}
