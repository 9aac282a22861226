// The `tsswarm` entry point. To start quickly, it loads only the requested top-level command and never any daemon code.

import { CommanderError } from "commander";
import { systemClock } from "../../proto/base/clock.ts";
import { SwarmError, errorText, hasReason, isSwarmError } from "../../proto/base/errors.ts";
import { COMPLETE, type OpenClient, type Target, openClient } from "../client/open.ts";
import { type Context, failureText, warn } from "./context.ts";
import { readCommandLine, readFlags } from "./command-line.ts";
import { fullHelpText, helpText, terminalWidth, wantsFullHelp } from "./help.ts";
import { nameNode } from "./one-node.ts";
import { TOP_LEVEL_COMMANDS, createProgram } from "./program.ts";
import { checkArgumentEncoding } from "./text.ts";
import { UsageError, pathOf } from "./usage.ts";

const FORWARDED_SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT", "SIGUSR1", "SIGUSR2"] as const;
/** Commands that accept a token or password as an argument. */
const SECRET_ARGUMENTS: ReadonlySet<string> = new Set(["tsswarm swarm join", "tsswarm login"]);

/** Creates this process's context. The daemon connection opens on first use. */
function openContext(target: Target, signal: AbortSignal): Omit<OpenClient, "client"> & { readonly context: Context } {
  const { client, ...control } = openClient(target, signal, (text) => warn(context, text));
  const context: Context = {
    ...client,
    signal,
    takeSignals: (handler) => {
      for (const name of FORWARDED_SIGNALS) process.on(name, () => handler(name)).removeListener(name, stop);
    },
    outliveOutput: () => {
      const ignore = (): void => undefined;
      process.on("SIGHUP", ignore);
      process.stdout.removeListener("error", exitOnOutputError).on("error", ignore);
      process.stderr.on("error", ignore);
    },
    // Opening stdin takes milliseconds, and few commands read it.
    get stdin() {
      return process.stdin;
    },
    stdout: process.stdout,
    stderr: process.stderr,
    env: process.env,
    target,
    clock: systemClock,
    now: () => Date.now(),
    exit: (code) => {
      process.exitCode = code;
    },
  };
  return { context, ...control };
}

/** `flags` are the global flags, each "--name=value" or "--switch". */
function targetOf(flags: readonly string[]): Target {
  const value = (name: string): string | undefined =>
    flags.findLast((flag) => flag.startsWith(`--${name}=`))?.slice(`--${name}=`.length);
  return {
    host: value("host"),
    context: value("context"),
    node: value("node"),
    tlsverify: flags.includes("--tlsverify") || undefined,
    tlscacert: value("tlscacert"),
    tlscert: value("tlscert"),
    tlskey: value("tlskey"),
    env: process.env,
  };
}

function report(error: unknown): number {
  if (error instanceof CommanderError) return error.exitCode;
  if (isSwarmError(error, "Cancelled")) return 130;
  process.stderr.write(`${failureText(error)}
`);
  if (error instanceof UsageError) return error.exitCode;
  const unforeseen = !isSwarmError(error) || error.code === "Internal";
  if (unforeseen && process.env["TSSWARM_DEBUG"] !== undefined)
    process.stderr.write(`${(error as Error).stack ?? ""}\n`);
  return 1;
}

/** A closed pipe (`| head`) ends the command quietly. Other errors are reported, such as a backup's full disk. */
function exitOnOutputError(error: NodeJS.ErrnoException): void {
  if (error.code === "EPIPE") process.exit();
  process.stderr.write(`cannot write the output: ${errorText(error)}\n`);
  process.exit(1);
}

/** `tsswarm help service create` is `tsswarm service create --help`. */
function withoutHelpWord(words: readonly string[]): readonly string[] {
  return words[0] === "help" ? [...words.slice(1), "--help"] : words;
}

/** The words before the one being completed, without a global flag whose value that one is. */
function typedWords(words: readonly string[]): readonly string[] {
  return words.slice(1, words.at(-2)?.startsWith("-") === true && !words.at(-2)?.includes("=") ? -2 : -1);
}

async function run(words: readonly string[], signal: AbortSignal): Promise<void> {
  checkArgumentEncoding(words);
  if (wantsFullHelp(words)) {
    process.stdout.write(fullHelpText(createProgram(), terminalWidth(process.stdout)));
    return;
  }
  const isTyping = words[0] === COMPLETE;
  const typed = isTyping ? typedWords(words) : words;
  const program = createProgram(typed[0]);
  const { flags, args } = readFlags(program, typed);
  const { context, prepare, close } = openContext(targetOf(flags), signal);
  try {
    if (isTyping) {
      await prepare(COMPLETE);
      const { printSuggestions } = await import("./completion/completion.ts");
      await printSuggestions({ program, nouns: TOP_LEVEL_COMMANDS }, words.slice(1), context);
      return;
    }
    const noun = TOP_LEVEL_COMMANDS.find((each) => each.name === args[0]);
    const command = program.commands.find((each) => each.name() === noun?.name);
    if (noun !== undefined && command !== undefined) (await noun.load())(command, context, words);
    const line = readCommandLine(program, words);
    if (line.wantsHelp) {
      process.stdout.write(helpText(line.command, terminalWidth(process.stdout)));
      return;
    }
    const path = pathOf(line.command);
    // This overwrites the arguments in the process list, which every user of the host can read.
    if (SECRET_ARGUMENTS.has(path)) process.title = path;
    // Unlike plain `doctor`, it works through any context.
    const isClusterCheck = path === "tsswarm doctor" && line.argv.includes("--cluster");
    const name = isClusterCheck ? "doctor --cluster" : path.replace(/^tsswarm /, "");
    await prepare(name);
    await nameNode(context, { name, argv: line.argv });
    await program.parseAsync(line.argv, { from: "user" }).catch(async (error: unknown) => {
      if (!hasReason(error, "role-required")) throw error;
      throw (await import("../../proto/model/users/calls.ts")).namingCommand(error, name);
    });
  } finally {
    close();
  }
}

const interrupt = new AbortController();
const stop = (): void => interrupt.abort(new SwarmError("Cancelled", "interrupted"));
process.on("SIGINT", stop);
process.on("SIGTERM", stop);
process.stdout.on("error", exitOnOutputError);

/** Not awaited here, because the bundle is a script and cannot use top-level await. */
export const ended: Promise<void> = run(withoutHelpWord(process.argv.slice(2)), interrupt.signal)
  .catch((error: unknown) => {
    process.exitCode = report(error);
  })
  .finally(() => {
    process.removeListener("SIGINT", stop);
    process.removeListener("SIGTERM", stop);
  });
