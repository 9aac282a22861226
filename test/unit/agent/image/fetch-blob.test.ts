// Tests blob downloads from origins that disconnect, send wrong data, stall or have only part of the blob.

import assert from "node:assert/strict";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { fetchBlob } from "../../../../agent/image/transfer/fetch-blob.ts";
import { IncomingBlob } from "../../../../agent/image/store/incoming-blob.ts";
import { SwarmError } from "../../../../proto/base/errors.ts";
import { seededRandom } from "../../../../proto/base/random.ts";
import { FakeOrigin } from "../../../support/agent/fake-origin.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";

const signal = new AbortController().signal;
const content = Buffer.from(Array.from({ length: 100_000 }, (_, index) => (index * 7919) % 251));

interface Fetched {
  readonly result: Promise<void>;
  readonly incoming: IncomingBlob;
  readonly clock: ManualClock;
}

async function fetched(t: TestContext, origins: readonly FakeOrigin[], before?: Uint8Array): Promise<Fetched> {
  const dir = await mkdtemp(join(tmpdir(), "tsswarm-fetch-"));
  const blob = new FakeOrigin().add(content, "");
  if (before !== undefined) await writeFile(join(dir, "blob"), before);
  const incoming = await IncomingBlob.open(join(dir, "blob"), blob, signal);
  t.after(async () => {
    await incoming.close();
    await rm(dir, { recursive: true });
  });
  const clock = new ManualClock();
  const fetching = { origins, clock, random: seededRandom(1), onBytes: () => undefined };
  return { result: fetchBlob(incoming, fetching, signal), incoming, clock };
}

function having(bytes: Uint8Array = content): FakeOrigin {
  const origin = new FakeOrigin({ pieceBytes: 10_000 });
  const { digest } = origin.add(content, "");
  origin.blobs.set(digest, bytes);
  return origin;
}

const offsets = (origin: FakeOrigin): number[] => origin.asked.map((line) => Number(line.split(" ")[2]));

/** Sends up to the next offset in `ends`, then disconnects. */
function breaking(...ends: readonly number[]): FakeOrigin {
  const origin = having();
  let tries = 0;
  const [digest = ""] = origin.blobs.keys();
  origin.instead.set(digest, async function* (from) {
    const end = ends[tries++] ?? content.length;
    yield await Promise.resolve(content.subarray(from, end));
    if (tries % 2 === 0 && end < content.length) throw new SwarmError("Unavailable", "the connection was reset");
  });
  return origin;
}

/**
 * Advances time until the promise settles. Steps are small so that a busy disk is not mistaken for a stalled origin.
 */
async function settled({ clock, result }: Fetched, stepMs = 20): Promise<void> {
  let isDone = false;
  const end = result.finally(() => (isDone = true));
  end.catch(() => undefined);
  while (!isDone) {
    await clock.advance(stepMs);
    await new Promise((resolve) => setTimeout(resolve, 1));
  }
  await end;
}

test("resumes an interrupted download, also from an earlier attempt", async (t) => {
  const origin = breaking(40_000, 70_000);
  const run = await fetched(t, [origin], content.subarray(0, 12_345));
  await settled(run);
  assert.deepEqual(offsets(origin), [12_345, 40_000, 70_000]);
  assert.deepEqual(await readFile(run.incoming.path), content);
  const nobody = await fetched(t, [], content);
  await nobody.result;
  assert.equal(nobody.incoming.state, "whole");
});

test("continues at the same offset with the next origin if one has only part of the blob or none", async (t) => {
  const none = new FakeOrigin({ name: "none" });
  const [half, whole] = [breaking(50_000, 50_000, 50_000), having()];
  await settled(await fetched(t, [none, half, whole]));
  assert.deepEqual([none.asked.length, offsets(half), offsets(whole)], [1, [0], [50_000]]);
});

test("discards wrong bytes and does not use their origin again", async (t) => {
  const wrong = having(Buffer.alloc(content.length, "x"));
  const [long, right] = [having(Buffer.concat([content, content])), having()];
  await settled(await fetched(t, [wrong, long, right]));
  assert.deepEqual([offsets(wrong), offsets(long), offsets(right)], [[0], [0], [0]]);
  // A corrupt prefix from an earlier attempt is not blamed on this origin.
  const again = having();
  await settled(await fetched(t, [again], Buffer.alloc(30_000)));
  assert.deepEqual(offsets(again), [30_000, 0]);
  for (const [origin, words] of [
    [having(Buffer.alloc(content.length)), /does not match its digest \(from registry.example\)/],
    [having(Buffer.alloc(content.length + 1)), /larger than its declared size of 100000 bytes/],
  ] as const) {
    const run = await fetched(t, [origin]);
    await assert.rejects(settled(run), { code: "InvalidArgument", message: words });
    assert.equal((await readFile(run.incoming.path)).length, 0);
  }
});

test("two origins that keep disconnecting do not undo each other's progress forever", async (t) => {
  // A power loss left zeros, which are detected once the blob is complete.
  const [one, other] = [having(), having()];
  for (const origin of [one, other]) {
    const [digest = ""] = origin.blobs.keys();
    origin.instead.set(digest, async function* (from) {
      assert.ok(origin.asked.length < 20, "it goes round in circles");
      yield await Promise.resolve(content.subarray(from, from + 40_000));
    });
  }
  const run = await fetched(t, [one, other], Buffer.alloc(30_000));
  await settled(run);
  assert.deepEqual(await readFile(run.incoming.path), content);
});

test("gives up on a stalled or very slow download", async (t) => {
  for (const everyMs of [undefined, 10_000]) {
    const origin = having();
    const [digest = ""] = origin.blobs.keys();
    const run: { now?: Fetched } = {};
    origin.instead.set(digest, async function* (from, until) {
      for (let at = from; ; at++) {
        if (everyMs === undefined) await new Promise<never>(() => undefined);
        else await run.now?.clock.sleep(everyMs, until);
        yield content.subarray(at, at + 1);
      }
    });
    run.now = await fetched(t, [origin]);
    await assert.rejects(settled(run.now, 1_000), { code: "Unavailable", message: /ended after \d+ of 100000 bytes/ });
    assert.ok(origin.asked.length <= 6);
  }
});

test("reports the last origin's error unchanged", async (t) => {
  const origin = having();
  const [digest = ""] = origin.blobs.keys();
  origin.instead.set(digest, async function* () {
    yield* [];
    await Promise.reject(new SwarmError("PermissionDenied", "denied: requested access to the resource is denied"));
  });
  await assert.rejects((await fetched(t, [new FakeOrigin(), origin])).result, { code: "PermissionDenied" });
  await assert.rejects((await fetched(t, [new FakeOrigin()])).result, { code: "NotFound" });
});
