// Builds masks: functions that copy a message without the values that viewers may not see. A mask is an allow-list. It
// names every field of its message, so a new field does not compile until it is classified.

import { HIDDEN } from "../../../proto/model/users/hidden.ts";

export type Mask<T> = (message: T) => T;

type Plain = string | number | boolean | undefined | Uint8Array | readonly string[] | readonly number[] | StringMap;
type StringMap = Readonly<Record<string, string>>;

/** A field that holds a message cannot be shown as a whole, because that message may gain fields. */
type PlainKey<T> = { [K in keyof T]-?: T[K] extends Plain ? K : never }[keyof T];

/** `shown` are copied unchanged. Every other field needs a rule, which is not called for an absent value. */
export function maskOf<T extends object>(): <const Shown extends PlainKey<T>>(
  shown: readonly Shown[],
  rules: { readonly [K in Exclude<keyof T, Shown>]: (value: NonNullable<T[K]>, message: T) => T[K] },
) => Mask<T> {
  return (shown, rules) => {
    const entries = Object.entries(rules) as [keyof T, (value: unknown, message: T) => T[keyof T]][];
    return (message) => {
      const copy: Partial<T> = {};
      for (const key of shown) if (key in message) copy[key] = message[key];
      for (const [key, rule] of entries) if (message[key] !== undefined) copy[key] = rule(message[key], message);
      return copy as T;
    };
  };
}

export function each<T>(mask: Mask<T>): Mask<readonly T[]> {
  return (list) => list.map((item) => mask(item));
}

export function hiddenText(text: string): string {
  return text === "" ? "" : HIDDEN;
}

/** Also hides the length. */
export function hiddenList(list: readonly string[]): readonly string[] {
  return list.length === 0 ? [] : [HIDDEN];
}

export function hiddenValues(map: StringMap): StringMap {
  return Object.fromEntries(Object.keys(map).map((key) => [key, HIDDEN]));
}

export function omitted(): undefined {
  return undefined;
}
