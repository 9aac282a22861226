// Streams a JSON array of any length, holding one page in memory at a time.

import { type ApiResponse, JSON_TYPE, prefetchFirst, stream } from "./response.ts";

export async function jsonList<Page>(
  pages: AsyncIterable<Page>,
  itemsOf: (page: Page) => readonly unknown[],
): Promise<ApiResponse> {
  async function* text(): AsyncGenerator<string> {
    let isEmpty = true;
    for await (const page of pages) {
      const items = itemsOf(page);
      if (items.length === 0) continue;
      yield (isEmpty ? "[" : ",") + JSON.stringify(items).slice(1, -1);
      isEmpty = false;
    }
    yield isEmpty ? "[]\n" : "]\n";
  }
  return stream(await prefetchFirst(text()), JSON_TYPE);
}
