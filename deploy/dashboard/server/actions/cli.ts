// Runs the CLI's own commands in this process for a page. They get the user's client, and nothing of this host.

import { Readable, Writable } from "node:stream";
import { Command } from "commander";
import { systemClock } from "../../../../proto/base/clock.ts";
import { invalid } from "../../../../proto/base/errors.ts";
import type { DaemonClient } from "../../../client/client.ts";
import { readCommandLine } from "../../../cli/command-line.ts";
import type { Context, PageContext } from "../../../cli/context.ts";
import { addNode } from "../../../cli/node/node.ts";
import { addService } from "../../../cli/service/service.ts";
import { addStack } from "../../../cli/stack/stack.ts";
import { linesOf } from "../../../client/small-files.ts";
import { UsageError } from "../../../cli/usage.ts";
import { type CliCommand, argumentsOf } from "./command.ts";

export interface Caller {
  readonly client: DaemonClient;
  readonly env: PageContext["credentialEnv"];
  readonly signal: AbortSignal;
}

export interface Listener extends Partial<Pick<PageContext, "showTasks" | "showSteps"> & Pick<Context, "exit">> {
  readonly onOutput: (text: string) => void;
}

export function contextFor({ client, env, signal }: Caller, command: CliCommand, listener: Listener): Context {
  const ignore = (): void => undefined;
  const { exit = ignore, onOutput, showSteps = ignore, showTasks = ignore } = listener;
  const output = new Writable({
    write(chunk: Buffer, _encoding, done) {
      onOutput(chunk.toString().trimEnd());
      done();
    },
  });
  return {
    ...client,
    signal,
    clock: systemClock,
    takeSignals: ignore,
    stdin: Readable.from([]),
    stdout: output,
    stderr: output,
    env: Object.fromEntries(command.variables ?? []),
    now: () => Date.now(),
    exit,
    page: { files: pastedFiles(command.stdin ?? ""), credentialEnv: env, showSteps, showTasks },
  };
}

export async function runCli(context: Context, command: CliCommand): Promise<void> {
  const program = new Command("tsswarm").enablePositionalOptions().helpOption(false).helpCommand(false).exitOverride();
  addService(program.command("service"), context);
  addNode(program.command("node"), context);
  addStack(program.command("stack"), context);
  try {
    await program.parseAsync(readCommandLine(program, argumentsOf(command)).argv, { from: "user" });
  } catch (error) {
    // The paragraphs after the first are about usage in a terminal.
    throw error instanceof UsageError ? invalid(error.message.split("\n\n", 1).join("")) : error;
  }
}

function pastedFiles(pasted: string): PageContext["files"] {
  const reject = (path: string): never => {
    const fix = "write its content in the stack file, use an external secret or config, or deploy with the CLI";
    throw invalid(`a pasted stack cannot read the local file "${path.replace(/^.*[\\/]/s, "")}": ${fix}`);
  };
  return {
    isPasted: true,
    isRegular: () => false,
    bytes: reject,
    text: (path) => (path === "-" ? linesOf(Buffer.from(pasted), "stdin").join("\n") : reject(path)),
  };
}
