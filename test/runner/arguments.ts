// Turns the test runner's arguments into jobs.

import { Command } from "commander";
import { PARTS } from "../parts.ts";
import { wholeNumber } from "../support/whole-number.ts";
import { affectedParts, changedFiles } from "./changed.ts";
import { type Job, jobsOf } from "./jobs.ts";
import type { Scope } from "./part.ts";

/** When several are given, the first one here applies. */
const SELECTIONS: Readonly<Record<string, Scope>> = { everything: "full", rest: "rest", all: "core" };

interface Options {
  readonly without: readonly string[];
  readonly jobs?: number;
  readonly list?: boolean;
  readonly resume?: boolean;
}

interface Request {
  readonly options: Options;
  readonly jobs: readonly Job[];
  /** The scope of the parts that were not named. */
  readonly scope: Scope | undefined;
}

/** Exits with a message if the arguments are invalid. */
export function parseArguments(args: readonly string[]): Request {
  const known = [...PARTS.map(({ name }) => name), ...Object.keys(SELECTIONS)];
  const command: Command = new Command("npm test --")
    .argument("[part...]", `${known.join(", ")}, or: changed [BASE]`)
    .option("--without <part...>", "Parts to omit", [])
    .option("--jobs <number>", "Jobs to run side by side", (text) => wholeNumber("--jobs", text, 1))
    .option("--list", "Print the jobs without running them")
    .option("--resume", "With everything: skip the jobs that passed, even if files have changed since")
    .parse(args, { from: "user" });
  const options = command.opts<Options>();
  const names = command.args[0] === "changed" ? changedParts(command) : command.args;
  const unknown = [...names, ...options.without].filter((name) => !known.includes(name));
  if (unknown.length > 0) command.error(`unknown part ${unknown.join(", ")}; expected one of ${known.join(", ")}`);
  const scope =
    command.args.length === 0 ? "quick" : Object.entries(SELECTIONS).find(([name]) => names.includes(name))?.[1];
  if (options.resume === true && scope !== "full") command.error("--resume works only with test:everything");
  const jobs = PARTS.flatMap((part) => {
    const own = names.includes(part.name) ? "full" : scope;
    return own === undefined || options.without.includes(part.name) ? [] : jobsOf(part, own);
  });
  if (jobs.length === 0 && names.length > 0) command.error("--without leaves nothing to run");
  return { options, jobs, scope };
}

function changedParts(command: Command): readonly string[] {
  const [, base = "main", ...extra] = command.args;
  if (extra.length > 0) command.error(`expected one branch or commit, but also got ${extra.join(" ")}`);
  let files: readonly string[];
  try {
    files = changedFiles(base);
  } catch {
    command.error(
      `git cannot compare with "${base}"; name a branch or commit, as in: npm run test:changed origin/main`,
    );
  }
  const parts = affectedParts(files);
  console.log(files.length === 0 ? `no changes since ${base}` : `the changes since ${base} affect ${parts.join(", ")}`);
  return parts;
}
