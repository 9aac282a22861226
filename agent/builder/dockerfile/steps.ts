// Parses the instructions that change files: RUN, COPY and ADD.

import { parseCsvFields } from "../../../proto/base/csv.ts";
import { readFlags } from "./flags.ts";
import { heredocMarkersOf } from "./heredoc.ts";
import { quoted, syntaxError } from "./errors.ts";
import type { Statement } from "./statement.ts";
import type { LocatedStatement } from "./syntax.ts";
import type { Command, Instruction } from "./types.ts";
import { fields } from "./words.ts";

const COPYING_FLAGS = {
  COPY: ["chown", "chmod", "link", "exclude", "from", "parents"],
  ADD: ["chown", "chmod", "link", "exclude", "checksum", "keep-git-dir", "unpack"],
} as const;

export function commandOf({ args, isJson, rest }: Statement): Command {
  return isJson ? { form: "exec", words: args } : { form: "shell", line: rest };
}

export function runOf(statement: LocatedStatement): Instruction {
  const { text, lines, heredocs } = statement;
  const flags = readFlags(statement.flags, ["mount", "network", "security", "device"]);
  if (flags.list("device").length > 0)
    throw syntaxError("RUN --device is not supported: builds have no access to devices");
  const network = flags.text("network") || "default";
  if (network !== "default" && network !== "none" && network !== "host")
    throw syntaxError(`invalid network mode ${quoted(network)}: use default, none or host`);
  const security = flags.text("security") || "sandbox";
  if (security !== "sandbox" && security !== "insecure")
    throw syntaxError(`security ${quoted(security)} is not valid: use sandbox or insecure`);
  const mounts = flags.list("mount").map(parseCsvFields);
  const isInsecure = security === "insecure";
  return { kind: "RUN", text, lines, command: commandOf(statement), heredocs, mounts, network, isInsecure };
}

export function copyOf(kind: "COPY" | "ADD", statement: LocatedStatement): Instruction {
  const { text, lines, heredocs } = statement;
  const flags = readFlags(statement.flags, COPYING_FLAGS[kind]);
  const sources = pathsOf(statement);
  const destination = sources.pop();
  if (destination === undefined || sources.length + heredocs.length === 0)
    throw syntaxError(
      `${kind} requires at least two arguments, but only one was provided. Destination could not be determined`,
    );
  return {
    kind,
    text,
    lines,
    sources,
    heredocs,
    destination,
    from: flags.text("from"),
    chown: flags.text("chown"),
    chmod: flags.text("chmod"),
    checksum: flags.text("checksum"),
    excludes: flags.list("exclude"),
    link: flags.isOn("link") ?? false,
    parents: flags.isOn("parents") ?? false,
    keepGitDir: flags.isOn("keep-git-dir") ?? false,
    unpack: flags.isOn("unpack"),
  };
}

/** Returns the arguments that are not here-document markers. */
function pathsOf(statement: Statement): string[] {
  const { keyword, args, rest } = statement;
  const openings = heredocMarkersOf(statement);
  if (openings.length === 0) return [...args];
  if (openings.at(-1)?.end === rest.length) throw syntaxError(`${keyword} cannot accept a heredoc as a destination`);
  return [{ end: 0 }, ...openings].flatMap(({ end }, index) => fields(rest.slice(end, openings[index]?.start).trim()));
}
