// Runs a command in a running task on any node, through a manager.

import { inChunks } from "../../../proto/base/bytes.ts";
import type { ExecOpen, StreamFrame } from "../../../proto/gen/streams.ts";
import { invalid, unavailable } from "../../../proto/base/errors.ts";
import { Queue } from "../../../proto/base/queue.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import { type Context, inform, warn, writeAll } from "../context.ts";
import { variablesOf } from "../options.ts";
import { makeRaw, releaseInput, terminalSize } from "../terminal.ts";
import type { ExecRequest } from "./request.ts";

/** Maximum size of an input frame. */
const CHUNK_BYTES = 32_768;
/** Maximum number of queued input frames before stdin is paused. */
const FRAMES_MAX = 64;
/** The exit codes that shells use for "command not found" and "not executable". */
const EXIT_STATUS: Readonly<Record<string, number>> = { NotFound: 127, PermissionDenied: 126 };

export async function execInTask(context: Context, request: ExecRequest): Promise<void> {
  const { flags } = request;
  const tty = flags.tty === true;
  const interactive = flags.interactive === true;
  if (flags.detach === true || flags.privileged === true || flags.detachKeys !== undefined)
    throw invalid(
      "--detach, --detach-keys and --privileged are for containers: run `tsswarm ps` on the task's node to find its container",
    );
  const control = await context.control();
  const exec: ExecOpen = {
    args: request.argv,
    env: variablesOf(flags, context.env),
    dir: flags.workdir ?? "",
    user: flags.user ?? "",
    tty,
    stdin: interactive,
    size: tty ? terminalSize(context) : undefined,
    privileged: false,
  };
  const frames = new Queue<StreamFrame>(FRAMES_MAX);
  const open: StreamFrame = {
    frame: { $case: "open", value: { taskId: request.id, kind: { $case: "exec", value: exec } } },
  };
  await frames.put(open, context.signal);
  const release = interactive ? feedInput(context, { frames, tty }) : () => undefined;
  try {
    await showOutput(context, control.exec(frames, { signal: context.signal }));
  } finally {
    frames.end();
    release();
  }
}

/** Sends input and terminal size changes. Returns a function that stops doing so. */
export function feedInput(
  context: Context,
  options: { readonly frames: Pick<Queue<StreamFrame>, "put">; readonly tty: boolean },
): () => void {
  const { frames, tty } = options;
  const { stdin, stdout } = context;
  // The queue allows one producer, and even a paused stream reports its end, which must not overtake the last input.
  let sent = Promise.resolve();
  const send = (frame: StreamFrame["frame"]): void => {
    // An aborted put means that the command has ended, so the frame is not needed.
    sent = sent.then(() => frames.put({ frame }, context.signal)).catch(() => undefined);
  };
  let isOver = false;
  const onData = (data: Buffer | string): void => {
    const bytes = typeof data === "string" ? Buffer.from(data) : data;
    stdin.pause();
    for (const chunk of inChunks(bytes, CHUNK_BYTES)) send({ $case: "stdin", value: chunk });
    void sent.then(() => isOver || stdin.resume());
  };
  const onEnd = (): void => send({ $case: "stdinClosed", value: {} });
  const onResize = (): void => send({ $case: "resize", value: terminalSize(context) });
  if (tty) {
    makeRaw(context);
    stdout.on("resize", onResize);
  }
  stdin.on("data", onData);
  stdin.on("end", onEnd);
  return () => {
    isOver = true;
    stdin.removeListener("data", onData);
    stdin.removeListener("end", onEnd);
    stdout.removeListener("resize", onResize);
    releaseInput(context);
  };
}

async function showOutput(context: Context, answers: AsyncIterable<StreamFrame>): Promise<void> {
  for await (const { frame } of answers) {
    switch (frame?.$case) {
      case "stdout":
        await writeAll(context.stdout, frame.value);
        break;
      case "stderr":
        await writeAll(context.stderr, frame.value);
        break;
      case "dropped":
        warn(
          context,
          asWarning(
            "records-missing",
            `tsswarm: ${frame.value.bytes} bytes of output were lost: it was read too slowly`,
          ),
        );
        break;
      case "exit":
        context.exit(frame.value.code);
        return;
      case "error":
        context.exit(EXIT_STATUS[frame.value.code] ?? 1);
        inform(context, `Error response from daemon: ${frame.value.message}`);
        return;
      default:
        break;
    }
  }
  throw unavailable("the connection to the task was lost before the command ended");
}
