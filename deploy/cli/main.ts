// The command `tsswarm`. It loads only the noun that it is asked for, so that it answers at once; no code of the daemon is ever loaded.

import { CommanderError } from "commander";
import { SwarmError, errorText, isSwarmError } from "../../proto/base/errors.ts";
import { openClient } from "./client/open.ts";
import { type Context, failureText } from "./context.ts";
import { readCommandLine, readFlags } from "./command-line.ts";
import { helpText, terminalWidth } from "./help.ts";
import { NOUNS, createProgram } from "./program.ts";
import { checkWords } from "./text.ts";
import { UsageError } from "./usage.ts";

/** What shells call with the words that are being typed; not for people. */
const COMPLETE = "__complete";
const PASSED_ON = ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT", "SIGUSR1", "SIGUSR2"] as const;

/** The context of this process. The connection is made by the first verb that needs one. */
function openContext(
  host: string | undefined,
  signal: AbortSignal,
): { readonly context: Context; readonly close: () => void } {
  const { client, close } = openClient({ host, env: process.env }, signal);
  const context: Context = {
    ...client,
    signal,
    takeSignals: (hear) => {
      for (const name of PASSED_ON) process.on(name, () => hear(name)).removeListener(name, stop);
    },
    // Opening it takes milliseconds, and few verbs read.
    get stdin() {
      return process.stdin;
    },
    stdout: process.stdout,
    stderr: process.stderr,
    env: process.env,
    now: () => Date.now(),
    exit: (code) => {
      process.exitCode = code;
    },
  };
  return { context, close };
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

/** `tsswarm help service create` is `tsswarm service create --help`. */
function withoutHelpWord(words: readonly string[]): readonly string[] {
  return words[0] === "help" ? [...words.slice(1), "--help"] : words;
}

async function run(words: readonly string[], signal: AbortSignal): Promise<void> {
  checkWords(words);
  const program = createProgram();
  const isTyping = words[0] === COMPLETE;
  const { flags, args } = readFlags(program, isTyping ? words.slice(1, -1) : words);
  const host = flags.findLast((flag) => flag.startsWith("--host="))?.slice("--host=".length);
  const { context, close } = openContext(host, signal);
  try {
    if (isTyping) {
      const { printSuggestions } = await import("./completion/completion.ts");
      await printSuggestions({ program, nouns: NOUNS }, words.slice(1), context);
      return;
    }
    const noun = NOUNS.find(({ name }) => name === args[0]);
    const command = program.commands.find((each) => each.name() === noun?.name);
    if (noun !== undefined && command !== undefined) (await noun.load())(command, context);
    const line = readCommandLine(program, words);
    if (line.wantsHelp) process.stdout.write(helpText(line.command, terminalWidth(process.stdout)));
    else await program.parseAsync(line.argv, { from: "user" });
  } finally {
    close();
  }
}

const interrupt = new AbortController();
const stop = (): void => interrupt.abort(new SwarmError("Cancelled", "interrupted"));
process.on("SIGINT", stop);
process.on("SIGTERM", stop);
process.stdout.on("error", (error: NodeJS.ErrnoException) => {
  // A reader that goes away (`| head`) ends the command quietly. On a full disk a backup would be cut short in silence.
  if (error.code === "EPIPE") process.exit(0);
  process.stderr.write(`cannot write the output: ${errorText(error)}\n`);
  process.exit(1);
});

/** Not awaited here: the bundle is a script, which cannot wait at its top level. */
export const ended: Promise<void> = run(withoutHelpWord(process.argv.slice(2)), interrupt.signal)
  .catch((error: unknown) => {
    process.exitCode = report(error);
  })
  .finally(() => {
    process.removeListener("SIGINT", stop);
    process.removeListener("SIGTERM", stop);
  });
