// Serves the exec, attach and logs streams of one container. Output is pulled, so the slowest reader sets the pace. If
// the shim has to drop output as a result, it closes the session.

import type { Container, Session } from "../../native/index.ts";
import { inChunks } from "../../proto/base/bytes.ts";
import { invalid, preconditionError } from "../../proto/base/errors.ts";
import { Notifier } from "../../proto/base/notifier.ts";
import type { ExecOpen, StreamFrame, StreamOpen } from "../../proto/gen/streams.ts";
import { FRAME_BYTES_MAX } from "../../proto/rpc/stream-frames.ts";
import { serveLogSearch } from "./log-search.ts";
import { type LogSource, serveLogs } from "./logs.ts";

export interface StreamSource extends LogSource {
  readonly open: StreamOpen;
  /** Whether the container's output is logged. */
  readonly isLogged: boolean;
  /** Set while the container is running. */
  readonly container: Container | undefined;
}

/**
 * Yields the frames of one stream, ending with `exit`. Errors are thrown, and the caller turns them into an `error`
 * frame.
 */
export async function* serveStream(
  source: StreamSource,
  input: AsyncIterable<StreamFrame>,
  signal: AbortSignal,
): AsyncGenerator<StreamFrame, void, undefined> {
  const { kind } = source.open;
  switch (kind?.$case) {
    case "exec": {
      const container = running(source);
      const session = await container.exec(execOptions(kind.value), signal);
      yield { frame: { $case: "started", value: {} } };
      yield* serveSession(session, input, signal);
      return;
    }
    case "attach": {
      const session = await running(source).attach({ stdin: kind.value.stdin }, signal);
      yield { frame: { $case: "started", value: {} } };
      yield* serveSession(session, input, signal);
      return;
    }
    case "logs":
      if (!source.isLogged) throw preconditionError("configured logging driver does not support reading");
      yield* (kind.value.search === undefined ? serveLogs : serveLogSearch)(kind.value, source, signal);
      yield { frame: { $case: "exit", value: { code: 0 } } };
      return;
    case "api":
    case "copy":
    case "forward":
    case "capsules":
    case "figures":
    case "volumes":
    case "doctor":
    case "workloads":
    case "probe":
    case "run":
    case "image":
    case undefined:
      throw invalid("invalid stream request: expected exec, attach or logs");
  }
}

function running({ container, open }: StreamSource): Container {
  if (container !== undefined) return container;
  throw preconditionError(`task ${open.taskId} is not running`);
}

function execOptions(open: ExecOpen): Parameters<Container["exec"]>[0] {
  if (open.args.length === 0) throw invalid("exec requires a command");
  return {
    args: open.args,
    env: open.env,
    cwd: open.dir,
    user: open.user,
    tty: open.tty,
    stdin: open.stdin,
    size: open.size,
  };
}

export async function* serveSession(
  session: Session,
  input: AsyncIterable<StreamFrame>,
  signal: AbortSignal,
): AsyncGenerator<StreamFrame, void, undefined> {
  try {
    void feed(session, input);
    yield* output(session, signal);
    yield { frame: { $case: "exit", value: { code: await session.wait() } } };
  } finally {
    session.close();
  }
}

/** Copies input to the session until either ends. Input that the command no longer reads is discarded. */
async function feed(session: Session, input: AsyncIterable<StreamFrame>): Promise<void> {
  let open = true as boolean;
  try {
    for await (const { frame } of input) {
      if (frame?.$case === "resize") session.resize(frame.value);
      else if (frame?.$case === "stdinClosed") session.endInput();
      else if (frame?.$case === "stdin" && open) {
        await session.write(frame.value).catch(() => {
          open = false;
        });
      }
    }
  } catch {
    // The input stream failed and reports that itself. The session continues until its process exits.
    session.endInput();
  }
}

/** Yields stdout and stderr in arrival order, as far as it is known. */
async function* output(session: Session, signal: AbortSignal): AsyncGenerator<StreamFrame, void, undefined> {
  const changed = new Notifier();
  const sources = [
    { name: "stdout", stream: session.stdout },
    { name: "stderr", stream: session.stderr },
  ] as const;
  const open = new Set<(typeof sources)[number]>(sources);
  let failure: { readonly error: unknown } | undefined;
  for (const source of sources) {
    source.stream.on("readable", () => changed.raise());
    // A session that is disconnected closes its streams without ending them.
    for (const event of ["end", "close"]) {
      source.stream.on(event, () => {
        open.delete(source);
        changed.raise();
      });
    }
    source.stream.on("error", (error) => {
      failure = { error };
      changed.raise();
    });
  }
  while (open.size > 0) {
    for (const { name, stream } of open) {
      for (let chunk = read(stream); chunk !== null; chunk = read(stream)) {
        for (const value of inChunks(chunk, FRAME_BYTES_MAX)) yield { frame: { $case: name, value } };
      }
    }
    if (failure !== undefined) throw failure.error;
    if (open.size > 0) await changed.wait(signal);
  }
}

function read(stream: NodeJS.ReadableStream): Buffer | null {
  const chunk = stream.read() as Buffer | string | null;
  return typeof chunk === "string" ? Buffer.from(chunk) : chunk;
}
