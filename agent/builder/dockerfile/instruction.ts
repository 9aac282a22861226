// Converts a statement into an instruction of a stage, validating the arguments of each keyword.

import { never } from "../../../proto/base/assert.ts";
import { NS_PER_MS, parseDuration } from "../../../proto/base/units.ts";
import type { ImageHealthcheck } from "../../image/image-config.ts";
import { quoted, syntaxError, withHint } from "./errors.ts";
import { nameAndValue, readFlags } from "./flags.ts";
import type { Statement } from "./statement.ts";
import { commandOf, copyOf, runOf } from "./steps.ts";
import type { LocatedStatement } from "./syntax.ts";
import type { Instruction } from "./types.ts";
import { firstAndRest } from "./words.ts";

const WITH_ONE = ["USER", "WORKDIR", "STOPSIGNAL", "MAINTAINER"] as const;
const WITH_SOME = ["ARG", "ENV", "LABEL", "EXPOSE", "VOLUME", "SHELL", "ONBUILD"] as const;
const KEYWORDS = ["FROM", "RUN", "COPY", "ADD", "HEALTHCHECK", "CMD", "ENTRYPOINT", ...WITH_ONE, ...WITH_SOME] as const;

const FIELDS = {
  interval: "Interval",
  timeout: "Timeout",
  "start-period": "StartPeriod",
  "start-interval": "StartInterval",
  retries: "Retries",
};

export function instructionOf(statement: LocatedStatement): Instruction {
  const { text, lines, rest } = statement;
  const kind = KEYWORDS.find((keyword) => keyword === statement.keyword);
  if (kind === undefined) throw syntaxError(`unknown instruction: ${unknown(firstAndRest(text)[0])}`);
  if (kind === "FROM") throw syntaxError("FROM is only allowed in a Dockerfile");
  if (kind === "RUN") return runOf(statement);
  if (kind === "COPY" || kind === "ADD") return copyOf(kind, statement);
  if (kind === "HEALTHCHECK") return { kind, text, lines, check: healthcheckOf(statement) };
  readFlags(statement.flags, []);
  if (kind === "CMD" || kind === "ENTRYPOINT") return { kind, text, lines, command: commandOf(statement) };
  if (kind !== "USER" && kind !== "WORKDIR" && kind !== "STOPSIGNAL" && kind !== "MAINTAINER")
    return listOf(kind, statement);
  if (rest === "") throw syntaxError(`${kind} requires exactly one argument`);
  return { kind, text, lines, value: rest };
}

function unknown(word: string): string {
  const hinted = withHint(word, KEYWORDS);
  return word.includes("\u00A0")
    ? `${hinted} (it contains a non-breaking space: replace it with a regular one)`
    : hinted;
}

function listOf(kind: (typeof WITH_SOME)[number], statement: LocatedStatement): Instruction {
  const { text, lines, args } = statement;
  if (args.length === 0) throw syntaxError(`${kind} requires at least one argument`);
  switch (kind) {
    case "ARG":
      return { kind, text, lines, pairs: named(kind, args.map(nameAndValue)) };
    case "ENV":
    case "LABEL": {
      const pairs = args.flatMap((name, at) => (at % 2 === 0 ? [{ name, value: args[at + 1] ?? "" }] : []));
      return { kind, text, lines, pairs: named(kind, pairs) };
    }
    case "EXPOSE":
      return { kind, text, lines, words: args.toSorted() };
    case "VOLUME": {
      const words = args.map((path) => path.trim());
      if (words.includes("")) throw syntaxError("VOLUME specified can not be an empty string");
      return { kind, text, lines, words };
    }
    case "SHELL":
      if (!statement.isJson) throw syntaxError("SHELL requires the arguments to be in JSON form");
      return { kind, text, lines, words: args };
    case "ONBUILD":
      return { kind, text, lines, value: triggerOf(statement) };
    default:
      return never(kind);
  }
}

function named<Pair extends { readonly name: string }>(kind: string, pairs: readonly Pair[]): readonly Pair[] {
  if (pairs.some(({ name }) => name === "")) throw syntaxError(`${kind} names can not be blank`);
  return pairs;
}

function triggerOf({ trigger, rest, heredocs }: LocatedStatement): string {
  const keyword = trigger?.keyword;
  if (keyword === "ONBUILD") throw syntaxError("Chaining ONBUILD via `ONBUILD ONBUILD` isn't allowed");
  if (keyword === "FROM" || keyword === "MAINTAINER")
    throw syntaxError(`${keyword} isn't allowed as an ONBUILD trigger`);
  return [rest, ...heredocs.map(({ content, name }) => content + name)].join("\n");
}

/** Converts HEALTHCHECK to the form stored in an image config. */
function healthcheckOf({ args: [written = "", ...command], flags, isJson }: Statement): ImageHealthcheck {
  const type = written.toUpperCase();
  if (type === "") throw syntaxError("HEALTHCHECK requires at least one argument");
  if (type === "NONE") {
    if (command.length > 0) throw syntaxError("HEALTHCHECK NONE takes no arguments");
    return { Test: ["NONE"] };
  }
  const given = readFlags(flags, Object.keys(FIELDS));
  const options = Object.entries(FIELDS).flatMap(([flag, field]) => {
    const text = given.text(flag) || "0";
    const value = flag === "retries" ? retries(text) : parseDuration(text) * NS_PER_MS;
    return value === 0 ? [] : [[field, value] as const];
  });
  if (type !== "CMD") throw syntaxError(`Unknown type ${quoted(type)} in HEALTHCHECK (try CMD)`);
  if (command.length === 0) throw syntaxError("Missing command after HEALTHCHECK CMD");
  return { Test: [isJson ? "CMD" : "CMD-SHELL", ...command], ...Object.fromEntries(options) };
}

function retries(text: string): number {
  if (!/^\d{1,9}$/.test(text)) throw syntaxError(`--retries must be a non-negative integer, not ${quoted(text)}`);
  return Number(text);
}
