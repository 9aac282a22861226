// Connects a page's terminal to a command in a task. When the stream closes, the command gets SIGHUP.

import { SwarmError, invalid } from "../../../../../proto/base/errors.ts";
import { MergedStream } from "../../../../../proto/base/merge.ts";
import { Notifier } from "../../../../../proto/base/notifier.ts";
import { Queue } from "../../../../../proto/base/queue.ts";
import type { StreamFrame } from "../../../../../proto/gen/streams.ts";
import { INPUT_WINDOW, type TerminalItem } from "../../../api/terminal.ts";
import type { StreamContext } from "../../handlers.ts";
import { type TerminalParams, openFrame, parseInput } from "./terminal-input.ts";

/** Reading from the task pauses while the page has not drawn this much. */
export const OUTPUT_WINDOW_BYTES = 131_072;

export async function* streamTerminal(
  { client, input, signal }: StreamContext,
  params: TerminalParams,
): AsyncGenerator<TerminalItem> {
  const open = openFrame(params);
  const control = await client.control();
  yield* relayTerminal({ open, input, exec: (frames) => control.exec(frames, { signal }) }, signal);
}

export interface TerminalRelay {
  readonly open: StreamFrame;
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
    yield open;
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
    throw new SwarmError("Unavailable", "the connection to the task was lost before the command exited");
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
