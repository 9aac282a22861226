// Describes a Go struct of Docker's API, and reproduces what decoding and encoding it again does to JSON. Pure.

import { Fields } from "../fields.ts";
import { type JsonObject, type Json, compact } from "../value.ts";

export interface Options {
  /** Keep the keys that the struct lacks, which are tsswarm's extensions. Go drops them. */
  readonly withExtensions: boolean;
}

/** Returns the value that Go encodes for the key, or undefined if it omits the key. */
export type Member = (parent: Fields, key: string, options: Options) => Json | undefined;
export type Struct = Readonly<Record<string, Member>>;

const INT64 = { min: -(2 ** 63), max: 2 ** 64 };

export const string: Member = (parent, key) => parent.string(key);
export const boolean: Member = (parent, key) => parent.boolean(key);
export const integer: Member = (parent, key) => parent.integer(key, INT64);
export const number: Member = (parent, key) => parent.number(key);
export const strings: Member = (parent, key) => parent.strings(key);
export const stringMap: Member = (parent, key) => parent.stringMap(key);

export const stringLists: Member = (parent, key) => {
  const lists = parent.value(key) ?? [];
  if (!Array.isArray(lists)) throw parent.invalid(key, "it must be a list of lists of strings");
  return lists.map((list: unknown) => Fields.of({ [key]: list }).strings(key));
};

export function omitEmpty(member: Member): Member {
  return (parent, key, options) =>
    parent.has(key) ? compact({ value: member(parent, key, options) })["value"] : undefined;
}

/** A pointer keeps a zero value. A nil pointer is encoded as `nil`, or omitted. */
export function pointer(member: Member, nil?: null): Member {
  return (parent, key, options) => (parent.has(key) ? member(parent, key, options) : nil);
}

export function enumeration(fallback: string): Member {
  return (parent, key) => parent.string(key).toLowerCase() || fallback;
}

export function struct(members: Struct): Member {
  return (parent, key, options) => reencoded(members, parent.object(key), options);
}

export function structs(members: Struct): Member {
  return omitEmpty((parent, key, options) => parent.objects(key).map((item) => reencoded(members, item, options)));
}

/** Throws InvalidArgument for a value of the wrong type. */
export function reencoded(members: Struct, json: Fields, options: Options): JsonObject {
  const encoded: Record<string, Json> = {};
  for (const [key, member] of Object.entries(members)) {
    const value = member(json, key, options);
    if (value !== undefined) encoded[key] = value;
  }
  if (options.withExtensions)
    for (const [key, value] of Object.entries(json.json))
      if (!Object.hasOwn(members, key)) encoded[key] = value as Json;
  return encoded;
}
