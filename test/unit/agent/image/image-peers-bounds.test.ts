// Tests the limits of image sharing between nodes on a manual clock: timeouts, wrong bytes, overload and expired
// grants.

import assert from "node:assert/strict";
import { test } from "node:test";
import { BlobServer, type ContentSource, NODES_MAX } from "../../../../agent/image/peers/blob-server.ts";
import { TrackerClient } from "../../../../agent/image/peers/tracker-client.ts";
import { PeerOrigin } from "../../../../agent/image/peers/peer-origin.ts";
import { FIRST_MESSAGE_TIMEOUT_MS, IDLE_TIMEOUT_MS, STALL_MS } from "../../../../agent/image/peers/read-blob.ts";
import { FRESH_MS, ReadAuthorizer, STALE_MS } from "../../../../agent/image/peers/read-authorizer.ts";
import { abortable } from "../../../../proto/base/abort.ts";
import { SwarmError } from "../../../../proto/base/errors.ts";
import { silentLogger } from "../../../../proto/base/log.ts";
import { BlobChunk, type ImageSource, type ReadBlobRequest, TellImagesRequest } from "../../../../proto/gen/blobs.ts";
import type { CallContext } from "../../../../proto/rpc/caller.ts";
import { MemoryContent, digestOf, testImage } from "../../../support/agent/image-nodes.ts";
import { ManualClock, settled } from "../../../support/time/manual-clock.ts";

const never = new AbortController().signal;
const IMAGE = testImage("app", [300, 200]);
const [LAYER] = IMAGE.layers;
assert.ok(LAYER !== undefined);
const { bytes: LAYER_BYTES, descriptor: BLOB } = LAYER;

type Answer = (request: ReadBlobRequest, signal: AbortSignal) => AsyncIterable<BlobChunk>;

function source(nodeId: string): ImageSource {
  return { nodeId, nodeName: nodeId, addr: `${nodeId}:7946` };
}

function data(bytes: Uint8Array): BlobChunk {
  return BlobChunk.create({ data: bytes });
}

/** Peers with scripted responses, in this order. */
function originOf(
  clock: ManualClock,
  nodes: Readonly<Record<string, Answer>>,
  reached: readonly string[] = Object.keys(nodes),
): { readonly origin: PeerOrigin; readonly asked: string[] } {
  const asked: string[] = [];
  const origin = new PeerOrigin({
    image: IMAGE.digest,
    sources: Object.keys(nodes).map(source),
    find: () => Promise.resolve([]),
    probe: (addr) => Promise.resolve(reached.some((id) => addr === source(id).addr)),
    onUnreachable: () => asked.push("nobody answers"),
    clock,
    dial: ({ nodeId }) => ({
      client: {
        read: (request, { signal }) => {
          asked.push(`${nodeId} from ${request.offset}`);
          return nodes[nodeId]?.(request, signal) ?? assert.fail();
        },
      },
      close: () => undefined,
    }),
  });
  return { origin, asked };
}

const gives: Answer = async function* ({ offset }) {
  await Promise.resolve();
  yield data(LAYER_BYTES.subarray(offset));
};

async function lengthOf(bytes: AsyncIterable<Uint8Array>): Promise<number> {
  let length = 0;
  for await (const piece of bytes) length += piece.length;
  return length;
}

test("skips a node that is slow to respond or stalls during a transfer", async () => {
  const clock = new ManualClock();
  const hangs: Answer = async function* (_request, signal) {
    await abortable(new Promise<never>(() => undefined), signal);
    yield* [];
  };
  const stops: Answer = async function* (request, signal) {
    yield data(LAYER_BYTES.subarray(0, 100));
    yield* hangs(request, signal);
  };
  const { asked, origin } = originOf(clock, { n1: hangs, n2: stops, n3: gives }, ["n2", "n3"]);
  const got = lengthOf(origin.blob(BLOB, { from: 0 }, never));
  await clock.advance(FIRST_MESSAGE_TIMEOUT_MS);
  assert.deepEqual(asked, ["n1 from 0", "n2 from 0"]);
  await clock.advance(IDLE_TIMEOUT_MS);
  assert.equal(await got, 300);
  assert.deepEqual(asked, ["n1 from 0", "n2 from 0", "n3 from 100"]);
  assert.equal(clock.pending, 0);
});

test("behind firewalls, one timeout detects all unreachable nodes and the registry is tried soon", async () => {
  const clock = new ManualClock();
  const hangs: Answer = async function* (_request, signal) {
    await abortable(new Promise<never>(() => undefined), signal);
    yield* [];
  };
  const some = originOf(clock, { n1: hangs, n2: hangs, n3: hangs, n4: gives }, ["n4"]);
  const got = lengthOf(some.origin.blob(BLOB, { from: 0 }, never));
  await clock.advance(FIRST_MESSAGE_TIMEOUT_MS);
  assert.equal(await got, 300);
  assert.deepEqual(some.asked, ["n1 from 0", "n4 from 0"]);
  const none = originOf(clock, { n1: hangs, n2: hangs, n3: hangs }, []);
  const refused = assert.rejects(lengthOf(none.origin.blob(BLOB, { from: 0 }, never)), { code: "Unavailable" });
  await clock.advance(FIRST_MESSAGE_TIMEOUT_MS);
  await refused;
  assert.deepEqual(none.asked, ["n1 from 0", "nobody answers"]);
});

test("a node whose host is reachable counts as busy and gets more time", async () => {
  const clock = new ManualClock();
  const slow: Answer = async function* (request, signal) {
    await clock.sleep(5_000, signal);
    yield* gives(request, signal);
  };
  const { asked, origin } = originOf(clock, { n1: slow });
  const got = lengthOf(origin.blob(BLOB, { from: 0 }, never));
  await clock.advance(FIRST_MESSAGE_TIMEOUT_MS + 5_000);
  assert.equal(await got, 300);
  assert.deepEqual(asked, ["n1 from 0", "n1 from 0"]);
});

test("waits a limited time for a reachable node that is making no progress itself", async () => {
  const clock = new ManualClock();
  const waits: Answer = async function* (_request, signal) {
    for (;;) {
      yield BlobChunk.create();
      await clock.sleep(2_000, signal);
    }
  };
  const { asked, origin } = originOf(clock, { n1: waits, n2: gives });
  const got = lengthOf(origin.blob(BLOB, { from: 0 }, never));
  await clock.advance(STALL_MS - 1_000);
  assert.equal(asked.length, 1);
  await clock.advance(4_000);
  assert.equal(await got, 300);
});

test("retries busy nodes until the registry is the better choice", async () => {
  const clock = new ManualClock();
  let isFull = true;
  const full: Answer = async function* (request, signal) {
    if (isFull) throw new SwarmError("ResourceExhausted", "full");
    yield* gives(request, signal);
  };
  const { asked, origin } = originOf(clock, { n1: full });
  const got = lengthOf(origin.blob(BLOB, { from: 0 }, never));
  await clock.advance(1_100);
  assert.equal(asked.length, 3);
  isFull = false;
  await clock.advance(500);
  assert.equal(await got, 300);
  isFull = true;
  const refused = assert.rejects(lengthOf(origin.blob({ ...BLOB, digest: "other" }, { from: 0 }, never)), {
    code: "Unavailable",
  });
  await clock.advance(60_000);
  await refused;
});

test("does not request a blob again from a node that sent wrong bytes", async () => {
  const clock = new ManualClock();
  const wrong: Answer = async function* () {
    await Promise.resolve();
    yield data(Buffer.alloc(300));
  };
  const { asked, origin } = originOf(clock, { n1: wrong, n2: gives });
  await lengthOf(origin.blob(BLOB, { from: 0 }, never));
  await lengthOf(origin.blob(BLOB, { from: 0 }, never));
  assert.deepEqual(asked, ["n1 from 0", "n2 from 0"]);
  const manifests = originOf(clock, {
    n1: wrong,
    n2: async function* () {
      await Promise.resolve();
      yield { data: IMAGE.manifest, mediaType: "m" };
    },
  });
  const { bytes } = await manifests.origin.manifest(IMAGE.digest, never);
  assert.equal(digestOf(bytes), IMAGE.digest);
});

test("a grant is renewed periodically, and outlives the leader by a minute", async () => {
  const clock = new ManualClock();
  let answer: boolean | SwarmError = true;
  let asked = 0;
  const ask = (): Promise<boolean> => {
    asked += 1;
    return typeof answer === "boolean" ? Promise.resolve(answer) : Promise.reject(answer);
  };
  const rights = new ReadAuthorizer({ authorize: ask, clock });
  const check = (): Promise<void> => rights.check("n1", IMAGE.digest, never);
  await check();
  await check();
  assert.equal(asked, 1);
  answer = new SwarmError("Unavailable", "no leader");
  await clock.advance(FRESH_MS);
  await check();
  assert.equal(asked, 2);
  await clock.advance(STALE_MS);
  await assert.rejects(check(), { message: "no leader" });
  answer = false;
  await assert.rejects(check(), { code: "PermissionDenied" });
});

function as(nodeId: string, signal: AbortSignal = never): CallContext {
  return { caller: { kind: "node", role: "worker", clusterId: "c1", addr: "10.0.0.9:5000", nodeId }, signal };
}

interface ServerFixture {
  readonly clock: ManualClock;
  readonly server: BlobServer;
  readonly shelf: MemoryContent;
  fetch: object | undefined;
  refusal: SwarmError | undefined;
}

function serverOf(held?: ContentSource): ServerFixture {
  const clock = new ManualClock();
  const shelf = new MemoryContent();
  const state: { fetch: object | undefined; refusal: SwarmError | undefined } = { fetch: {}, refusal: undefined };
  const check = (): Promise<void> => (state.refusal === undefined ? Promise.resolve() : Promise.reject(state.refusal));
  const server = new BlobServer({ held: held ?? shelf, rights: { check }, fetchOf: () => state.fetch, clock });
  return Object.assign(state, { clock, server, shelf });
}

test("waits for a pending blob with keepalives, and no longer than its fetch lasts", async () => {
  const state = serverOf();
  const { clock, server, shelf } = state;
  const request = { image: IMAGE.digest, digest: BLOB.digest, offset: 100 };
  let signs = 0;
  let length = 0;
  const reading = (async () => {
    for await (const { data: piece } of server.handlers.read(request, as("n2"))) {
      if (piece.length === 0) signs += 1;
      length += piece.length;
    }
  })();
  await clock.advance(5_000);
  assert.equal(signs, 3, "one at once, one every two seconds");
  shelf.put(IMAGE.digest, IMAGE.manifest);
  shelf.put(BLOB.digest, LAYER_BYTES);
  await clock.advance(200);
  await reading;
  assert.equal(length, 200);
  const failing = assert.rejects(lengthOf(pieces(server, { ...request, digest: digestOf(Buffer.from("?")) })), {
    code: "NotFound",
  });
  await clock.advance(1_000);
  // The next fetch of the same image is a different one, and may be directed to the node that is waiting here.
  state.fetch = {};
  await clock.advance(200);
  await failing;
});

async function* pieces(server: BlobServer, request: ReadBlobRequest): AsyncGenerator<Uint8Array> {
  for await (const { data: piece } of server.handlers.read(request, as("n2"))) yield piece;
}

test("an expired grant aborts transfers in progress", async () => {
  const slow: ContentSource = {
    manifest: (digest) =>
      digest === IMAGE.digest
        ? Promise.resolve({ mediaType: "m", bytes: IMAGE.manifest })
        : Promise.reject(new SwarmError("NotFound", "no")),
    blob: async function* () {
      for (;;) {
        await Promise.resolve();
        yield Buffer.alloc(10);
      }
    },
  };
  const state = serverOf(slow);
  let got = 0;
  const reading = async (): Promise<void> => {
    for await (const piece of pieces(state.server, { image: IMAGE.digest, digest: BLOB.digest, offset: 0 })) {
      got += piece.length;
      if (got > 50) state.refusal = new SwarmError("PermissionDenied", "the task is gone");
    }
  };
  await assert.rejects(reading(), { message: "the task is gone" });
  assert.equal(got, 60);
});

test("a node takes no place until the leader has allowed its read, and its checks are limited", async () => {
  const over = new AbortController();
  const check = (nodeId: string): Promise<void> =>
    nodeId === "member" ? Promise.resolve() : abortable(new Promise<never>(() => undefined), over.signal);
  const held = new MemoryContent();
  held.put(IMAGE.digest, IMAGE.manifest);
  const server = new BlobServer({ held, rights: { check }, fetchOf: () => undefined, clock: new ManualClock() });
  const read = (nodeId: string): Promise<BlobChunk[]> =>
    Array.fromAsync(server.handlers.read({ image: IMAGE.digest, digest: IMAGE.digest, offset: 0 }, as(nodeId)));
  const removed = Array.from({ length: NODES_MAX * 16 }, (_, at) => read(`removed${at % NODES_MAX}`));
  const ended = Promise.allSettled(removed);
  await settled();
  await assert.rejects(read("removed0"), { code: "ResourceExhausted" });
  assert.equal((await read("member")).at(-1)?.data.length, IMAGE.manifest.length);
  over.abort(new SwarmError("PermissionDenied", "removed"));
  await ended;
});

test("a node serves a few peers at a time, and rejects the next immediately", async () => {
  const { clock, server } = serverOf();
  const over = new AbortController();
  const request = { image: IMAGE.digest, digest: BLOB.digest, offset: 0 };
  const readers = Promise.allSettled(
    Array.from({ length: NODES_MAX }, async (_, at) => {
      for await (const chunk of server.handlers.read(request, as(`n${at}`, over.signal)))
        assert.equal(chunk.data.length, 0);
    }),
  );
  await settled();
  const late = server.handlers.read(request, as("late"))[Symbol.asyncIterator]();
  await assert.rejects(late.next(), { code: "ResourceExhausted" });
  over.abort(new SwarmError("Cancelled", "gone"));
  await clock.advance(200);
  await readers;
  assert.equal((await server.handlers.read(request, as("late"))[Symbol.asyncIterator]().next()).done, false);
});

test("reports all local images to a leader first, then changes, including the end of a fetch", async () => {
  const clock = new ManualClock();
  const here = [IMAGE.digest];
  const told: TellImagesRequest[] = [];
  const over = new AbortController();
  const news = new TrackerClient({ images: () => here, clock, logger: silentLogger });
  news.gate = { port: 7_946, problem: "" };
  let failure: SwarmError | undefined;
  const client = {
    tell: (request: Partial<TellImagesRequest>) => {
      if (failure !== undefined) return Promise.reject(failure);
      told.push({ ...TellImagesRequest.create(), ...request });
      return Promise.resolve({});
    },
    find: () => Promise.resolve({ sources: [source("n2")], unavailable: "" }),
    findTag: () => Promise.resolve({ found: [] }),
    needed: () => Promise.resolve({ needs: [] }),
    mayRead: () => Promise.resolve({ allowed: true }),
  };
  await assert.rejects(news.find("sha256:1", [], never), { code: "Unavailable" });
  const running = news.run(client, over.signal).catch(() => undefined);
  await settled();
  const blank = TellImagesRequest.create({ port: 7_946 });
  assert.deepEqual(told.splice(0), [{ ...blank, complete: true, has: here.slice() }]);
  const end = news.begin("sha256:1");
  await news.find("sha256:1", [], never);
  await settled();
  end();
  here.push("sha256:2");
  news.changed();
  await settled();
  assert.deepEqual(told.splice(0), [
    { ...blank, fetching: ["sha256:1"] },
    { ...blank, has: ["sha256:2"], gone: ["sha256:1"] },
  ]);
  failure = new SwarmError("Unavailable", "busy");
  here.pop();
  news.changed();
  await settled();
  failure = undefined;
  await clock.advance(5_000);
  assert.deepEqual(told.splice(0), [{ ...blank, complete: true, has: here.slice() }]);
  over.abort(new Error("the session is over"));
  await running;
});

test("a call that finds no leader fails with the code for which a task retries its pull", async () => {
  const clock = new ManualClock();
  const tracker = new TrackerClient({ images: () => [], clock, logger: silentLogger });
  const call = tracker.callLeader(() => assert.fail(), new AbortController().signal);
  const failed = assert.rejects(call, { code: "Unavailable", message: /cannot reach the cluster's leader/ });
  for (let second = 0; second < 40; second++) await clock.advance(1_000);
  await failed;
});
