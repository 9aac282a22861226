// Tests the pipe between the halves of a volume job, over the nodes' mutual TLS.

import assert from "node:assert/strict";
import { once } from "node:events";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { test } from "node:test";
import { aborted } from "../../../../proto/base/abort.ts";
import { JOB, OTHER, type Pair, pair, readAll } from "../../../support/agent/pipe-pair.ts";
import { settled } from "../../../support/time/manual-clock.ts";
import { spinUntil } from "../../../support/time/spin-until.ts";

const MIB = 1_048_576;

test("data crosses in both directions, and the peer answers after the caller has ended its half", async (t) => {
  const { connect, source } = await pair(t, async (_job, pipe) => {
    pipe.write((await readAll(pipe)).reverse());
  });
  const data = Buffer.from(Uint32Array.from({ length: 300_000 }, (_, index) => index).buffer);
  source.assign([]);
  const connecting = connect();
  await settled(200);
  source.assign([JOB]);
  const pipe = await connecting;
  await pipeline(Readable.from([data.subarray(0, 3), data.subarray(3, 70_000), data.subarray(70_000)]), pipe);
  assert.ok((await readAll(pipe)).equals(Buffer.from(data).reverse()));
});

test("a peer that fails after ending its half fails the stream with its message", async (t) => {
  const { connect } = await pair(t, async (_job, pipe) => {
    await pipeline(Readable.from(["half of it"]), pipe);
    await settled(20);
    throw new Error("rsync exited with code 23");
  });
  await assert.rejects(text(await connect()), { message: "node w1: rsync exited with code 23" });
});

test("the reason of a peer's failure reaches the caller", async (t) => {
  const { connect } = await pair(t, async () => {
    await settled(20);
    throw Object.assign(new Error("write failed"), { code: "ENOSPC" });
  });
  await assert.rejects(async () => text(await connect()), { reason: { code: "no-space", fields: {} } });
});

test("a caller that destroys its stream never looks complete to the peer", async (t) => {
  const read = Promise.withResolvers<Buffer>();
  const { connect } = await pair(t, async (_job, pipe) => {
    read.resolve(readAll(pipe));
    await read.promise;
  });
  const failed = assert.rejects(read.promise);
  const pipe = await connect();
  pipe.write("half of it");
  pipe.destroy();
  await failed;
});

test("both nodes check that the other is the one in the job", async (t) => {
  const serve = (): never => assert.fail("it is served");
  const wrongCaller = await pair(t, serve, { target: OTHER });
  await assert.rejects(wrongCaller.connect(), { code: "PermissionDenied" });
  const wrongPeer = await pair(t, serve, { source: OTHER });
  await assert.rejects(wrongPeer.connect(), { code: "Unavailable" });
});

for (const [what, cut] of Object.entries<(both: Pair) => void>({
  "removing the job from the peer": ({ source }: Pair) => source.assign([]),
  "removing the job from the caller": ({ target }: Pair) => target.assign([]),
  "stopping the peer's listener": ({ server }: Pair) => void server.close(0),
}))
  for (const [size, start] of Object.entries({ "a message": "start", "bulk data": Buffer.alloc(MIB) }))
    test(`${what} fails both halves after ${size}`, async (t) => {
      let isAborted = false;
      const both = await pair(t, async (_job, pipe, signal) => {
        pipe.write(start);
        await aborted(signal);
        isAborted = true;
      });
      const pipe = await both.connect();
      await once(pipe, "readable");
      const failed = assert.rejects(readAll(pipe));
      cut(both);
      await failed;
      await spinUntil(() => isAborted && both.links.slice(1).every(({ toSource }) => toSource.destroyed));
    });

test("a new connection is served only after the previous one has been aborted and has ended", async (t) => {
  const steps: string[] = [];
  const { connect } = await pair(t, async (_job, _pipe, signal) => {
    if (steps.push("start") === 1) await aborted(signal).then(() => settled(50));
    steps.push("end");
  });
  const first = assert.rejects(text(await connect()), /a newer connection/);
  await text(await connect());
  await first;
  assert.deepEqual(steps, ["start", "end", "start", "end"]);
});

test("a slow reader holds the peer back", async (t) => {
  const chunk = Buffer.alloc(MIB / 16);
  let writtenBytes = 0;
  function* chunks(): Generator<Buffer> {
    for (; writtenBytes < 64 * MIB; writtenBytes += chunk.length) yield chunk;
  }
  const { connect } = await pair(t, (_job, pipe) => pipeline(Readable.from(chunks()), pipe));
  const pipe = await connect();
  let before = -1;
  while (before !== writtenBytes) {
    before = writtenBytes;
    await settled(300);
  }
  assert.ok(writtenBytes < 16 * MIB, `${writtenBytes} bytes are buffered`);
  let readBytes = 0;
  for await (const { length } of pipe as AsyncIterable<Buffer>) readBytes += length;
  assert.equal(readBytes, 64 * MIB);
});
