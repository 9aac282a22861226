// The building blocks of the schema. A reader checks one node of the tree and returns its value in the long form.
// Errors use Docker's wording, prefixed with the file and the line.

import type { SwarmError } from "../../../../proto/base/errors.ts";
import { type Named, ORIGIN, type Origin, type Located, own, errorAt, setOwn } from "../location.ts";
import { CHARACTERS_PER_VALUE, type ReadContext, readEach } from "../read-context.ts";
import { needsUp } from "../needs-up.ts";
import type { Node } from "../text/tree.ts";
import type { Mapping } from "../types.ts";

export interface Field {
  readonly node: Node;
  /** The keys and indexes from the root of the file. */
  readonly path: readonly string[];
  readonly reading: ReadContext;
}

export type Reader<T> = (field: Field) => T;

const DEPTH_MAX = 100;

export function pathOf({ path }: Field): string {
  return path.length === 0 ? "(root)" : path.join(".");
}

export function fieldError(field: Field, words: string): SwarmError {
  return errorAt(field.node.at, `${pathOf(field)} ${words}`);
}

/** Records input that `docker stack` rejects and that can be applied under its rules. */
export function noteComposeOnly(field: Field): void {
  field.reading.composeOnly.first ??= { path: pathOf(field), at: field.node.at };
}

/** For keys that bring Compose's way of merging or parsing with them. */
export function upOnly<T>(read: Reader<T>): Reader<T> {
  return (field) => {
    if (field.reading.dialect === "stack")
      throw needsUp(errorAt(field.node.at, `${pathOf(field)} is not part of Docker's stack format`));
    return read(field);
  };
}

export function composeOnly<T>(read: Reader<T>): Reader<T> {
  return (field) => {
    noteComposeOnly(field);
    return read(field);
  };
}

/** For keys that `docker stack` ignores and Compose reads. */
export function skippedByStack<T>(read: Reader<T>): Reader<T | undefined> {
  return (field) => (field.reading.dialect === "stack" ? undefined : read(field));
}

export function orNull<T>(read: Reader<T>): Reader<T | undefined> {
  return (field) => (field.node.kind === "null" ? undefined : read(field));
}

/** Throws if the child is beyond a limit. */
function charge({ path, reading }: Field, key: string, node: Node): void {
  if (path.length > DEPTH_MAX) throw errorAt(node.at, `values are nested more than ${DEPTH_MAX} deep`);
  reading.spend(node.at, 1 + key.length / CHARACTERS_PER_VALUE);
}

function child({ path, reading }: Field, key: string, node: Node): Field {
  return { node, path: [...path, key], reading };
}

/** The raw value of one key, or undefined if it is absent. */
export function member(field: Field | undefined, key: string): Field | undefined {
  const node = field?.node.kind === "mapping" ? field.node.entries.get(key) : undefined;
  if (field === undefined || node === undefined) return undefined;
  charge(field, key, node);
  return child(field, key, node);
}

export function list<T>(read: Reader<T>): Reader<readonly T[]> {
  return (field) => {
    if (field.node.kind !== "list") throw fieldError(field, "must be a list");
    const { items } = field.node;
    items.forEach((node, index) => charge(field, String(index), node));
    const values: T[] = [];
    readEach(field.reading, items.entries(), ([index, node]) => {
      if (node.at.tag !== "!reset") values.push(read(child(field, String(index), node)));
    });
    return values;
  };
}

export function oneOrList<T>(read: Reader<T>): Reader<readonly T[]> {
  return (field) => (field.node.kind === "list" ? list(read)(field) : [read(field)]);
}

/** A mapping with user-chosen keys. */
export function named<T>(read: (field: Field, key: string) => T | undefined): Reader<Named<T>> {
  return (field) => {
    if (field.node.kind !== "mapping") throw fieldError(field, "must be a mapping");
    const { at, entries: keys } = field.node;
    const values: Record<string, T> = { [ORIGIN]: { at, keys, kind: "names" } };
    readEach(field.reading, keys, ([key, node]) => {
      charge(field, key, node);
      if (node.at.tag !== "!reset") setOwn(values, key, read(child(field, key, node), key));
    });
    return values;
  };
}

/** A mapping of services, networks or other objects by name. */
export function objects<T>(read: Reader<T>): Reader<Named<T>> {
  return named((entry, name) => {
    if (/^[\w.-]+$/.test(name)) return read(entry);
    throw unknownKeyError(entry, ": a name may contain only letters, digits, '.', '_' and '-'");
  });
}

type Shape = Readonly<Record<string, Reader<unknown>>>;
type Fields<S extends Shape> = Mapping<{ [K in keyof S]: ReturnType<S[K]> }>;

/** Rejects an unknown key, unless it starts with "x-". */
export function extension<T>(read: Reader<T>): Reader<T> {
  return (field) => {
    if (field.path.at(-1)?.startsWith("x-") !== true) throw unknownKeyError(field);
    return read(field);
  };
}

/** A mapping with the keys of `shape`, in that order. `other` reads any other key. */
export function fields<S extends Shape>(
  shape: S,
  other: Reader<unknown> = extension(noteComposeOnly),
): Reader<Fields<S>> {
  const read = named((entry, key) => (own(shape, key) ?? other)(entry));
  const order = Object.keys(shape);
  return (field) => {
    const found = read(field);
    const known = order.filter((key) => key in found).map((key) => [key, found[key]] as const);
    return located(field, { ...Object.fromEntries(known), ...found }, found[ORIGIN]?.keys) as Fields<S>;
  };
}

/** Attaches the location of a short form to its long form. */
export function located<T extends object>(field: Field, value: T, keys: Origin["keys"] = new Map()): T & Located {
  return { ...value, [ORIGIN]: { at: field.node.at, keys, kind: "fields" } };
}

function unknownKeyError(field: Field, why = ""): SwarmError {
  const key = field.path.at(-1) ?? "";
  return fieldError({ ...field, path: field.path.slice(0, -1) }, `Additional property ${key} is not allowed${why}`);
}
