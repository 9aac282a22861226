// Tests the flushes that run during a copy.

import assert from "node:assert/strict";
import { test } from "node:test";
import { WriteBehind } from "../../../../agent/volume/rsync/write-behind.ts";
import { settled } from "../../../support/time/manual-clock.ts";

const GIB = 1024 ** 3;

function open() {
  const flushes: PromiseWithResolvers<undefined>[] = [];
  const writes = new WriteBehind(() => {
    const flush = Promise.withResolvers<undefined>();
    flushes.push(flush);
    return flush.promise;
  });
  return { flushes, writes };
}

test("flushes do not overlap, and the last one starts after all data has arrived", async () => {
  const { flushes, writes } = open();
  writes.received(1_000);
  assert.equal(flushes.length, 0);
  writes.received(GIB);
  writes.received(2 * GIB);
  const finished = writes.finish();
  await settled();
  assert.equal(flushes.length, 1);
  flushes[0]?.resolve(undefined);
  await settled();
  assert.equal(flushes.length, 2);
  flushes[1]?.resolve(undefined);
  await finished;
});

test("a write error during the copy fails it, although a later flush would succeed", async () => {
  const { flushes, writes } = open();
  writes.received(GIB);
  flushes[0]?.reject(new Error("input/output error"));
  await writes.settled();
  writes.received(2 * GIB);
  await assert.rejects(writes.finish(), /input\/output error/);
  assert.equal(flushes.length, 1);
});
