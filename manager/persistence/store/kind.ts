// The type that describes a kind of stored object. The descriptions are in kinds.ts.

import type { StoreChange } from "../../../proto/gen/control.ts";

type StoredMessage = NonNullable<StoreChange["object"]>;

/** The case name in StoreChange (control.proto). */
export type KindName = StoredMessage["$case"];

type MessageOf<K extends KindName> = Extract<StoredMessage, { readonly $case: K }>["value"];

/** Describes kind `K`, stored as `T`. `L` maps the names of its secondary indexes to their query types. */
export interface KindDescriptor<K extends KindName, T, L> {
  /** The generated type. */
  readonly message: { create(base: { readonly id: string }): MessageOf<K> };
  /** Normalizes an object from a log or snapshot. */
  readonly normalize: (message: MessageOf<K>) => T;
  readonly lookups: { readonly [Name in keyof L]: Lookup<T, L[Name]> };
  /** Set if there may be a hundred thousand of them. */
  readonly many?: true;
  /**
   * Fields that are redacted in everything that leaves the managers, except for the named audience. "a.b" is field b of
   * message a.
   */
  readonly secrets: { readonly [Path in SecretPath<T>]?: "never shown" | "shown to operators" };
  /** If unset, clients that watch one service do not see these objects. */
  readonly serviceId?: (object: T) => string;
}

/** A secondary index. */
export interface Lookup<T, Asked> {
  /** A list files the object under each of its keys. */
  readonly keyOf: (object: T) => string | readonly string[];
  /** True only if both objects have the same keys. */
  readonly isSame: (a: T, other: { readonly b: T }) => boolean;
  readonly requestedKey: (requested: Asked) => string;
}

export function by<T>(keyOf: (object: T) => string): Lookup<T, string> {
  return { keyOf, isSame: (a, { b }) => keyOf(a) === keyOf(b), requestedKey: (key) => key };
}

/** An index in which an object may have several keys. */
export function byEach<T>(keys: Omit<Lookup<T, string>, "requestedKey">): Lookup<T, string> {
  return { ...keys, requestedKey: (key) => key };
}

/** The paths of string and bytes fields, except those inside lists. */
type SecretPath<T> = {
  [Name in keyof T & string]: NonNullable<T[Name]> extends string | Uint8Array
    ? Name
    : NonNullable<T[Name]> extends readonly unknown[] | number | boolean
      ? never
      : `${Name}.${SecretPath<NonNullable<T[Name]>>}`;
}[keyof T & string];
