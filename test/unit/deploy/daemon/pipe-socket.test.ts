// Tests the plain TLS connection that carries the bulk data of a volume pipe.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { test } from "node:test";
import type { JobHandler } from "../../../../agent/volume/types.ts";
import { aborted } from "../../../../proto/base/abort.ts";
import { defined } from "../../../../proto/base/assert.ts";
import { PIPE_SOCKET } from "../../../../proto/rpc/volume-pipe.ts";
import { TARGET, pair, readAll } from "../../../support/agent/pipe-pair.ts";
import { makeClusterCa } from "../../../support/manager/cluster-ca.ts";
import { ManualClock, settled } from "../../../support/time/manual-clock.ts";
import { spinUntil } from "../../../support/time/spin-until.ts";

type Serve = NonNullable<JobHandler["serve"]>;

const BULK = randomBytes(1_000_000);
const foreign = await (await makeClusterCa({ seed: 6 })).certify({ role: "worker", nodeId: TARGET });

/** Sends the bulk data between two messages, each after the caller has answered. */
const converse: Serve = async (_job, pipe) => {
  for (const part of ["first", BULK, "last"]) {
    pipe.write(part);
    await once(pipe, "data");
  }
};

const sendBulk: Serve = (_job, pipe) => Promise.try(() => void pipe.write(BULK));

for (const older of [undefined, "source", "target"] as const)
  test(`data keeps its order, ${older ? `in the call with an older ${older}` : "on two connections"}`, async (t) => {
    const { connect, links, proven } = await pair(t, converse, older && { older });
    const pipe = await connect();
    let received = Buffer.alloc(0);
    for await (const chunk of pipe as AsyncIterable<Buffer>) {
      received = Buffer.concat([received, chunk]);
      if ([0, BULK.length, BULK.length + 4].includes(received.length - 5)) pipe.write("go on");
    }
    assert.ok(received.equals(Buffer.concat([Buffer.from("first"), BULK, Buffer.from("last")])));
    assert.deepEqual(
      links.map(({ toSource }) => toSource.bytesRead > BULK.length),
      older ? [true] : [false, true],
    );
    assert.equal(proven.length, older ? 0 : 1);
  });

test("the peer's confirmation may overtake the last data, as it does in the tunnel's forwarder", async (t) => {
  const { connect, links } = await pair(t, async (_job, pipe) => {
    pipe.write(BULK);
    await once(pipe, "data");
    pipe.write("the end");
  });
  const pipe = await connect();
  let receivedBytes = 0;
  pipe.on("data", ({ length }: Buffer) => (receivedBytes += length));
  await spinUntil(() => receivedBytes === BULK.length);
  const { toSource, toTarget } = defined(links[1], "the data connection");
  const delayed = buffer(toSource.unpipe(toTarget));
  const ended = once(pipe, "end");
  pipe.write("go on");
  const rest = await delayed;
  await once(defined(links[0], "the call").toSource, "data");
  for (let turn = 0; turn < 20; turn += 1) await settled();
  toTarget.end(rest);
  await ended;
  assert.equal(receivedBytes, BULK.length + "the end".length);
});

test("small messages need no second connection", async (t) => {
  const { connect, links } = await pair(t, (_job, pipe) => Promise.try(() => void pipe.write("renewal")));
  assert.equal(String(await readAll(await connect())), "renewal");
  assert.equal(links.length, 1);
});

test("a peer that fails after bulk data fails the stream with its message", async (t) => {
  const { connect } = await pair(t, async (_job, pipe) => {
    pipe.end(BULK);
    await once(pipe, "data");
    throw new Error("rsync exited with code 23");
  });
  const pipe = await connect();
  await once(pipe, "readable");
  pipe.write("received");
  await assert.rejects(readAll(pipe), { message: "node w1: rsync exited with code 23" });
});

test("data that is dropped before an orderly end of the connection fails the stream", async (t) => {
  const { connect, links } = await pair(t, async (_job, pipe) => {
    pipe.write(BULK);
    await once(pipe, "data");
    pipe.write("the end");
  });
  const pipe = await connect();
  let receivedBytes = 0;
  pipe.on("data", ({ length }: Buffer) => (receivedBytes += length));
  await spinUntil(() => receivedBytes === BULK.length);
  const { toSource, toTarget } = defined(links[1], "the data connection");
  toSource.unpipe(toTarget).resume();
  toSource.once("end", () => toTarget.end());
  pipe.write("go on");
  await assert.rejects(once(pipe, "end"), { code: "Unavailable", message: `node w1: ${PIPE_SOCKET.closed}` });
});

for (const what of ["a reset of the data connection", "dropping the caller's root"])
  test(`${what} fails both halves`, async (t) => {
    let isAborted = false;
    const { connect, links, trust } = await pair(t, async (_job, pipe, signal) => {
      Readable.from(Array.from({ length: 1_000 }, () => BULK)).pipe(pipe);
      await aborted(signal);
      isAborted = true;
    });
    const pipe = await connect();
    await once(pipe, "data");
    const failed = assert.rejects(once(pipe.resume(), "end"), { code: /Unavailable|Cancelled/ });
    if (what.includes("root")) trust(foreign.caPem);
    else for (const socket of Object.values(defined(links[1], "the data connection"))) socket.resetAndDestroy();
    await failed;
    await spinUntil(() => isAborted && links[1]?.toSource.destroyed === true);
  });

for (const who of ["another node", "another cluster's node"])
  test(`${who} gets no data, and the call stops waiting`, async (t) => {
    const clock = new ManualClock();
    const { connect, links, proven } = await pair(t, sendBulk, {
      onSocket: ({ node }) => ({ target: who === "another node" ? node : { ...foreign, caPem: node.caPem } }),
      clock,
    });
    const pipe = await connect();
    const failed = assert.rejects(readAll(pipe), { code: /Unavailable|DeadlineExceeded/ });
    await spinUntil(() => links[1]?.toSource.destroyed === true);
    await settled();
    await clock.advance(PIPE_SOCKET.waitMs);
    await failed;
    assert.ok(defined(links[1], "the data connection").toSource.bytesRead < 10_000);
    assert.deepEqual(proven, []);
  });

test("the caller takes no data from another node", async (t) => {
  const { connect } = await pair(t, sendBulk, { onSocket: ({ node }) => ({ source: node }) });
  await assert.rejects(readAll(await connect()), { code: "Unavailable", message: /does not belong to node/ });
});
