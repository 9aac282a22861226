// Tests the RPC layer over a real unix socket: values, errors, streams with backpressure, cancellation and access.

import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { SwarmError, isSwarmError } from "../../../../proto/base/errors.ts";
import { silentLogger } from "../../../../proto/base/log.ts";
import {
  AssignmentsMessage,
  DispatcherService,
  HeartbeatResponse,
  SessionMessage,
  UpdateTaskStatusResponse,
} from "../../../../proto/gen/dispatcher.ts";
import type { StreamFrame } from "../../../../proto/gen/streams.ts";
import { BlobsService } from "../../../../proto/gen/blobs.ts";
import { BULK_BLOBS } from "../../../../proto/rpc/bulk-blobs.ts";
import { createClient } from "../../../../proto/rpc/client.ts";
import { unixChannel } from "../../../../proto/rpc/channel.ts";
import type { Client, Handlers } from "../../../../proto/rpc/methods.ts";
import { describeConnectionError } from "../../../../proto/rpc/connection-error.ts";
import { RpcServer, localCaller } from "../../../../proto/rpc/server.ts";

type DispatcherHandlers = Handlers<typeof DispatcherService>;

const everyone = ["local"] as const;
const access = {
  session: everyone,
  heartbeat: everyone,
  updateTaskStatus: ["worker"] as const,
  assignments: everyone,
  stream: everyone,
  taskFiles: everyone,
  reportVolumes: everyone,
  reportHostPaths: everyone,
  neededVolumes: everyone,
  reportVolumeJobs: everyone,
  reportTrash: everyone,
  armVolumeLease: everyone,
  disarmVolumeLease: everyone,
  reportHost: everyone,
  leave: everyone,
};

async function withServer(
  overrides: Partial<DispatcherHandlers>,
  body: (client: Client<typeof DispatcherService>) => Promise<void>,
): Promise<void> {
  const dir = await mkdtemp(join(tmpdir(), "tsswarm-rpc-"));
  const server = new RpcServer({ logger: silentLogger, callerOf: localCaller });
  const handlers: DispatcherHandlers = {
    session: async function* () {
      yield await Promise.resolve(SessionMessage.create());
    },
    heartbeat: () => Promise.resolve(HeartbeatResponse.create({ periodMs: 5 })),
    updateTaskStatus: () => Promise.resolve(UpdateTaskStatusResponse.create()),
    assignments: async function* () {
      yield await Promise.resolve(AssignmentsMessage.create());
    },
    stream: async function* (requests) {
      for await (const frame of requests) yield frame;
    },
    taskFiles: async function* () {},
    reportVolumes: () => Promise.resolve({ stored: true }),
    reportVolumeJobs: () => Promise.resolve({}),
    reportTrash: () => Promise.resolve({ stored: true }),
    armVolumeLease: () => Promise.resolve({}),
    disarmVolumeLease: () => Promise.resolve({}),
    reportHost: () => Promise.resolve({}),
    reportHostPaths: () => Promise.resolve({ paths: [] }),
    neededVolumes: () => Promise.resolve({ names: [] }),
    leave: () => Promise.resolve({ warnings: [] }),
    ...overrides,
  };
  server.add(DispatcherService, handlers, access);
  const path = join(dir, "s");
  await server.listenUnix(path);
  const channel = unixChannel(path);
  try {
    await body(createClient(DispatcherService, channel));
  } finally {
    channel.close();
    await server.close(200);
    await rm(dir, { recursive: true });
  }
}

const { signal } = new AbortController();

function frame(text: string): StreamFrame {
  return { frame: { $case: "stdin", value: new TextEncoder().encode(text) } };
}

test("a unary call returns its response", async () => {
  await withServer({}, async (client) => {
    assert.equal((await client.heartbeat({ sessionId: "s" }, { signal })).periodMs, 5);
  });
});

test("an error keeps its code and message over the wire", async () => {
  const heartbeat = (): Promise<never> => Promise.reject(new SwarmError("OutOfSequence", "update out of sequence"));
  await withServer({ heartbeat }, async (client) => {
    await assert.rejects(client.heartbeat({ sessionId: "s" }, { signal }), {
      code: "OutOfSequence",
      message: "update out of sequence",
    });
  });
});

test("an error in the middle of a stream arrives after the messages before it", async () => {
  const assignments: DispatcherHandlers["assignments"] = async function* () {
    yield await Promise.resolve(AssignmentsMessage.create({ resultsIn: "1" }));
    throw new SwarmError("NotFound", "node n1 was removed");
  };
  await withServer({ assignments }, async (client) => {
    const seen: string[] = [];
    const reading = (async () => {
      for await (const message of client.assignments({ sessionId: "s" }, { signal })) seen.push(message.resultsIn);
    })();
    await assert.rejects(reading, { code: "NotFound", message: "node n1 was removed" });
    assert.deepEqual(seen, ["1"]);
  });
});

test("rejects a caller that is not in the access table before the handler runs", async () => {
  await withServer({}, async (client) => {
    await assert.rejects(client.updateTaskStatus({ sessionId: "s", updates: [] }, { signal }), {
      code: "PermissionDenied",
      message: "this socket may not call /tsswarm.v1.Dispatcher/UpdateTaskStatus",
    });
  });
});

test("frames go both ways and the end of input ends the stream", async () => {
  await withServer({}, async (client) => {
    const input = async function* (): AsyncGenerator<StreamFrame> {
      for (let index = 0; index < 100; index++) yield await Promise.resolve(frame(String(index)));
    };
    const seen: string[] = [];
    for await (const answer of client.stream(input(), { signal })) {
      assert.equal(answer.frame?.$case, "stdin");
      seen.push(new TextDecoder().decode(answer.frame.value));
    }
    assert.equal(seen.length, 100);
    assert.equal(seen[99], "99");
  });
});

test("an error that directly follows a response arrives, while the handler is waiting for a request", async () => {
  const stream: DispatcherHandlers["stream"] = async function* (requests) {
    void Array.fromAsync(requests).catch(() => undefined);
    yield await Promise.resolve(frame("accepted"));
    throw new SwarmError("FailedPrecondition", "it is in use");
  };
  await withServer({ stream }, async (client) => {
    const open = new ReadableStream<StreamFrame>({ start: (controller) => controller.enqueue(frame("open")) });
    await assert.rejects(Array.fromAsync(client.stream(open, { signal: AbortSignal.timeout(10_000) })), /it is in use/);
  });
});

// With windows larger than the socket's buffers, two Node peers can each stop reading while they wait to write.
test("streams that are full in both directions finish, with tiny frames and large ones", async () => {
  await withServer({}, async (client) => {
    const echo = async (sizeBytes: number): Promise<number> => {
      const frames = Array.from({ length: 60 }, () => frame("x".repeat(sizeBytes)));
      const answers = client.stream(ReadableStream.from(frames), { signal: AbortSignal.timeout(60_000) });
      return (await Array.fromAsync(answers, () => 0)).length;
    };
    const sizes = Array.from({ length: 60 }, (_, index) => (index % 10 === 0 ? 65_536 : 1));
    assert.deepEqual(new Set(await Promise.all(sizes.map(echo))), new Set([60]));
  });
});

test("a producer runs only as far ahead as the transport buffers", async () => {
  let produced = 0;
  const payload = new Uint8Array(60_000);
  const stream: DispatcherHandlers["stream"] = async function* (_requests, context) {
    while (!context.signal.aborted && produced < 10_000) {
      produced += 1;
      yield await Promise.resolve({ frame: { $case: "stdout", value: payload } });
    }
  };
  await withServer({ stream }, async (client) => {
    const none = async function* (): AsyncGenerator<StreamFrame> {
      yield await Promise.resolve(frame("open"));
    };
    let read = 0;
    for await (const _ of client.stream(none(), { signal })) {
      read += 1;
      await new Promise((resolve) => setImmediate(resolve));
      if (read === 20) break;
    }
    assert.ok(produced < 1_000, `produced ${produced} messages for a reader of 20`);
  });
});

test("a stream that is never read makes no call and raises no error", async () => {
  await withServer({ session: () => assert.fail("nobody asked") }, (client) => {
    client.session({ description: undefined, sessionId: "" }, { signal });
    return Promise.resolve();
  });
});

test("aborting a stream notifies the server", async () => {
  let told: () => void = () => undefined;
  const aborted = new Promise<void>((resolve) => (told = resolve));
  const session: DispatcherHandlers["session"] = async function* (_request, context) {
    yield SessionMessage.create({ sessionId: "s1" });
    await new Promise<void>((resolve) => context.signal.addEventListener("abort", () => resolve()));
    told();
  };
  await withServer({ session }, async (client) => {
    const controller = new AbortController();
    const reading = (async () => {
      const request = { description: undefined, sessionId: "" };
      for await (const message of client.session(request, { signal: controller.signal })) {
        assert.equal(message.sessionId, "s1");
        controller.abort();
      }
    })();
    await assert.rejects(reading, { code: "Cancelled" });
    await aborted;
  });
});

for (const what of ["gives its upload up", "cannot read what it uploads"]) {
  test(`the upload of a caller that ${what} is not treated as complete`, async () => {
    const arrived = Promise.withResolvers<undefined>();
    const outcome = Promise.withResolvers<{ readonly error: unknown; readonly aborted: boolean }>();
    const stream: DispatcherHandlers["stream"] = async function* (requests, context) {
      try {
        for await (const each of requests) {
          yield each;
          arrived.resolve(undefined);
        }
        outcome.resolve({ error: "the upload is whole", aborted: context.signal.aborted });
      } catch (error) {
        outcome.resolve({ error, aborted: context.signal.aborted });
      }
    };
    await withServer({ stream }, async (client) => {
      const giveUp = new AbortController();
      const input = async function* (): AsyncGenerator<StreamFrame> {
        yield frame("a part");
        await arrived.promise;
        if (what === "cannot read what it uploads") throw new SwarmError("NotFound", "the file is gone");
        giveUp.abort();
        await new Promise<never>(() => undefined);
      };
      const drained = (async () => {
        for await (const answer of client.stream(input(), { signal: giveUp.signal })) assert.ok(answer);
      })();
      await assert.rejects(drained, SwarmError);
      const { aborted, error } = await outcome.promise;
      assert.ok(isSwarmError(error, "Cancelled"), String(error));
      assert.equal(aborted, true);
    });
  });
}

test("an empty upload is complete", async () => {
  const nothing = async function* (): AsyncGenerator<StreamFrame> {};
  await withServer({}, async (client) => {
    let answers = 0;
    for await (const _ of client.stream(nothing(), { signal })) answers += 1;
    assert.equal(answers, 0);
  });
});

test("the error for a missing socket names it", async () => {
  const channel = unixChannel("/nonexistent/tsswarmd.sock");
  const client = createClient(DispatcherService, channel);
  await assert.rejects(client.heartbeat({ sessionId: "s" }, { signal }), (error: SwarmError) => {
    assert.equal(error.code, "Unavailable");
    assert.match(error.message, /^Cannot connect to the tsswarm daemon at unix:\/\/\/nonexistent\/tsswarmd.sock/);
    return true;
  });
  channel.close();
});

test("explains connection failures in plain language", () => {
  const wrapped = (text: string): string =>
    describeConnectionError(`No connection established. Last error: Error: connect ${text}. Resolution note: `);
  assert.equal(wrapped("ECONNREFUSED 10.0.0.1:2377"), "connection refused");
  assert.equal(wrapped("EHOSTUNREACH 10.0.0.1:2377"), "no route to host");
  assert.equal(wrapped("EACCES /run/x.sock"), "connect EACCES /run/x.sock");
  assert.equal(
    describeConnectionError("Deadline exceeded after 5.003s,waiting for name resolution"),
    "name resolution failed",
  );
  assert.equal(describeConnectionError("Name resolution failed for target dns:x"), "name resolution failed");
  assert.equal(
    describeConnectionError("Deadline exceeded after 2.001s,remote_addr=10.0.0.1:2377"),
    "waited for 2.001 s",
  );
  assert.equal(describeConnectionError("the manager is stopping"), "the manager is stopping");
});

test("hand-encoded image chunks decode like those of the generated code", () => {
  for (const length of [0, 1, 127, 128, 16_383, 16_384, 1_048_576])
    for (const mediaType of ["", "a manifest"]) {
      const chunk = { data: Buffer.alloc(length, "x"), mediaType };
      assert.deepEqual(BULK_BLOBS.read.responseSerialize(chunk), BlobsService.read.responseSerialize(chunk));
    }
});
