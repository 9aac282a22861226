// One task's log from two places, joined by the numbers of its lines: what its node has, and from the Archive what lies before and
// after that.

import type { TaskLogLine } from "../../../proto/gen/control.ts";
import type { LogLine } from "../../../proto/gen/streams.ts";
import type { LoggedTask } from "../../../proto/model/archived-logs.ts";
import type { ArchivedLogs, Stretch } from "./logs.ts";

export type Lines = AsyncGenerator<readonly TaskLogLine[], void, undefined>;

export interface LogsFrom {
  readonly tail: number | undefined;
  readonly sinceMs: number;
}

export class JoinedLog {
  readonly #archived: ArchivedLogs;
  readonly #task: LoggedTask;
  #from: LogsFrom;
  /** Number of the last line given out. */
  #last = 0;

  constructor(archived: ArchivedLogs, task: LoggedTask, from: LogsFrom) {
    this.#archived = archived;
    this.#task = task;
    this.#from = from;
  }

  /** Where to ask on. */
  from(): LogsFrom {
    return this.#from;
  }

  /** Those that were not given out yet, labelled. */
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

  /** `askNode` answers the request as far as the node can. */
  async *whole(askNode: () => Lines): Lines {
    // Fixed before the node is asked, so that nothing written after its answer is added to it.
    const end = await this.#archived.endOf(this.#task.id);
    for await (const lines of askNode()) {
      const before = lines[0]?.line?.number ?? 0;
      if (this.#last === 0 && before > 1) yield* this.rest({ before, tail: await this.#tailLeft(lines, askNode) });
      yield this.fresh(lines);
    }
    yield* this.rest({ before: end });
  }

  /** What the Archive has now, after the last line given out. */
  async *rest(bounds: Partial<Stretch> = {}): Lines {
    const before = bounds.before ?? (await this.#archived.endOf(this.#task.id));
    const stretch = { ...this.#from, after: this.#last, ...bounds, before };
    for await (const lines of this.#archived.lines(this.#task.id, stretch))
      yield this.fresh(lines.map((line) => ({ line })));
  }

  /** How many lines of the tail the node lacks. A long tail is read once more to count it, rather than held. */
  async #tailLeft(first: readonly TaskLogLine[], askNode: () => Lines): Promise<number | undefined> {
    let { tail } = this.#from;
    if (tail === undefined) return undefined;
    if (wholeLines(first) >= tail) return 0;
    /** By `stderr`: whether the stream ends without a newline, which makes one more line. */
    const isOpen = new Map<boolean, boolean>();
    for await (const lines of askNode()) {
      tail -= wholeLines(lines);
      for (const { line } of lines) if (line !== undefined) isOpen.set(line.stderr, line.partial);
    }
    return Math.max(0, tail - [...isOpen.values()].filter(Boolean).length);
  }
}

function wholeLines(lines: readonly TaskLogLine[]): number {
  return lines.filter(({ line }) => line?.partial === false).length;
}
