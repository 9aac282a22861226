// Long lines of logs come in parts, and those of several tasks come between each other: the parts of one line are held until it is
// whole. Pure.

import type { TaskLogLine } from "../../../proto/gen/control.ts";

/** A part that is followed by another of its line has this size; a shorter one is the last that its program wrote. */
const PART_BYTES = 16 * 1024;
/** What one line may hold back, and what all may: a longer line is shown in pieces. */
const LINE_MAX_BYTES = 1024 * 1024;
const HELD_MAX_BYTES = 32 * 1024 * 1024;

export interface JoinedLine {
  /** Of the line's first part. */
  readonly first: TaskLogLine;
  readonly data: Uint8Array;
  /** Did a newline end it? */
  readonly isWhole: boolean;
}

interface Held {
  readonly first: TaskLogLine;
  readonly parts: Uint8Array[];
  bytes: number;
}

export class JoinedLines {
  readonly #held: Map<string, Held> = new Map<string, Held>();
  #bytes = 0;

  /** The line that this part completes. Undefined while more of it is to come. */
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

  /** What was begun when nothing more comes. */
  rest(): readonly JoinedLine[] {
    const left = [...this.#held.values()].map((held) => joined(held, false));
    this.#held.clear();
    this.#bytes = 0;
    return left;
  }
}

function joined({ first, parts }: Held, isWhole: boolean): JoinedLine {
  const [only] = parts;
  return { first, data: parts.length === 1 && only !== undefined ? only : Buffer.concat(parts), isWhole };
}
