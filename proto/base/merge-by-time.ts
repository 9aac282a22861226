// Merges time-ordered streams into one, holding only one batch of each in memory.

/** A stream of batches, ordered by time both within and across batches. */
export type TimedStream<T> = AsyncIterator<readonly T[]>;

/** A stream with no items before `at`. It is not read until the other streams reach that time. */
export interface DeferredStream<T> {
  readonly at: number;
  readonly source: TimedStream<T>;
}

interface Head<T> {
  readonly source: TimedStream<T>;
  batch: readonly T[];
  position: number;
}

/** Maximum items in an output batch. */
const BATCH_MAX = 512;
/** Above this many open streams, a deferred stream waits for another to end, and its items are out of order. */
const HEADS_MAX = 512;

/** Ends when all sources have ended. Leaving the loop closes them. */
export async function* mergeByTime<T>(
  sources: readonly TimedStream<T>[],
  atOf: (item: T) => number,
  later: readonly DeferredStream<T>[] = [],
): AsyncGenerator<readonly T[], void, undefined> {
  let heads: readonly Head<T>[] = sources.map((source) => ({ source, batch: [], position: 0 }));
  const waiting = later.toSorted((a, b) => b.at - a.at);
  try {
    for (;;) {
      await Promise.all(heads.filter(isEmpty).map(refill));
      heads = heads.filter((head) => !isEmpty(head));
      const next = heads.length < HEADS_MAX ? waiting.at(-1) : undefined;
      const isDue = (): boolean =>
        next !== undefined && heads.every(({ batch, position }) => atOf(batch[position] as T) >= next.at);
      if (next !== undefined && isDue()) {
        heads = [...heads, { source: next.source, batch: [], position: 0 }];
        waiting.pop();
        continue;
      }
      if (heads.length === 0) return;
      const together: T[] = [];
      // Stop when a source runs out of buffered items to compare.
      while (together.length < BATCH_MAX && !heads.some(isEmpty) && !isDue()) together.push(takeFirst(heads, atOf));
      yield together;
    }
  } finally {
    for (const { source } of heads) void source.return?.().catch(() => undefined);
  }
}

function isEmpty<T>({ batch, position }: Head<T>): boolean {
  return position >= batch.length;
}

async function refill<T>(head: Head<T>): Promise<void> {
  for (;;) {
    const next = await head.source.next();
    head.batch = next.done === true ? [] : next.value;
    head.position = 0;
    if (next.done === true || head.batch.length > 0) return;
  }
}

/** On equal times, the earlier source wins. */
function takeFirst<T>(heads: readonly Head<T>[], atOf: (item: T) => number): T {
  let first: Head<T> | undefined;
  let firstAt = Infinity;
  for (const head of heads) {
    const item = head.batch[head.position] as T;
    const at = atOf(item);
    if (first === undefined || at < firstAt) {
      first = head;
      firstAt = at;
    }
  }
  const { batch, position } = first as Head<T>;
  (first as Head<T>).position += 1;
  return batch[position] as T;
}
