// Runs the same calls with and without grpc-js, which must behave alike.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer as createHttp2Server } from "node:http2";
import { type Server, type Socket, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { promisify } from "node:util";
import { aborted } from "../../../../proto/base/abort.ts";
import { SwarmError } from "../../../../proto/base/errors.ts";
import { silentLogger } from "../../../../proto/base/log.ts";
import { because } from "../../../../proto/base/reason.ts";
import { framed } from "../../../../proto/buildkit/messages.ts";
import { unixChannel } from "../../../../proto/rpc/channel.ts";
import { createClient } from "../../../../proto/rpc/client.ts";
import { SocketChannel } from "../../../../proto/rpc/http2/socket-channel.ts";
import { MESSAGE_BYTES_MAX } from "../../../../proto/rpc/limits.ts";
import type { Client, Handlers } from "../../../../proto/rpc/methods.ts";
import { RpcServer, localCaller, sameAccess } from "../../../../proto/rpc/server.ts";

const encode = (text: string): Buffer => Buffer.from(text);
const decode = (bytes: Buffer): string => bytes.toString();
const TEXT = {
  requestSerialize: encode,
  requestDeserialize: decode,
  responseSerialize: encode,
  responseDeserialize: decode,
};
const SERVED = {
  unary: { ...TEXT, path: "/test/Unary", requestStream: false, responseStream: false },
  stream: { ...TEXT, path: "/test/Stream", requestStream: false, responseStream: true },
  exchange: { ...TEXT, path: "/test/Exchange", requestStream: true, responseStream: true },
} as const;
const SERVICE = { ...SERVED, unknown: { ...SERVED.unary, path: "/test/Unknown" } };
const ECHO: Handlers<typeof SERVED> = {
  unary: (request) => Promise.resolve(request),
  stream: (request) => ReadableStream.from([request]),
  exchange: (requests) => requests,
};
const PRINTABLE = String.fromCharCode(...Array.from({ length: 95 }, (_, index) => 32 + index));
const { signal } = new AbortController();

/** A client, and the socket on which a test starts a server for it. */
class Fixture {
  readonly path: string;
  readonly client: Client<typeof SERVICE>;
  readonly sockets: Socket[] = [];
  readonly close: () => void;
  readonly #t: TestContext;

  constructor(t: TestContext, transport: string) {
    const dir = mkdtempSync(join(tmpdir(), "http2-"));
    this.#t = t;
    this.path = join(dir, "s");
    const channel = transport === "node:http2" ? new SocketChannel(this.path) : unixChannel(this.path);
    this.client = channel instanceof SocketChannel ? channel.client(SERVICE) : createClient(SERVICE, channel);
    this.close = () => channel.close();
    t.after(() => {
      channel.close();
      for (const socket of this.sockets) socket.destroy();
      rmSync(dir, { recursive: true });
    });
  }

  async listen(server: Server): Promise<void> {
    this.#t.after(() => server.close());
    server.on("connection", (socket) => this.sockets.push(socket.on("error", () => undefined)));
    await once(server.listen(this.path), "listening");
  }

  /** Like a released daemon, it does not notice a client that closes its socket without a GOAWAY. */
  async serve(handlers: Partial<typeof ECHO> = {}): Promise<RpcServer> {
    const server = new RpcServer({ logger: silentLogger, callerOf: localCaller });
    server.add(SERVED, { ...ECHO, ...handlers }, sameAccess(SERVED, ["local"]));
    await this.listen(createServer({ allowHalfOpen: true }, (socket) => void server.serveConnection(socket)));
    return server;
  }
}

function onBoth(name: string, body: (fixture: Fixture) => Promise<void>): void {
  for (const transport of ["node:http2", "grpc-js"])
    test(`${transport}: ${name}`, { timeout: 60_000 }, (t) => body(new Fixture(t, transport)));
}

/** A stream that sends one message and then waits to be aborted. */
function waiting(): { readonly stream: (typeof ECHO)["stream"]; readonly ended: Promise<void> } {
  const { promise: ended, resolve } = Promise.withResolvers<undefined>();
  const stream: (typeof ECHO)["stream"] = async function* (_request, context) {
    yield "first";
    await aborted(context.signal);
    resolve(undefined);
    context.signal.throwIfAborted();
  };
  return { stream, ended };
}

onBoth("messages of every size up to the limit arrive", async (f) => {
  await f.serve({ stream: (size) => ReadableStream.from(["", "x".repeat(Number(size)), "end"]) });
  for (const size of [1, 16_379, 65_535, 4_000_000]) {
    const lengths = await Array.fromAsync(f.client.stream(String(size), { signal }), ({ length }) => length);
    assert.deepEqual(lengths, [0, size, 3]);
  }
  for (const size of [1, 16_379, 16_380, 4_000_000])
    assert.equal((await f.client.unary("x".repeat(size), { signal })).length, size);
  await assert.rejects(f.client.unary("x".repeat(MESSAGE_BYTES_MAX + 1), { signal }), { code: "ResourceExhausted" });
  assert.deepEqual(await Array.fromAsync(f.client.exchange(ReadableStream.from(["a", "b"]), { signal })), ["a", "b"]);
});

onBoth("a response over the limit is rejected", async (f) => {
  await f.listen(
    createHttp2Server((_request, response) => response.write(framed(Buffer.alloc(MESSAGE_BYTES_MAX + 1)))),
  );
  const message = "Received message larger than max (4194305 vs 4194304)";
  await assert.rejects(f.client.unary("go", { signal }), { code: "ResourceExhausted", message });
});

onBoth("errors keep their code, message and reason, and follow the responses before them", async (f) => {
  const reason = because("exec-failed", { errno: `${PRINTABLE}€` });
  await f.serve({
    unary: (message) => Promise.reject(new SwarmError("NotLeader", message, { reason })),
    async *stream(message) {
      yield await Promise.resolve("first");
      throw new SwarmError("NotFound", message, { reason });
    },
  });
  // The last one needs a CONTINUATION frame.
  for (const message of ["no", PRINTABLE, "€".repeat(4_096)]) {
    await assert.rejects(f.client.unary(message, { signal }), { code: "NotLeader", message, reason });
    const seen: string[] = [];
    const reading = Array.fromAsync(f.client.stream(message, { signal }), (each) => seen.push(each));
    await assert.rejects(reading, { code: "NotFound", message, reason });
    assert.deepEqual(seen, ["first"]);
  }
  await assert.rejects(f.client.unknown("go", { signal }), { reason: because("unimplemented") });
  await assert.rejects(f.client.unary(1 as never, { signal }), { code: "Internal", message: /serialization failure/ });
});

onBoth("the server learns the user's name", async (f) => {
  await f.serve({ unary: (_request, { caller }) => Promise.resolve(JSON.stringify(caller)) });
  for (const user of ["ann (as root)", "€".repeat(32), "€".repeat(64)])
    assert.deepEqual(JSON.parse(await f.client.unary("go", { signal, user })), { kind: "local", user });
});

onBoth("a call to a silent server ends at its deadline", async (f) => {
  await f.listen(createServer());
  const message = /^the tsswarm daemon at unix:.* did not answer in time: waited for [\d.]+ s$/;
  await assert.rejects(f.client.unary("go", { signal, timeoutMs: 50 }), { code: "DeadlineExceeded", message });
});

onBoth("aborting cancels the call in the server", async (f) => {
  const { stream, ended } = waiting();
  await f.serve({ stream });
  const controller = new AbortController();
  const options = { signal: controller.signal };
  await assert.rejects(
    Array.fromAsync(f.client.stream("go", options), () => controller.abort()),
    { code: "Cancelled" },
  );
  await ended;
  await assert.rejects(f.client.unary("go", options), { code: "Cancelled" });
});

onBoth("a reader that pauses holds the producer back, and one that leaves stops it", async (f) => {
  let produced = 0;
  const stopped = Promise.withResolvers<undefined>();
  await f.serve({
    async *stream(_request, context) {
      context.signal.addEventListener("abort", () => stopped.resolve(undefined));
      while (++produced < 1_000) yield await Promise.resolve("x".repeat(60_000));
    },
  });
  const responses = f.client.stream("go", { signal })[Symbol.asyncIterator]();
  await responses.next();
  for (let turn = 0; turn < 1_000; turn++) await new Promise(setImmediate);
  assert.ok(produced < 100, `produced ${produced} messages`);
  await responses.return?.();
  await stopped.promise;
});

onBoth("a stopping server ends a stream with its own error", async (f) => {
  const server = await f.serve({ stream: waiting().stream });
  const reading = Array.fromAsync(f.client.stream("go", { signal }), () => void server.close(0));
  await assert.rejects(reading, { code: "Unavailable", message: "the daemon is stopping" });
});

const UNREACHABLE = { code: "Unavailable", message: /^Cannot connect to the tsswarm daemon at unix:/ };

onBoth("a dropped connection is not the end of a stream", async (f) => {
  await f.serve({ stream: waiting().stream });
  await assert.rejects(
    Array.fromAsync(f.client.stream("go", { signal }), () => f.sockets[0]?.destroy()),
    UNREACHABLE,
  );
});

onBoth("a missing socket is reported", (f) => assert.rejects(f.client.unary("go", { signal }), UNREACHABLE));

onBoth("a socket with another protocol is reported", async (f) => {
  await f.listen(createServer((socket) => socket.end("HTTP/1.1 400 Bad Request\r\n\r\n")));
  await assert.rejects(f.client.unary("go", { signal }), UNREACHABLE);
});

test("calls share one connection, and closing leaves none in the server", { timeout: 60_000 }, async (t) => {
  const f = new Fixture(t, "node:http2");
  await f.serve({ stream: waiting().stream });
  for (let count = 0; count < 64; count++) await f.client.unary("go", { signal });
  for (const waitsForResponse of [false, true]) {
    const controller = new AbortController();
    const reading = Array.fromAsync(f.client.stream("go", { signal: controller.signal }), () => controller.abort());
    if (!waitsForResponse) controller.abort();
    await assert.rejects(reading, { code: "Cancelled" });
  }
  f.close();
  assert.equal(f.sockets.length, 1);
  for (const socket of f.sockets) if (!socket.closed) await new Promise((resolve) => socket.once("close", resolve));
});

test("a call in progress continues after closing, and a later one is rejected", { timeout: 60_000 }, async (t) => {
  const f = new Fixture(t, "node:http2");
  await f.serve();
  const response = f.client.unary("go", { signal });
  f.close();
  assert.equal(await response, "go");
  await assert.rejects(f.client.unary("go", { signal }), { code: "Cancelled" });
});

test("the call after a failed or dropped connection opens another", { timeout: 60_000 }, async (t) => {
  const f = new Fixture(t, "node:http2");
  await assert.rejects(f.client.unary("go", { signal }), { ...UNREACHABLE, message: /ENOENT/ });
  await f.serve({ stream: waiting().stream });
  await assert.rejects(
    Array.fromAsync(f.client.stream("go", { signal }), () => f.sockets[0]?.destroy()),
    UNREACHABLE,
  );
  assert.equal(await f.client.unary("go", { signal }), "go");
});

test("a script that does not close its channel waits for its calls, and then exits", { timeout: 60_000 }, async (t) => {
  const f = new Fixture(t, "node:http2");
  await f.serve();
  const script = `
    import { SocketChannel } from "${import.meta.resolve("../../../../proto/rpc/http2/socket-channel.ts")}";
    const stream = { path: "/test/Stream", responseStream: true, requestSerialize: Buffer.from, responseDeserialize: String };
    const client = new SocketChannel(process.argv[1]).client({ stream });
    for (const text of ["a", "b"])
      console.log(...(await Array.fromAsync(client.stream(text, { signal: new AbortController().signal }))));`;
  const { stdout } = await promisify(execFile)(process.execPath, ["--input-type=module", "-e", script, f.path]);
  assert.equal(stdout, "a\nb\n");
});

test("a stream that is aborted between two reads does not keep the process alive", async (t) => {
  const f = new Fixture(t, "node:http2");
  await f.serve({ stream: waiting().stream });
  const script = `
    import { SocketChannel } from "${import.meta.resolve("../../../../proto/rpc/http2/socket-channel.ts")}";
    const stream = { path: "/test/Stream", responseStream: true, requestSerialize: Buffer.from, responseDeserialize: String };
    const channel = new SocketChannel(process.argv[1]);
    const watching = new AbortController();
    await channel.client({ stream }).stream("a", watching)[Symbol.asyncIterator]().next();
    watching.abort();
    channel.close();`;
  const run = promisify(execFile)(process.execPath, ["--input-type=module", "-e", script, f.path], { timeout: 15_000 });
  await assert.doesNotReject(run);
});
