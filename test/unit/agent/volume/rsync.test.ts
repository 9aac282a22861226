// Tests the messages of a copy with rsync, the rule for repeating the pre-copy, and which exits of rsync are tolerated.

import assert from "node:assert/strict";
import { PassThrough, Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { test } from "node:test";
import { checkExit } from "../../../../agent/volume/rsync/command.ts";
import {
  readManifest,
  readOffer,
  readSize,
  sendFrame,
  sendManifest,
  sendMessage,
} from "../../../../agent/volume/rsync/messages.ts";
import { precopy } from "../../../../agent/volume/rsync/mirror.ts";
import { isDiskFull } from "../../../../proto/base/disk-full.ts";

const OFFER = { labels: { a: "b" }, createdAtMs: 5, lineage: "l", bootId: "boot" };
const SIZE = { bytes: 1, allocatedBytes: 2, entries: 3, sparseFiles: 0 };

async function framed(text: string): Promise<Readable> {
  const pipe = new PassThrough();
  await sendFrame(pipe, Buffer.from(text));
  return pipe.end();
}

test("the messages survive any chunking, and leave the following bytes for rsync", async () => {
  const sent = new PassThrough();
  await sendMessage(sent, OFFER);
  await sendManifest(sent, Readable.from([Buffer.from("one\0"), Buffer.from("two\0")]));
  await sendMessage(sent, SIZE);
  const bytes = await buffer(sent.end("rsync"));
  for (const chunks of [[bytes], [...bytes].map((byte) => Buffer.of(byte))]) {
    const pipe = Readable.from(chunks, { objectMode: false, highWaterMark: 1 });
    assert.deepEqual(await readOffer(pipe), OFFER);
    assert.equal(String(await buffer(readManifest(pipe))), "one\0two\0");
    assert.deepEqual(await readSize(pipe), SIZE);
    assert.equal(String(await buffer(pipe)), "rsync");
  }
});

test("driver options from the peer are dropped, and invalid, oversized or truncated messages are rejected", async () => {
  assert.deepEqual(await readOffer(await framed(JSON.stringify({ ...OFFER, options: { device: "/srv" } }))), OFFER);
  const changes = [{ labels: { a: 1 } }, { labels: ["a"] }, { createdAtMs: -1 }, { lineage: "x".repeat(129) }];
  for (const text of ["{", "null", "7", ...changes.map((change) => JSON.stringify({ ...OFFER, ...change }))])
    await assert.rejects(readOffer(await framed(text)), /sent an invalid/);
  await assert.rejects(readSize(await framed(JSON.stringify({ ...SIZE, entries: 0.5 }))), /invalid size/);
  await assert.rejects(readOffer(new PassThrough().end(Buffer.of(0, 16, 0, 1))), /invalid frame/);
  await assert.rejects(buffer(readManifest(await framed("one\0"))), /closed during the copy/);
});

test("the pre-copy repeats while its passes are long and shrinking, at most five times", async () => {
  const passesFor = async (durationsMs: readonly number[]): Promise<number> => {
    let [count, nowMs] = [0, 0];
    await precopy({ monotonicMs: () => nowMs }, () => Promise.resolve(void (nowMs += durationsMs[count++] ?? 0)));
    return count;
  };
  assert.equal(await passesFor([900]), 1);
  assert.equal(await passesFor([60_000, 5_000, 800]), 3);
  assert.equal(await passesFor([60_000, 5_000, 4_500, 2_000]), 3);
  assert.equal(await passesFor([640_000, 320_000, 160_000, 80_000, 40_000, 20_000]), 5);
});

test("only a pre-copy may miss files, and never for lack of space or support", () => {
  const vanished = { code: 24, stderr: 'file has vanished: "/from/a (28)"\nrsync error: some files vanished' };
  checkExit(vanished, { final: false });
  assert.throws(() => checkExit(vanished, { final: true }), /status 24: file has vanished: "a \(28\)"$/);
  const failed = (stderr: string) => () => checkExit({ code: 23, stderr }, { final: false });
  assert.throws(failed("mkdir failed: No space left on device (28)"), isDiskFull);
  assert.throws(failed("lsetxattr failed: Operation not supported (95)"), /not supported/);
  assert.throws(() => checkExit({ code: 137, stderr: "" }, { final: false }), /status 137$/);
});
