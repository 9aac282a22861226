// Connects a page's terminal to a command in a task. When the stream closes, the command gets SIGHUP.

import { invalid, unavailable } from "../../../../../proto/base/errors.ts";
import { MergedStream } from "../../../../../proto/base/merge.ts";
import { Notifier } from "../../../../../proto/base/notifier.ts";
import { Queue } from "../../../../../proto/base/queue.ts";
import type { ExecOpen, StreamFrame, TerminalSize } from "../../../../../proto/gen/streams.ts";
import { splitWords } from "../../../../../proto/parse/words.ts";
import { INPUT_CHUNK_BYTES, INPUT_WINDOW, type TerminalItem, type TerminalStreams } from "../../../api/terminal.ts";
import type { StreamContext } from "../../handlers.ts";

/** Reading from the task pauses while the page has not drawn this much. */
export const OUTPUT_WINDOW_BYTES = 131_072;

const SIZE_MAX = 2_000;
const COMMAND_LENGTH_MAX = 4_096;

type TerminalParams = Partial<TerminalStreams["terminal"]["params"]>;

export async function* streamTerminal(
  { client, input, signal }: StreamContext,
  params: TerminalParams,
): AsyncGenerator<TerminalItem> {
  const open = openFrame(params);
  const control = await client.control();
  yield* relayTerminal({ open, input, exec: (frames) => control.exec(frames, { signal }) }, signal);
}

export interface TerminalRelay {
  readonly open?: StreamFrame;
  readonly input: AsyncIterable<unknown>;
  readonly exec: (frames: AsyncIterable<StreamFrame>) => AsyncIterable<StreamFrame>;
}

/** The caller aborts the signal afterwards. */
export async function* relayTerminal(
  { exec, input, open }: TerminalRelay,
  signal: AbortSignal,
): AsyncGenerator<TerminalItem> {
  const queued = new Queue<StreamFrame>(INPUT_WINDOW);
  const [drawn, taken] = [new Notifier(), new Notifier()];
  let undrawnBytes = 0;
  let inputs = 0;

  // This never waits for the task. If it did, a command that is blocked on its output would never see it drawn.
  async function* readInput(): AsyncGenerator<never> {
    for await (const value of input) {
      const parsed = parseInput(value);
      if (typeof parsed === "number") {
        undrawnBytes = Math.max(0, undrawnBytes - parsed);
        drawn.raise();
      } else if (queued.size < INPUT_WINDOW) await queued.put(parsed, signal);
      else throw invalid("the page sent terminal input too fast: reload it");
    }
    yield* [];
  }
  async function* frames(): AsyncGenerator<StreamFrame> {
    if (open !== undefined) yield open;
    for await (const frame of queued) {
      inputs += 1;
      taken.raise();
      yield frame;
    }
  }
  async function* accepted(): AsyncGenerator<TerminalItem> {
    for (;;) {
      await taken.wait(signal);
      const item = { type: "accepted", inputs } as const;
      inputs = 0;
      yield item;
    }
  }
  async function* output(): AsyncGenerator<TerminalItem> {
    for await (const { frame } of exec(frames())) {
      if (frame?.$case === "started") yield { type: "started" };
      else if (frame?.$case === "exit") yield { type: "exit", code: frame.value.code };
      else if (frame?.$case === "error")
        yield { type: "failed", message: frame.value.message, isMissing: frame.value.code === "NotFound" };
      else if (frame?.$case === "stdout" || frame?.$case === "stderr") {
        undrawnBytes += frame.value.length;
        yield { type: "data", data: Buffer.from(frame.value).toString("base64") };
        while (undrawnBytes >= OUTPUT_WINDOW_BYTES) await drawn.wait(signal);
      }
    }
    throw unavailable("the connection to the task was lost before the command exited");
  }

  const items = new MergedStream<TerminalItem>();
  for (const source of [readInput(), accepted(), output()]) items.add(source);
  try {
    for await (const item of items) {
      yield item;
      if (item.type === "exit" || item.type === "failed") return;
    }
  } finally {
    queued.end();
  }
}

export function openFrame(params: TerminalParams): StreamFrame {
  const kind = { $case: "exec", value: execOf(params) } as const;
  return { frame: { $case: "open", value: { taskId: params.task ?? "", kind } } };
}

export function execOf({ columns, command = "", rows, user = "" }: TerminalParams): ExecOpen {
  if (command.length > COMMAND_LENGTH_MAX)
    throw invalid(`invalid command: it is longer than ${COMMAND_LENGTH_MAX} characters`);
  return {
    args: splitWords(command),
    env: ["TERM=xterm-256color"],
    dir: "",
    user,
    tty: true,
    stdin: true,
    size: sizeOf({ columns: Number(columns), rows: Number(rows) }),
    privileged: false,
  };
}

/** Returns a frame for the task, or the number of bytes that the page has drawn. */
export function parseInput(value: unknown): StreamFrame | number {
  const { bytes, columns, data, rows, type } = (value ?? {}) as Readonly<Record<string, unknown>>;
  if (type === "drawn" && isCount(bytes, Number.MAX_SAFE_INTEGER)) return bytes;
  if (type === "resize") return { frame: { $case: "resize", value: sizeOf({ columns, rows }) } };
  if (type === "data" && typeof data === "string" && Buffer.byteLength(data, "base64") <= INPUT_CHUNK_BYTES) {
    const decoded = Buffer.from(data, "base64");
    if (decoded.toString("base64") === data) return { frame: { $case: "stdin", value: decoded } };
  }
  throw invalid("invalid terminal input: reload the page");
}

function sizeOf({ columns, rows }: { readonly columns: unknown; readonly rows: unknown }): TerminalSize {
  if (isCount(columns, SIZE_MAX) && isCount(rows, SIZE_MAX)) return { columns, rows };
  throw invalid(`invalid terminal size: columns and rows must be between 1 and ${SIZE_MAX}`);
}

function isCount(value: unknown, max: number): value is number {
  return typeof value === "number" && Number.isInteger(value) && value >= 1 && value <= max;
}
