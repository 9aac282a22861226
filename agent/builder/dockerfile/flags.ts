// Parses an instruction's flags and checks them against the flags that it accepts.

import { syntaxError, shortened, withHint } from "./errors.ts";

export interface Flags<Name extends string> {
  /** Empty if the flag is not set. */
  readonly text: (name: Name) => string;
  /** For a flag that may be repeated. */
  readonly list: (name: Name) => readonly string[];
  readonly isOn: (name: Name) => boolean | undefined;
}

export function readFlags<Name extends string>(words: readonly string[], known: readonly Name[]): Flags<Name> {
  const given = new Map<string, (string | undefined)[]>(known.map((name) => [`--${name}`, []]));
  for (const word of words) {
    const { name, value } = nameAndValue(word);
    const values = given.get(name);
    if (values === undefined) throw syntaxError(`unknown flag: ${withHint(name, [...given.keys()])}`);
    values.push(value);
  }
  const all = (name: Name, alone?: string): readonly string[] =>
    (given.get(`--${name}`) ?? []).map((value = alone) => {
      if (value === undefined) throw syntaxError(`missing a value on flag: --${name}; use --${name}=VALUE`);
      return value;
    });
  const one = (name: Name, alone?: string): string | undefined => {
    const values = all(name, alone);
    if (values.length > 1) throw syntaxError(`duplicate flag specified: --${name}`);
    return values[0];
  };
  const isOn = (name: Name): boolean | undefined => {
    const value = one(name, "true");
    if (value === undefined) return undefined;
    if (!/^(?:true|false)$/i.test(value))
      throw syntaxError(`expecting boolean value for flag --${name}, not: ${shortened(value)}`);
    return value.toLowerCase() === "true";
  };
  return { text: (name) => one(name) ?? "", list: all, isOn };
}

/** Splits NAME=VALUE. A bare name has no value. */
export function nameAndValue(word: string): { readonly name: string; readonly value: string | undefined } {
  const equals = word.indexOf("=");
  return equals < 0 ? { name: word, value: undefined } : { name: word.slice(0, equals), value: word.slice(equals + 1) };
}
