// Expands variables and removes quotes and escapes, as BuildKit does. Expanded values are never expanded again.

import { isSwarmError } from "../../../proto/base/errors.ts";
import { quoted, syntaxError, shortened } from "./errors.ts";
import { aroundMatches, trimmed } from "./trim.ts";
import type { Scope } from "./types.ts";

/** Limit on the characters that variables may add to one text: twice Linux's limit for one environment variable. */
const ADDED_MAX = 262_144;
/** This many pattern comparisons count as one added character. */
const COMPARISONS_PER_CHARACTER = 8;
/** What compiling a pattern costs, in comparisons. It is paid even for an empty value. */
const COMPILE_COST = { fixed: 256, perCharacter: 16 };
const DEPTH_MAX = 50;
const NAME = /\p{Nd}+|[@*#?$!-]|[\p{L}\p{Nd}_]+/uy;
const SIGN = /##?|%%?|\/\/?|:?./suy;
const ORDINARY = /.[^$"'\\`/}]*/sy;

/** Spaces in quoted text do not split words. */
type Take = (text: string, isQuoted: boolean) => void;

/** Throws InvalidArgument, as do the next two functions. */
export function expandWord(text: string, scope: Scope): string {
  return gathered((take) => new Expansion(text, scope, true).run(take));
}

/** Splits at unquoted whitespace, including whitespace in variable values. Empty words are dropped. */
export function expandWords(text: string, scope: Scope): string[] {
  const words: string[] = [];
  new Expansion(text, scope, true).run((piece, isQuoted) => {
    for (const [at, part] of (isQuoted ? [piece] : piece.split(/\s+/)).entries())
      words.push(at === 0 ? (words.pop() ?? "") + part : part);
  });
  return words.filter((word) => word !== "");
}

/** Quotes are ordinary characters in a here-document. */
export function expandHeredoc(text: string, scope: Scope): string {
  return gathered((take) => new Expansion(text, { ...scope, escape: "\\" }, false).run(take));
}

function gathered(read: (take: Take) => void): string {
  let all = "";
  read((text) => {
    all += text;
  });
  return all;
}

class Expansion {
  readonly #text: string;
  readonly #scope: Scope;
  readonly #hasQuotes: boolean;
  #at = 0;
  #added = 0;
  #depth = 0;

  constructor(text: string, scope: Scope, hasQuotes: boolean) {
    this.#text = text;
    this.#scope = scope;
    this.#hasQuotes = hasQuotes;
  }

  run(take: Take): void {
    try {
      this.#until("", take, false);
    } catch (error) {
      throw isSwarmError(error) ? syntaxError(`failed to process ${quoted(this.#text)}: ${error.message}`) : error;
    }
  }

  /** An empty `stop` means the end of the text. */
  #until(stop: string, take: Take, keepsEscapes: boolean): void {
    while (!this.#skips(stop)) {
      if (this.#skips("")) throw syntaxError(`syntax error: missing '${stop}'`);
      if (this.#skips("$")) take(this.#variable(), false);
      else if (this.#skips(this.#scope.escape)) take((keepsEscapes ? "\\" : "") + this.#read(/./suy), true);
      else if (this.#hasQuotes && this.#skips("'")) take(this.#singleQuoted(), true);
      else if (this.#hasQuotes && this.#skips('"')) take(this.#doubleQuoted(), true);
      else take(this.#read(ORDINARY), false);
    }
  }

  #singleQuoted(): string {
    const text = this.#read(/[^']*/y);
    if (!this.#skips("'")) throw syntaxError("unexpected end of statement while looking for matching single-quote");
    return text;
  }

  #doubleQuoted(): string {
    const { escape } = this.#scope;
    let text = "";
    while (!this.#skips('"')) {
      if (this.#skips("")) throw syntaxError("unexpected end of statement while looking for matching double-quote");
      if (this.#skips("$")) text += this.#variable();
      else if (this.#skips(escape)) text += ['"', "$", escape].find((char) => this.#skips(char)) ?? escape;
      else text += this.#read(ORDINARY);
    }
    return text;
  }

  #variable(): string {
    const isBraced = this.#skips("{");
    const name = this.#read(NAME);
    if (isBraced && this.#skips("")) throw syntaxError("syntax error: missing '}'");
    if (isBraced && name === "") throw syntaxError("syntax error: bad substitution");
    if (name === "") return "$";
    const value = this.#scope.variables.get(name);
    this.#add(value?.length ?? 0);
    if (!isBraced || this.#skips("}")) return value ?? "";
    const sign = this.#read(SIGN);
    if (/^[#%/]/.test(sign)) return this.#matched({ sign, value: value ?? "" });
    if (!/[-+?]$/.test(sign)) throw syntaxError(`unsupported modifier (${sign}) in substitution`);
    const word = this.#operand("}", false);
    const isMissing = value === undefined || (value === "" && sign.startsWith(":"));
    if (sign.endsWith("+")) return isMissing ? "" : word;
    if (!isMissing) return value;
    if (sign.endsWith("-")) return word;
    throw syntaxError(
      shortened(`${name}: ${word || `is not allowed to be ${value === undefined ? "unset" : "empty"}`}`),
    );
  }

  #matched({ sign, value }: { readonly sign: string; readonly value: string }): string {
    const replaces = sign.startsWith("/");
    const pattern = this.#operand(replaces ? "/" : "}", true);
    this.#add((pattern.length * value.length) / COMPARISONS_PER_CHARACTER);
    this.#scope.spend?.((pattern.length + 1) * value.length);
    this.#scope.spend?.(COMPILE_COST.fixed + pattern.length * COMPILE_COST.perCharacter);
    if (!replaces) return trimmed({ value, pattern }, sign);
    const replacement = this.#operand("}", true);
    const parts = aroundMatches({ value, pattern }, sign === "//");
    this.#add((parts.length - 1) * replacement.length);
    return parts.join(replacement);
  }

  #operand(stop: string, keepsEscapes: boolean): string {
    if (++this.#depth > DEPTH_MAX) throw syntaxError(`variables are nested more than ${DEPTH_MAX} deep`);
    const word = gathered((take) => this.#until(stop, take, keepsEscapes));
    this.#depth--;
    return word;
  }

  #add(characters: number): void {
    this.#added += characters;
    if (this.#added > ADDED_MAX)
      throw syntaxError(`it is too long after variable expansion (the limit is ${ADDED_MAX} characters)`);
  }

  #skips(char: string): boolean {
    if (this.#text.charAt(this.#at) !== char) return false;
    this.#at += char.length;
    return true;
  }

  #read(sticky: RegExp): string {
    sticky.lastIndex = this.#at;
    const text = sticky.exec(this.#text)?.[0] ?? "";
    this.#at += text.length;
    return text;
  }
}
