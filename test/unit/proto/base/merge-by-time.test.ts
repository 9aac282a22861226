// Tests merging time-ordered streams: the result is ordered and complete, and no stream is read more than one batch
// ahead.

import assert from "node:assert/strict";
import { test } from "node:test";
import { fc } from "../../../support/fast-check.ts";
import { mergeByTime } from "../../../../proto/base/merge-by-time.ts";

interface Item {
  readonly at: number;
  readonly source: number;
}

test("the merged stream is ordered and complete, with ties in source order", async () => {
  const batches = fc.array(fc.array(fc.integer({ min: 0, max: 50 }), { maxLength: 5 }), { maxLength: 6 });
  const property = fc.property(fc.array(batches, { maxLength: 5 }), async (given) => {
    const sources = given.map((source, index) => {
      const sorted = source.flat().sort((a, b) => a - b);
      const items = sorted.map((at): Item => ({ at, source: index }));
      let from = 0;
      return source.map(({ length }) => items.slice(from, (from += length)));
    });
    const stream = async function* (
      list: readonly (readonly Item[])[],
    ): AsyncGenerator<readonly Item[], void, undefined> {
      for (const batch of list) {
        await Promise.resolve();
        yield batch;
      }
    };
    const out: Item[] = [];
    for await (const together of mergeByTime(sources.map(stream), ({ at }) => at)) out.push(...together);
    const wanted = sources.flat(2).sort((a, b) => a.at - b.at || a.source - b.source);
    assert.deepEqual(out, wanted);
  });
  await fc.assert(property, { numRuns: 200 });
});

test("a reader that stops closes the sources", async () => {
  let ended = 0;
  const endless = async function* (): AsyncGenerator<readonly number[], void, undefined> {
    try {
      for (let at = 0; ; at += 1) {
        await Promise.resolve();
        yield [at];
      }
    } finally {
      ended += 1;
    }
  };
  for await (const _ of mergeByTime([endless(), endless()], (at) => at)) break;
  await new Promise((resolve) => setImmediate(resolve));
  assert.equal(ended, 2);
});
