// Tests how one end of a pipe groups writes into frames.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { PipeEnd } from "../../../../../agent/volume/jobs/pipe-end.ts";
import { ManualClock, settled } from "../../../../support/time/manual-clock.ts";

const WRITE_BYTES = 32_768;

function open(t: TestContext) {
  const clock = new ManualClock();
  const end = new PipeEnd(clock);
  const sizes: number[] = [];
  const done = (async () => {
    for await (const { chunks } of end.frames(new AbortController().signal)) sizes.push(Buffer.concat(chunks).length);
  })();
  const write = async (bytes: number): Promise<void> => {
    end.stream.write(Buffer.alloc(bytes));
    await clock.advance(0);
  };
  t.after(() => end.stream.destroy());
  return { clock, done, sizes, stream: end.stream, write };
}

test("bulk writes share a frame, which is sent when it is full or after a short wait", async (t) => {
  const { clock, sizes, write } = open(t);
  for (let count = 0; count < 4; count += 1) await write(WRITE_BYTES);
  assert.deepEqual(sizes, [3 * WRITE_BYTES]);
  await clock.advance(5);
  assert.deepEqual(sizes, [3 * WRITE_BYTES, WRITE_BYTES]);
  assert.equal(clock.pending, 0);
});

test("neither a small message nor the last frame waits", async (t) => {
  const { done, sizes, stream, write } = open(t);
  await write(10);
  assert.deepEqual(sizes, [10]);
  await write(WRITE_BYTES);
  stream.end();
  await settled();
  assert.deepEqual(sizes, [10, WRITE_BYTES]);
  await done;
});
