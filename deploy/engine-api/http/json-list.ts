// Streams a JSON array of any length, holding one page in memory at a time.

import { type Answer, JSON_TYPE, begun, stream } from "./answer.ts";

export async function jsonList<Page>(
  pages: AsyncIterable<Page>,
  itemsOf: (page: Page) => readonly unknown[],
): Promise<Answer> {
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
  return stream(await begun(text()), JSON_TYPE);
}
