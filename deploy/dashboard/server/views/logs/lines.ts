// Turns the parts of log lines into text that is safe to display. Pure.

import { sanitizeText, withoutEscapes } from "../../../../../proto/base/sanitize.ts";
import type { TaskLogLine } from "../../../../../proto/gen/control.ts";
import { type JoinedLine, JoinedLines } from "../../../../docker/json/swarm/joined-lines.ts";
import type { LogEntry } from "../../../api/logs.ts";

export const LINE_BYTES_MAX = 32_768;

export function plainText(text: string): string {
  return sanitizeText(withoutEscapes(text).replace(/\r(?=\n|$)/g, ""));
}

export function noticeAt(atUs: number, text: string): LogEntry {
  return { atUs, kind: "notice", source: "", taskId: "", text: plainText(text) };
}

export class LineAssembler {
  readonly #joined = new JoinedLines();
  /** For streams whose last line had no newline, so that it may have ended inside a character. */
  readonly #decoders = new Map<string, InstanceType<typeof TextDecoder>>();
  readonly #sourceOf: (line: TaskLogLine) => string;

  constructor(sourceOf: (line: TaskLogLine) => string) {
    this.#sourceOf = sourceOf;
  }

  /** Returns the line that this part completes. */
  take(part: TaskLogLine): LogEntry | undefined {
    const line = this.#joined.take(part);
    return line === undefined ? undefined : this.#entryOf(line);
  }

  /** Returns the incomplete lines. */
  rest(): readonly LogEntry[] {
    return this.#joined.rest().map((line) => this.#entryOf(line));
  }

  #entryOf({ data, first, isTerminated }: JoinedLine): LogEntry {
    const kind = first.line?.stderr === true ? "stderr" : "stdout";
    const key = first.taskId + kind;
    const decoder = this.#decoders.get(key) ?? new TextDecoder();
    const excess = data.length - LINE_BYTES_MAX;
    if (isTerminated || excess > 0) this.#decoders.delete(key);
    else this.#decoders.set(key, decoder);
    const text = plainText(decoder.decode(data.subarray(0, LINE_BYTES_MAX), { stream: !isTerminated || excess > 0 }));
    return {
      atUs: first.line?.atUs ?? 0,
      kind,
      source: this.#sourceOf(first),
      taskId: first.taskId,
      text: excess > 0 ? `${text}… [${excess} more bytes]` : text,
    };
  }
}
