// `tsswarm service run`: runs a job now, or connects the terminal and its signals to a one-off command.

import { SwarmError, invalid, isSwarmError } from "../../../proto/base/errors.ts";
import { signalNumber } from "../../../proto/base/signals.ts";
import type { EarlierData } from "../../../proto/gen/one-off.ts";
import type { ScratchSource } from "../../../proto/gen/scratch-runs.ts";
import { parseVolumeTime, printStateTime } from "../../../proto/model/volume/time.ts";
import type { NormalizedService } from "../../../proto/model/objects.ts";
import { isJob } from "../../../proto/model/service/mode.ts";
import { RUN_FAILED, isOneOff } from "../../../proto/model/service/one-off.ts";
import { splitWords } from "../../../proto/parse/words.ts";
import { ResumableStream } from "../../../proto/rpc/resumable-stream.ts";
import { currentService } from "../../client/operations/service/change.ts";
import { type RunRequest, runCommand } from "../../client/operations/service/run.ts";
import { runJob } from "../../client/operations/service/update.ts";
import { fullRef } from "../../client/queries/names/service.ts";
import { type Context, failureText, inform, warn, writeAll } from "../context.ts";
import { feedInput } from "../exec/in-task.ts";
import type { ExecFlags } from "../exec/request.ts";
import { variablesOf } from "../options.ts";
import type { StackFlag } from "../stack/here.ts";
import { nameRequest } from "../stack/names.ts";
import { checkTerminal, terminalSize } from "../terminal.ts";
import { withRunResult } from "./job-run.ts";

export interface RunFlags
  extends StackFlag, Pick<ExecFlags, "env" | "envFile" | "interactive" | "tty" | "user" | "workdir"> {
  readonly detach?: boolean;
  readonly entrypoint?: string;
  readonly withVolumes?: boolean;
  readonly at?: string;
  readonly withNetworks?: boolean;
  readonly empty?: readonly string[];
}

interface RunArguments {
  readonly ref: string;
  readonly args: readonly string[];
  readonly flags: RunFlags;
}

/** A process with PID 1 ignores signals that it does not handle, so its task is stopped after this time. */
const INTERRUPT_MS = 3_000;

export async function runInService(context: Context, { args, flags, ref: name }: RunArguments): Promise<void> {
  const { detach = false, projectName: _stack, ...overrides } = flags;
  let service: NormalizedService;
  try {
    service = await currentService(context, await fullRef(context, nameRequest(context, name, flags)));
  } catch (error) {
    if (!isSwarmError(error) || context.signal.aborted) throw error;
    inform(context, `tsswarm: ${failureText(error)}`);
    context.exit(RUN_FAILED);
    return;
  }
  if (isJob(service.spec) && !isOneOff(service.spec) && args.length + Object.keys(overrides).length === 0)
    return runJobNow(context, service, detach);
  if (detach) throw invalid("--detach is only for running a job as it is, without a command or other options");
  return runOneOff(context, { args, flags, ref: service.id });
}

/** Only the job's output goes to stdout. */
function runJobNow(context: Context, job: NormalizedService, detach: boolean): Promise<void> {
  const { name } = job.spec;
  return withRunResult(context, { name, detach, tail: "all" }, async (options) => {
    await runJob(context, { ...options, job }, (event) => {
      if (event.kind === "warning") warn(context, event.message);
      else if (event.kind === "converging")
        inform(context, `Running job ${name}. Its output follows when it has ended, and Ctrl-C does not stop it.`);
    });
    return true;
  });
}

async function runOneOff(context: Context, given: RunArguments): Promise<void> {
  const request = requestOf(context, given);
  checkTerminal(context, request);
  const stream = new ResumableStream();
  const cancel = new AbortController();
  const cleanups: (() => void)[] = [];
  let isStarted = false;
  context.takeSignals((name) => {
    if (isStarted) stream.sendSignal(name);
    if (name.startsWith("SIGUSR")) return;
    const interrupt = (): void => {
      context.exit(128 + (signalNumber(name) ?? 0));
      cancel.abort(new SwarmError("Cancelled", "interrupted"));
    };
    cleanups.push(context.clock.after(isStarted ? INTERRUPT_MS : 0, interrupt));
  });
  // Set first, because a closed stdout ends the CLI at once.
  context.exit(RUN_FAILED);
  const printed = printOutput(context, stream);
  try {
    const exited = runCommand(context, { ...request, stream, cancel: cancel.signal }, (event) => {
      isStarted ||= event.kind === "starting";
      if (event.kind === "warning") warn(context, event.message);
      else if (event.kind === "copying") inform(context, sourceText(event.source));
      else if (request.stdin) cleanups.push(feedInput(context, { frames: stream, tty: request.tty }));
    });
    await Promise.allSettled([exited]);
    stream.end();
    await printed;
    for (const cleanup of cleanups) cleanup();
    context.exit(await exited);
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    if (!cancel.signal.aborted) inform(context, `tsswarm: ${failureText(error)}`);
  }
}

function requestOf(context: Context, { args, flags, ref }: RunArguments): Omit<RunRequest, "stream" | "cancel"> {
  const { stdin, tty } = inputOf(context, flags);
  const { user = "", withVolumes = false, workdir: dir = "" } = flags;
  // This also covers an empty entrypoint, after which the first argument is the program.
  const line = [...splitWords(flags.entrypoint ?? ""), ...args];
  if (flags.entrypoint !== undefined && line.length === 0) throw invalid("an empty --entrypoint needs a command");
  const command = flags.entrypoint === undefined ? { entrypoint: [], args } : { entrypoint: line, args: [] };
  const size = tty ? terminalSize(context) : undefined;
  const earlier = earlierOf(context, flags);
  return { ...command, ref, env: variablesOf(flags, context.env), dir, user, tty, size, stdin, withVolumes, earlier };
}

/** As in `docker compose run`, a command with --at gets the input and the terminal without flags. */
function inputOf(context: Context, { at, interactive, tty }: RunFlags): Pick<RunRequest, "stdin" | "tty"> {
  if (at === undefined || (interactive ?? tty) !== undefined) return { stdin: interactive ?? false, tty: tty ?? false };
  const isTerminal = context.stdin.isTTY === true;
  const isConsole = isTerminal && context.stdout.isTTY === true;
  // A dump that reads the terminal would be suspended in the background.
  return { stdin: isConsole || !isTerminal, tty: isConsole };
}

function earlierOf(context: Context, { at, empty = [], withNetworks = false }: RunFlags): EarlierData | undefined {
  if (at !== undefined) return { at: parseVolumeTime(at, context.now()), withNetworks, emptyPaths: empty };
  if (withNetworks || empty.length > 0) throw invalid(`${withNetworks ? "--with-networks" : "--empty"} needs --at`);
  return undefined;
}

function sourceText({ createdAtMs, id, kind, volume }: ScratchSource): string {
  return `Using a throwaway copy of volume ${volume} as of ${printStateTime(createdAtMs)} (${kind} ${id}).`;
}

async function printOutput(context: Context, stream: ResumableStream): Promise<void> {
  for await (const { frame } of stream.read())
    if (frame?.$case === "stdout" || frame?.$case === "stderr") await writeAll(context[frame.$case], frame.value);
}
