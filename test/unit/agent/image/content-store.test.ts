// Tests concurrency in the content store, which holds image blobs by digest.

import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { ContentStore } from "../../../../agent/image/store/content-store.ts";
import { seededRandom } from "../../../../proto/base/random.ts";
import { spinUntil } from "../../../support/time/spin-until.ts";
import { FakeOrigin } from "../../../support/agent/fake-origin.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";

test("removing an image does not wait for a layer of it that another pull is fetching", async (t) => {
  const dir = await mkdtemp(join(tmpdir(), "tsswarm-content-"));
  t.after(() => rm(dir, { recursive: true }));
  const content = new ContentStore({ dir });
  await content.open();
  const origin = new FakeOrigin();
  const blob = origin.add(Buffer.from("a layer"), "");
  const { promise: line, resolve: goOn } = Promise.withResolvers<undefined>();
  origin.instead.set(blob.digest, async function* () {
    await line;
    yield Buffer.from("a layer");
  });
  const unpin = content.pin([blob.digest]);
  const fetching = { origins: [origin], clock: new ManualClock(), random: seededRandom(1), onBytes: () => undefined };
  const fetched = content.ensure(blob, fetching, new AbortController().signal);
  await spinUntil(() => origin.asked.length === 1);
  let freed: number | undefined;
  const removed = content.remove([blob.digest], () => false).then((bytes) => (freed = bytes));
  try {
    await spinUntil(() => freed === 0);
  } finally {
    goOn(undefined);
    await Promise.all([fetched, removed]);
  }
  assert.ok(content.has(blob.digest));
  unpin();
  assert.equal(await content.remove([blob.digest], () => false), blob.sizeBytes);
});

test("a prune does not remove a blob before its creator can pin it", async (t) => {
  const dir = await mkdtemp(join(tmpdir(), "tsswarm-content-"));
  t.after(() => rm(dir, { recursive: true }));
  const content = new ContentStore({ dir });
  await content.open();
  const bytes = Buffer.from("a layer");
  const { digest } = new FakeOrigin().add(bytes, "");
  const pinned = content.keep([bytes], new AbortController().signal).then(() => content.pin([digest]));
  while ((await Promise.race([pinned, setImmediate()])) === undefined) await content.remove([digest], () => false);
  (await pinned)();
  assert.equal(await content.remove([digest], () => false), bytes.length);
});
