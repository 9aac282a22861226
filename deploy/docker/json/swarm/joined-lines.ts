// Reassembles long log lines, which arrive in parts interleaved with those of other tasks. Pure.

import type { TaskLogLine } from "../../../../proto/gen/control.ts";

/** The size of a part that has a continuation. A shorter part is the last that the process wrote. */
const PART_BYTES = 16 * 1024;
/** Buffer limits for one line and for all lines. A longer line is printed in pieces. */
const LINE_MAX_BYTES = 1024 * 1024;
const HELD_MAX_BYTES = 32 * 1024 * 1024;

export interface JoinedLine {
  /** The line's first part. */
  readonly first: TaskLogLine;
  readonly data: Uint8Array;
  /** Whether the line ended with a newline. */
  readonly isTerminated: boolean;
}

interface Held {
  readonly first: TaskLogLine;
  readonly parts: Uint8Array[];
  bytes: number;
}

export class JoinedLines {
  readonly #held: Map<string, Held> = new Map<string, Held>();
  #bytes = 0;

  /** Returns the line that this part completes, or undefined if more parts follow. */
  take(part: TaskLogLine): JoinedLine | undefined {
    const { line } = part;
    if (line === undefined) return undefined;
    const key = `${part.taskId} ${line.stderr ? "e" : "o"}`;
    const held = this.#held.get(key) ?? { first: part, parts: [], bytes: 0 };
    held.parts.push(line.data);
    held.bytes += line.data.length;
    this.#bytes += line.data.length;
    const goesOn = line.partial && line.data.length === PART_BYTES;
    if (goesOn && held.bytes < LINE_MAX_BYTES && this.#bytes < HELD_MAX_BYTES) {
      this.#held.set(key, held);
      return undefined;
    }
    this.#held.delete(key);
    this.#bytes -= held.bytes;
    return joined(held, !line.partial);
  }

  /** Flushes the incomplete lines at the end of the stream. */
  rest(): readonly JoinedLine[] {
    const left = [...this.#held.values()].map((held) => joined(held, false));
    this.#held.clear();
    this.#bytes = 0;
    return left;
  }
}

function joined({ first, parts }: Held, isTerminated: boolean): JoinedLine {
  const [only] = parts;
  return { first, data: parts.length === 1 && only !== undefined ? only : Buffer.concat(parts), isTerminated };
}
