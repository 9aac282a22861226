// Joins a task's log from two sources by line number: its node, and Redis for the lines before and after the node's.

import type { TaskLogLine } from "../../../../proto/gen/control.ts";
import type { LogLine } from "../../../../proto/gen/streams.ts";
import type { LoggedTask } from "../../../../proto/model/redis/logs.ts";
import type { RedisLogs, LineRange } from "./logs.ts";

/** Maximum batches from the node that are buffered to count their lines. */
const HELD_MAX = 8;

export type Lines = AsyncGenerator<readonly TaskLogLine[], void, undefined>;

export interface LogsFrom {
  readonly tail: number | undefined;
  readonly sinceMs: number;
}

export class JoinedLog {
  readonly #archived: RedisLogs;
  readonly #task: LoggedTask;
  #from: LogsFrom;
  /** Number of the last line returned. */
  #last = 0;

  constructor(archived: RedisLogs, task: LoggedTask, from: LogsFrom) {
    this.#archived = archived;
    this.#task = task;
    this.#from = from;
  }

  /** Returns the position to resume from. */
  from(): LogsFrom {
    return this.#from;
  }

  /** Drops the lines that were already returned and labels the rest. */
  fresh(lines: readonly { readonly line?: LogLine | undefined }[]): readonly TaskLogLine[] {
    const { id: taskId, nodeId, nodeName, serviceName, slot } = this.#task;
    const origin = { serviceName, slot, nodeName };
    const fresh = lines.filter(({ line }) => line?.number === undefined || line.number > this.#last);
    const last = fresh.at(-1)?.line;
    if (last !== undefined) {
      this.#last = last.number ?? Infinity;
      this.#from = { tail: undefined, sinceMs: Math.floor(last.atUs / 1_000) };
    }
    return fresh.map(({ line }) => ({ taskId, nodeId, origin, line }));
  }

  /** Yields the complete log. `queryNode` reads the part that the node has. */
  async *whole(queryNode: () => Lines): Lines {
    // Read before the node is queried, so that lines written after its response are not appended.
    const end = await this.#archived.endOf(this.#task.id);
    const answer = queryNode();
    for await (const lines of answer) {
      const before = lines[0]?.line?.number ?? 0;
      const held = [lines];
      if (this.#last === 0 && before > 1) {
        const { tail } = this.#from;
        const isWhole = tail !== undefined && (await readAhead(answer, { held, tail }));
        // A long tail is read a second time to count it. Lines written in between shorten the result.
        yield* this.rest({ before, tail: tail && (await tailLeft(tail, isWhole ? held : queryNode())) });
      }
      for (const each of held) yield this.fresh(each);
    }
    yield* this.rest({ before: end });
  }

  /** Yields what Redis currently has after the last line returned. */
  async *rest(bounds: Partial<LineRange> = {}): Lines {
    const before = bounds.before ?? (await this.#archived.endOf(this.#task.id));
    const stretch = { ...this.#from, after: this.#last, ...bounds, before };
    for await (const lines of this.#archived.lines(this.#task.id, stretch))
      yield this.fresh(lines.map((line) => ({ line })));
  }
}

type Batch = readonly TaskLogLine[];

/** Appends batches to `held`. Returns whether it now contains the node's entire share of the tail. */
async function readAhead(
  answer: Lines,
  { held, tail }: { readonly held: Batch[]; readonly tail: number },
): Promise<boolean> {
  while (wholeLines(held.flat()) < tail) {
    if (held.length >= HELD_MAX) return false;
    const next = await answer.next();
    if (next.done === true) break;
    held.push(next.value);
  }
  return true;
}

/** Counts the lines of the tail that the node's response lacks. */
async function tailLeft(tail: number, answer: Lines | readonly Batch[]): Promise<number> {
  let left = tail;
  /** Keyed by `stderr`: whether the stream ends without a newline, which counts as one more line. */
  const isOpen = new Map<boolean, boolean>();
  for await (const lines of answer) {
    left -= wholeLines(lines);
    for (const { line } of lines) if (line !== undefined) isOpen.set(line.stderr, line.partial);
  }
  return Math.max(0, left - [...isOpen.values()].filter(Boolean).length);
}

function wholeLines(lines: readonly TaskLogLine[]): number {
  return lines.filter(({ line }) => line?.partial === false).length;
}
