// Tests what a build exchanges with its client: files, secrets, credentials, an SSH agent and outputs.

import assert from "node:assert/strict";
import { duplexPair } from "node:stream";
import { text } from "node:stream/consumers";
import type { BuildRequest } from "../../../../../agent/index.ts";
import { writeTar } from "../../../../../deploy/packaging/demo-image/tar-writer.ts";
import { tunnel } from "../../../../../deploy/daemon/http/build/session/tunnel.ts";
import { aborted } from "../../../../../proto/base/abort.ts";
import { CONTROL, SESSION } from "../../../../../proto/buildkit/methods.ts";
import { sendDirectory } from "../../../../../proto/buildkit/send-directory.ts";
import { serveGrpc, streaming, unary } from "../../../../../proto/buildkit/server.ts";
import { GrpcError, STATUS } from "../../../../../proto/buildkit/error.ts";
import { Packet, PacketType, Stat } from "../../../../../proto/gen/buildkit.ts";
import { testAsRoot } from "../../../../support/root.ts";
import { BUILT, scriptedBuilder } from "./scripted-builder.ts";

const SOON = { timeout: 60_000 };

testAsRoot("of a folder only what is asked for is sent, and a long selection arrives as it is", async (t) => {
  const selection = {
    paths: ["ä +.txt", " a, b"],
    excludes: Array.from({ length: 5_000 }, (_, at) => `some/folder/${at}`),
  };
  const wanted = Array.from({ length: 500 }, (_, at) => 2 * at);
  const sent: number[] = [];
  const { openSession, solve } = await scriptedBuilder(t, async ({ context }, signal) => {
    assert.equal(context.kind, "remote");
    await using transfer = await context.open(selection, signal);
    assert.partialDeepStrictEqual(transfer.entries[999], {
      path: "999",
      mode: 0o104755,
      mtimeNs: 1_797_566_437_084_305_201n,
    });
    const sizes = await Array.fromAsync(transfer.fetch(wanted), ({ data }) => data.length);
    assert.deepEqual(
      sizes,
      wanted.flatMap(() => [20_000, 0]),
    );
  });
  const entries = Array.from({ length: 1_000 }, (_, at) => ({
    stat: Stat.create({ path: String(at), mode: 8_389_101, mtimeNs: "1797566437084305201" }),
    read: () => [Buffer.alloc(20_000, sent.push(at))],
  }));
  await openSession(
    streaming(SESSION.readFolder, (call) => {
      assert.deepEqual({ paths: call.metadata("followpaths"), excludes: call.metadata("exclude-patterns") }, selection);
      return sendDirectory(call, entries);
    }),
  );
  await solve();
  assert.deepEqual(sent, wanted);
});

for (const way of ["its own connection", "a call"])
  testAsRoot(
    `requests and files that fill the socket both ways do not deadlock a session on ${way}`,
    async (t) => {
      const entry = { stat: Stat.create({ path: "file", mode: 0o644 }), read: () => [Buffer.alloc(1_000)] };
      const entries = Array.from({ length: 30_000 }, () => entry);
      let receivedBytes = 0;
      const { client, openSession, solve } = await scriptedBuilder(t, async ({ context }, signal) => {
        assert.equal(context.kind, "remote");
        await using transfer = await context.open({ paths: [], excludes: [] }, signal);
        for await (const { data } of transfer.fetch([...entries.keys()])) receivedBytes += data.length;
      });
      const handler = streaming(SESSION.readFolder, (call) => sendDirectory(call, entries));
      if (way === "a call") {
        const metadata = { "x-docker-expose-session-uuid": ["s"] };
        const [near, far] = duplexPair();
        void serveGrpc(near, [handler]);
        void tunnel(far, client.open(CONTROL.session, { signal: t.signal, metadata }));
      } else await openSession(handler);
      await solve();
      assert.equal(receivedBytes, 30_000_000);
    },
    SOON,
  );

testAsRoot("an archive that is cut off with its session is not taken for whole", async (t) => {
  const { openSession, solve } = await scriptedBuilder(t, async ({ context }) => {
    assert.equal(context.kind, "tar");
    for await (const _piece of context.stream) socket.destroy();
  });
  const socket = await openSession(
    streaming(SESSION.readArchive, async (call) => {
      await call.send({ data: Buffer.alloc(512) });
      await aborted(call.signal);
    }),
  );
  await assert.rejects(solve({ options: { context: "http://buildkit-session/x" } }), /the build's connection/);
});

testAsRoot("secrets, logins and the SSH agent are the client's, by both ways to build", async (t) => {
  const { api, openSession, solve } = await scriptedBuilder(t, async ({ login, secret, ssh }, signal) => {
    assert.deepEqual([...((await secret?.("token", signal)) ?? [])], [7]);
    assert.equal(await secret?.("other", signal), undefined);
    assert.partialDeepStrictEqual(await login?.("docker.io", signal), {
      username: "me",
      password: "registry-1.docker.io",
    });
    const [inStep, atBuilder] = duplexPair();
    const agent = await ssh?.("key", signal);
    const [answer] = await Promise.all([text(inStep.end("sign")), agent?.(atBuilder, signal)]);
    assert.equal(answer, "key sign");
  });
  await openSession(
    unary(SESSION.secret, ({ name }) => {
      if (name !== "token") throw new GrpcError(STATUS.notFound, "not found");
      return { data: Buffer.of(7) };
    }),
    unary(SESSION.credentials, ({ name }) => ({ username: "me", secret: name })),
    unary(SESSION.checkAgent, () => ({})),
    streaming(SESSION.forwardAgent, async (call) => {
      await call.send({ data: Buffer.from(`${call.metadata("buildkit.ssh.id").join()} `) });
      for await (const chunk of call) await call.send(chunk);
    }),
  );
  await solve();
  assert.deepEqual(await api.ok("POST /build?version=2&session=s"), {
    id: "moby.image.id",
    aux: { ID: BUILT.imageId },
  });
});

testAsRoot("a session may travel inside a call", async (t) => {
  const { client, requests, solve } = await scriptedBuilder(t);
  using call = client.open(CONTROL.session, { signal: t.signal, metadata: { "x-docker-expose-session-uuid": ["s"] } });
  const [near, far] = duplexPair();
  void serveGrpc(near, [unary(SESSION.secret, () => ({ data: Buffer.alloc(500_000) }))]);
  const tunnelled = tunnel(far, call);
  await solve();
  assert.equal((await requests[0]?.secret?.("a", t.signal))?.length, 500_000);
  call.end();
  await tunnelled;
  await assert.rejects(async () => requests[0]?.secret?.("a", t.signal), /the build's connection/);
});

testAsRoot("POST /build gives each registry its own login, and leaves out arguments without a value", async (t) => {
  const { api, requests } = await scriptedBuilder(t);
  const logins = btoa(JSON.stringify({ "https://index.docker.io/v1/": { username: "me", password: "pw" } }));
  await api.call('POST /build?buildargs={"A":null,"a":""}', undefined, { "X-Registry-Config": logins });
  assert.deepEqual(requests[0]?.args, new Map([["a", ""]]));
  assert.equal((await requests[0].login?.("docker.io", t.signal))?.password, "pw");
  assert.equal(await requests[0].login?.("registry.example", t.signal), undefined);
});

const FILES = writeTar([
  { path: "a.txt", data: Buffer.from("one") },
  { path: "a/", type: "5" },
  { path: "a/b", data: Buffer.from("two") },
  { path: "a/a", type: "1", linkPath: "a.txt" },
]);

async function giveFiles({ output }: BuildRequest): Promise<void> {
  assert.equal(output.kind, "files");
  await output.take(ReadableStream.from([FILES]));
}

testAsRoot("files go into the client's folder in the order that it demands", async (t) => {
  const { openSession, solve } = await scriptedBuilder(t, giveFiles);
  const got: string[] = [];
  await openSession(
    streaming(SESSION.writeFolder, async (call) => {
      for await (const { stat, type, data } of call) {
        got.push(stat?.path ?? Buffer.from(data).toString());
        if (stat !== undefined || type !== PacketType.STAT) continue;
        for (const index of [2, 1]) await call.send(Packet.create({ type: PacketType.REQUEST, index }));
        await call.send(Packet.create({ type: PacketType.FINISH }));
      }
    }),
  );
  await solve({ exporter: "local" });
  assert.deepEqual(got.filter(Boolean), ["a", "a/a", "a/b", "a.txt", "two", "one"]);
});

testAsRoot("a client that cannot write the archive fails the build", async (t) => {
  const { openSession, solve } = await scriptedBuilder(t, async ({ output }) => {
    assert.equal(output.kind, "files");
    await output.take(ReadableStream.from([Buffer.alloc(8 * 2 ** 20)]));
  });
  await openSession(streaming(SESSION.writeArchive, () => Promise.reject(new Error("no space left"))));
  await assert.rejects(solve({ exporter: "tar" }), /no space left/);
});
