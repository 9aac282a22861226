// Parses env files in two syntaxes: Docker's, where everything after the = is the value, and that of .env files, with
// quotes, comments and variables. Messages name the line but never a value.

import { asWarning } from "../../../../proto/base/warning.ts";
import { parseEnvFile } from "../../../../proto/parse/env-file.ts";
import { type SourceLocation, own, errorAt, withErrorContext } from "../location.ts";
import { CHARACTERS_PER_VALUE, type ReadContext } from "../read-context.ts";
import { interpolate } from "./interpolate.ts";

interface EnvFile {
  readonly file: string;
  readonly text: string;
}

type Entries = ReadonlyMap<string, string>;
type EnvContext = Pick<ReadContext, "env" | "hints" | "losses" | "spend"> & {
  readonly used?: Pick<ReadContext["used"], "inEnvFiles">;
};

const NAME = /(?:export[ \t]+)?([\p{L}\p{N}_.[\]-]+)[ \t]*(?:([=:])|(?=\n|$))/uy;
const VALUE = /[ \t]*(?:"([^"\\]*(?:\\.[^"\\]*)*)"|'([^'\\]*(?:\\.[^'\\]*)*)')|(?![ \t]*["'])([^\n]*)/sy;
/** As in a shell, a # starts a comment only after whitespace, so `COLOR=#fff` has a value. */
const COMMENT = /\s#/;
const BLANK = /\s+|#[^\n]*/y;
const ESCAPES: Readonly<Record<string, string>> = { n: "\n", r: "\r", t: "\t", '"': '"', "\\": "\\", $: "$$" };

/** A name without a value is looked up in `env`, and omitted if it is not set there. */
export function rawEntries({ file, text }: EnvFile, around: EnvContext): Entries {
  const entries = new Map<string, string>();
  for (const [name, written] of parseEnvFile(text.split("\n"), (line) => invalidLine({ file, line }))) {
    const value = written ?? lookUp(around, name);
    if (value !== undefined) entries.set(name, value);
  }
  return entries;
}

/** Adds a hint for each value that Compose would read without its quotes or comment, unlike `rawEntries`. */
export function noteComposeSyntax({ file, text }: EnvFile, { hints }: EnvContext): void {
  for (const [index, line] of text.split("\n").entries()) {
    const [, value = ""] = /^\s*[^\s#=]+=(.*)$/.exec(line) ?? [];
    const kept = /^(["']).*\1\s*$/.test(value) ? "quotes are" : COMMENT.test(value) ? "a trailing comment is" : "";
    if (kept !== "")
      hints.add(
        { file, line: index + 1 },
        asWarning("read-as-written", `${kept} part of the value, as with docker stack but not Compose`),
      );
  }
}

/** Variables in values are looked up in `env` first, then in the preceding lines. */
export function dotEnvEntries({ file, text }: EnvFile, around: EnvContext): Entries {
  const entries = new Map<string, string>();
  let offset = 0;
  let line = 1;
  const take = (pattern: RegExp): readonly (string | undefined)[] => {
    pattern.lastIndex = offset;
    const match = pattern.exec(text);
    if (match === null) return [];
    offset = pattern.lastIndex;
    line += match[0].split("\n").length - 1;
    return match;
  };
  while (offset < text.length) {
    if (take(BLANK).length > 0) continue;
    const at = { file, line };
    const [, name, sign] = take(NAME);
    if (name === undefined) throw invalidLine(at);
    const expand = (value: string): string =>
      interpolate(value, {
        dialect: "compose",
        lookUp: (other) => lookUp(around, other) ?? entries.get(other),
        // The variable's name may be a part of a password, so neither the message nor the flag has it.
        missing: () =>
          around.losses.add(at, {
            setting: "env_file",
            message: "a $ starts a variable that is not set, so it is left out: use single quotes for a literal $",
          }),
      });
    const value =
      sign === undefined ? lookUp(around, name) : withErrorContext(at, name, () => valueOf(take(VALUE), expand));
    if (value === undefined) continue;
    around.spend(at, value.length / CHARACTERS_PER_VALUE);
    entries.set(name, value);
  }
  return entries;
}

function lookUp({ env, used }: EnvContext, name: string): string | undefined {
  used?.inEnvFiles.add(name);
  return own(env, name);
}

function valueOf([, double, single, bare]: readonly (string | undefined)[], expand: (text: string) => string): string {
  if (single !== undefined) return single.replaceAll("\\'", "'");
  if (double !== undefined) return expand(double.replace(/\\(.)/gs, (all, letter: string) => ESCAPES[letter] ?? all));
  if (bare === undefined) throw errorAt(undefined, "unterminated quote");
  return expand((bare.split(COMMENT, 1)[0] ?? "").trim());
}

function invalidLine(at: SourceLocation): Error {
  return errorAt(at, "invalid env file: each line must be NAME=VALUE, with no whitespace in the name");
}
