// Runs one CLI command against a fake daemon and captures its output and exit code.

import { PassThrough, Readable } from "node:stream";
import { createDaemonClient } from "../../../deploy/client/client.ts";
import { readCommandLine } from "../../../deploy/cli/command-line.ts";
import { type Context, failureText } from "../../../deploy/cli/context.ts";
import { HttpTransport } from "../../../deploy/client/transport/http.ts";
import { TOP_LEVEL_COMMANDS, createProgram } from "../../../deploy/cli/program.ts";
import { type Clock, systemClock } from "../../../proto/base/clock.ts";
import type { ControlService } from "../../../proto/gen/control.ts";
import type { LocalService } from "../../../proto/gen/local.ts";
import { StackVersionsResponse } from "../../../proto/gen/stack-versions.ts";
import { VERSION } from "../../../proto/model/levels.ts";
import type { Client } from "../../../proto/rpc/methods.ts";
import { type ScriptedApi, serveScript } from "./scripted-api.ts";
import { bufferedText } from "../buffered-text.ts";

export interface CommandOutcome {
  readonly out: string;
  /** Warnings and the error message. */
  readonly err: string;
  readonly code: number;
}

export interface CommandSetup {
  readonly local?: Partial<Client<typeof LocalService>>;
  /** If unset, the command must not call a manager. */
  readonly control?: Partial<Client<typeof ControlService>>;
  /** Handles Docker API requests. If unset, the API is unavailable. */
  readonly engine?: ScriptedApi;
  /** The calls of each node, by ID, which a command reaches through this daemon. They share its Docker API. */
  readonly nodes?: Readonly<Record<string, CommandSetup["local"]>>;
  /** The daemon is on another host. */
  readonly isRemote?: boolean;
  readonly input?: string;
  readonly env?: Readonly<Record<string, string>>;
  /** Times the waits. By default they sleep in real time, and measure with `now` if that is a function. */
  readonly clock?: Clock;
  readonly now?: number | (() => number);
  /** Replaces the default output stream, which behaves like a file. */
  readonly stdout?: Context["stdout"];
  readonly stdin?: Context["stdin"];
  /** Aborts like Ctrl-C. */
  readonly signal?: AbortSignal;
}

/** `words` are the arguments, without the program name. */
export async function runCommand(words: readonly string[], stage: CommandSetup = {}): Promise<CommandOutcome> {
  // Output is read only at the end, so a command that waited for backpressure to clear would hang.
  const [stdout, stderr] = [new PassThrough({ highWaterMark: 2 ** 30 }), new PassThrough()];
  let code = 0;
  const api = stage.engine && (await serveScript(stage.engine));
  const { signal = new AbortController().signal } = stage;
  const client = createDaemonClient({
    local: () =>
      Promise.resolve({ version: () => Promise.resolve({ version: VERSION }), ...stage.local } as Client<
        typeof LocalService
      >),
    control: () =>
      stage.control === undefined
        ? Promise.reject(new Error("nothing is asked of a manager"))
        : Promise.resolve(withoutStoredSettings(stage.control) as Client<typeof ControlService>),
    http: () => Promise.resolve(new HttpTransport(api?.path ?? "/dev/null", signal)),
    ...(stage.isRemote === true && { socketPath: () => Promise.resolve(undefined) }),
    signal,
  });
  const context: Context = {
    ...client,
    ...(stage.nodes && {
      onNode: (ref) => ({ ...client, local: () => Promise.resolve(stage.nodes?.[ref] as Client<typeof LocalService>) }),
    }),
    signal,
    takeSignals: () => undefined,
    stdin: stage.stdin ?? Readable.from([stage.input ?? ""]),
    stdout: stage.stdout ?? stdout,
    stderr,
    env: stage.env ?? {},
    clock: stage.clock ?? (typeof stage.now === "function" ? { ...systemClock, monotonicMs: stage.now } : systemClock),
    now: () => (typeof stage.now === "function" ? stage.now() : (stage.now ?? stage.clock?.now() ?? 0)),
    exit: (status) => (code = status),
  };
  const program = createProgram();
  const noun = TOP_LEVEL_COMMANDS.find(({ name }) => name === words[0]);
  const command = program.commands.find((each) => each.name() === words[0]);
  if (noun !== undefined && command !== undefined) (await noun.load())(command, context);
  try {
    await program.parseAsync(readCommandLine(program, words).argv, { from: "user" });
  } catch (error) {
    stderr.write(`${failureText(error, context.now())}\n`);
    code = 1;
  }
  api?.close();
  return { out: bufferedText(stdout), err: bufferedText(stderr), code };
}

/** Every deploy asks for the stack's stored variables and settings, and a removal for the trash, which few tests are about. */
function withoutStoredSettings(control: NonNullable<CommandSetup["control"]>): typeof control {
  return {
    ...control,
    getStackVariables: control.getStackVariables ?? (() => Promise.resolve({ revision: "", isDeployed: false })),
    listTrash: control.listTrash ?? (() => Readable.from([{ rows: [] }])),
    getStackVersions: control.getStackVersions ?? (() => Promise.resolve(StackVersionsResponse.create())),
  };
}
