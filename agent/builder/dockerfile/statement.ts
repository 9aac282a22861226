// Splits one instruction into its keyword, flags and arguments, without validating them.

import { quoted, syntaxError } from "./errors.ts";
import { fields, firstAndRest, jsonList, quotedWords } from "./words.ts";

interface Arguments {
  /** For ENV and LABEL, names and values alternate. */
  readonly args: readonly string[];
  readonly isJson: boolean;
}

export interface Statement extends Arguments {
  /** Uppercase. */
  readonly keyword: string;
  /** Including the dashes, with quotes removed. */
  readonly flags: readonly string[];
  /** The text after the flags. */
  readonly rest: string;
}

export function statementOf(text: string, { escape }: { readonly escape: string }): Statement {
  const [first, tail] = firstAndRest(text);
  const keyword = first.toUpperCase();
  const flags: string[] = [];
  let rest = "";
  for (const { written, bare, start } of quotedWords(tail, escape)) {
    if (written === "--" || !written.startsWith("--")) {
      rest = tail.slice(written === "--" ? start + 2 : start).trimStart();
      break;
    }
    flags.push(bare);
  }
  return { keyword, flags, rest, ...(rest === "" ? plain([]) : argumentsOf({ keyword, rest, escape })) };
}

type Unread = Readonly<Record<"keyword" | "rest" | "escape", string>>;

function argumentsOf({ keyword, rest, escape }: Unread): Arguments {
  switch (keyword) {
    case "ADD":
    case "COPY":
    case "VOLUME":
      return json(rest) ?? plain(fields(rest));
    case "CMD":
    case "ENTRYPOINT":
    case "RUN":
    case "SHELL":
      return json(rest) ?? plain([rest]);
    case "EXPOSE":
    case "FROM":
      return plain(fields(rest));
    case "ARG":
      return plain(Array.from(quotedWords(rest, escape), (word) => word.written));
    case "ENV":
    case "LABEL":
      return plain(namesAndValues({ keyword, rest, escape }));
    case "HEALTHCHECK": {
      const [type, line] = firstAndRest(rest);
      const command = json(line) ?? plain(line === "" ? [] : [line]);
      return { ...command, args: [type, ...command.args] };
    }
    default:
      return plain([rest]);
  }
}

function plain(args: readonly string[]): Arguments {
  return { args, isJson: false };
}

function json(text: string): Arguments | undefined {
  const args = jsonList(text);
  return args === undefined ? undefined : { args, isJson: true };
}

/** Parses NAME=VALUE words, or the legacy form in which everything after the name is the value. */
function namesAndValues({ keyword, rest, escape }: Unread): readonly string[] {
  const words = [...quotedWords(rest, escape)];
  if (words[0]?.written.includes("=") !== true) {
    const pair = firstAndRest(rest);
    if (pair[1] === "") throw syntaxError(`${keyword} must have two arguments`);
    return pair;
  }
  return words.flatMap(({ written }) => {
    const equals = written.indexOf("=");
    if (equals < 0)
      throw syntaxError(`Syntax error - can't find = in ${quoted(written)}. Must be of the form: name=value`);
    return [written.slice(0, equals), written.slice(equals + 1)];
  });
}
