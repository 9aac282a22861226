// Paging for list RPCs, so that no message grows with the cluster and the leader can do other work between pages.

import type { Clock } from "../base/clock.ts";
import { SwarmError } from "../base/errors.ts";

/** Concatenates all pages into one. A field that is not a list comes from the first page. */
export async function collectPages<Page extends object>(pages: AsyncIterable<Page>): Promise<Page> {
  const merged: Record<string, unknown> = {};
  let count = 0;
  for await (const page of pages) {
    count += 1;
    for (const [name, items] of Object.entries(page) as [string, unknown][]) {
      if (Array.isArray(items)) ((merged[name] ??= []) as unknown[]).push(...(items as readonly unknown[]));
      else if (count === 1) merged[name] = items;
    }
  }
  if (count === 0) throw new SwarmError("Internal", "a list response had no pages");
  return merged as Page;
}

/** Implemented by generated messages. */
interface Codec<T> {
  encode(message: T): { finish(): Uint8Array };
}

/** A quarter of the message limit, which leaves room for one object of any size on top. */
const PAGE_BYTES_MAX = 1_048_576;
const PAGE_ITEMS_MAX = 200;

/** Splits items into pages. Yields one empty page if there are none. */
export function* paginate<T>(items: Iterable<T>, codec: Codec<T>): Generator<readonly T[], void, undefined> {
  let isEmpty = true;
  for (const page of batchesOf(items, codec)) {
    isEmpty = false;
    yield page;
  }
  if (isEmpty) yield [];
}

/** Splits items into non-empty batches. */
export function* batchesOf<T>(items: Iterable<T>, codec: Codec<T>): Generator<readonly T[], void, undefined> {
  let page: T[] = [];
  let bytes = 0;
  for (const item of items) {
    const size = codec.encode(item).finish().length;
    if (page.length === PAGE_ITEMS_MAX || (page.length > 0 && bytes + size > PAGE_BYTES_MAX)) {
      yield page;
      [page, bytes] = [[], 0];
    }
    page.push(item);
    bytes += size;
  }
  if (page.length > 0) yield page;
}

/** Yields the pages, letting the event loop run between them. */
export async function* yieldBetweenPages<Page>(
  pages: Iterable<Page>,
  { clock, signal }: { readonly clock: Clock; readonly signal: AbortSignal },
): AsyncGenerator<Page, void, undefined> {
  let isFirst = true;
  for (const page of pages) {
    if (!isFirst) await clock.sleep(0, signal);
    isFirst = false;
    yield page;
  }
}
