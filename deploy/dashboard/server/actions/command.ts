// Maps an action to the equivalent CLI command, and formats that for a POSIX shell. A user's text only ever
// follows "--flag=" or is an argument that cannot be read as a flag.

import { shellWord } from "../../../../proto/base/shell.ts";
import { never } from "../../../../proto/base/assert.ts";
import { variablesIn } from "./parse.ts";
import type { Action, ServiceChange, Variable } from "../../api/actions.ts";

export interface CliCommand {
  /** The subcommand and its flags. */
  readonly words: readonly string[];
  /** The object's name. */
  readonly target: string;
  /** The entire environment. */
  readonly variables?: readonly Variable[];
  readonly stdin?: string;
}

export function commandOf(action: Action): CliCommand {
  if ("service" in action) return { words: ["service", ...serviceWords(action)], target: action.service };
  if ("node" in action) {
    const words = action.kind === "drain" ? ["drain", "--wait"] : ["update", "--availability=active"];
    return { words: ["node", ...words], target: action.node };
  }
  return {
    words: ["stack", "deploy", "--compose-file=-", ...(action.prune ? ["--prune"] : [])],
    target: action.stack,
    variables: variablesIn(action.variables),
    stdin: action.file,
  };
}

function serviceWords(change: ServiceChange): readonly string[] {
  switch (change.kind) {
    case "scale":
      return ["update", `--replicas=${change.replicas}`];
    case "image":
      return ["update", `--image=${change.image}`, ...(change.canary === "" ? [] : [`--canary=${change.canary}`])];
    case "env":
      return [
        "update",
        ...change.set.map(([name, value]) => `--env-add=${name}=${value}`),
        ...change.remove.map((name) => `--env-rm=${name}`),
      ];
    case "limits":
      return ["update", ...Object.entries(change.limits).map(([name, value]) => `--${name}=${value || "0"}`)];
    case "restart":
    case "run":
      return ["update", "--force"];
    case "rollback":
      return ["rollback", ...(change.revision === 0 ? [] : [`--to=${change.revision}`])];
    case "promote":
    case "pause":
    case "resume":
      return [change.kind];
    default:
      return never(change);
  }
}

export function argumentsOf({ target, words }: CliCommand): readonly string[] {
  return [...words, ...(target.startsWith("-") ? ["--"] : []), target];
}

export function shellLine(command: CliCommand): string {
  const variables = (command.variables ?? []).map(([name, value]) => `${name}=${shellWord(value)}`);
  const words = argumentsOf(command).map((word) => {
    const flag = /^--[a-z-]+=/.exec(word)?.[0] ?? "";
    return flag + shellWord(word.slice(flag.length));
  });
  return [...variables, "tsswarm", ...words, ...(command.stdin === undefined ? [] : ["< stack.yml"])].join(" ");
}
