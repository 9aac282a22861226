// Tests a listener's connections: all end when it closes, messages of unauthorized callers are not read, and clients
// without a certificate cannot exhaust them.

import assert from "node:assert/strict";
import { connect as connectHttp2 } from "node:http2";
import { mkdtemp, rm } from "node:fs/promises";
import { type Socket, connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { silentLogger } from "../../../../proto/base/log.ts";
import { DispatcherService } from "../../../../proto/gen/dispatcher.ts";
import { UNAUTHENTICATED_PER_SOURCE_MAX } from "../../../../proto/rpc/listener.ts";
import { createClient } from "../../../../proto/rpc/client.ts";
import { tlsChannel } from "../../../../proto/rpc/channel.ts";
import type { Handlers } from "../../../../proto/rpc/methods.ts";
import { RpcServer, localCaller } from "../../../../proto/rpc/server.ts";
import { tlsCallerOf } from "../../../../proto/rpc/tls-caller.ts";
import { clientCredentials, serverCredentials } from "../../../../proto/rpc/tls.ts";
import { makeClusterCa } from "../../../support/manager/cluster-ca.ts";
import { spinUntil } from "../../../support/time/spin-until.ts";

const HEADERS = { "content-type": "application/grpc", te: "trailers" } as const;
const worker = ["worker"] as const;
const ACCESS = {
  session: worker,
  heartbeat: worker,
  updateTaskStatus: worker,
  assignments: worker,
  stream: worker,
  taskFiles: worker,
  leave: worker,
  reportVolumes: worker,
  reportHostPaths: worker,
  neededVolumes: worker,
  reportVolumeJobs: worker,
  reportTrash: worker,
  armVolumeLease: worker,
  disarmVolumeLease: worker,
  reportHost: worker,
};

async function serving(
  body: (at: {
    readonly port: number;
    readonly server: RpcServer;
    readonly ca: Awaited<ReturnType<typeof makeClusterCa>>;
  }) => Promise<void>,
): Promise<void> {
  const ca = await makeClusterCa({ seed: 9 });
  const tls = await ca.certify({ role: "manager", nodeId: "m1" });
  const server = new RpcServer({ logger: silentLogger, callerOf: tlsCallerOf });
  const handlers = { heartbeat: () => Promise.resolve({ periodMs: 7 }) } as unknown as Handlers<DispatcherService>;
  const missing = (): never => assert.fail("nobody calls it");
  const all = Object.fromEntries(Object.keys(ACCESS).map((name) => [name, missing]));
  server.add(DispatcherService, { ...all, ...handlers }, ACCESS);
  const credentials = serverCredentials(() => tls);
  const port = await server.listenTls("127.0.0.1:0", credentials);
  try {
    await body({ port, server, ca });
  } finally {
    await server.close(0);
  }
}

test("closing ends connections that the peer keeps open", async (t) => {
  // With timers stopped, the connection cannot time out by itself.
  t.mock.timers.enable({ apis: ["setTimeout"] });
  await serving(async ({ port, server, ca }) => {
    const { caPem, certPem, keyPem } = await ca.certify({ role: "worker", nodeId: "w1" });
    const identity = { ca: caPem, cert: certPem, key: keyPem, rejectUnauthorized: false };
    const session = connectHttp2(`https://127.0.0.1:${port}`, identity);
    session.on("error", () => undefined);
    // An incomplete call, so the server waits for the rest.
    const call = session.request({ ":method": "POST", ":path": "/tsswarm.v1.Dispatcher/Heartbeat", ...HEADERS });
    call.on("error", () => undefined);
    call.write(Buffer.from([0, 0]));
    await new Promise((resolve) => session.once("remoteSettings", resolve));
    await sleep(50);
    let isClosed = false;
    void server.close(50).then(() => (isClosed = true));
    t.mock.timers.tick(50);
    await spinUntil(() => isClosed && session.destroyed);
  });
});

test("rejects an unauthorized caller at the headers, before any message", async () => {
  await serving(async ({ port }) => {
    const session = connectHttp2(`https://127.0.0.1:${port}`, { rejectUnauthorized: false });
    const call = session.request({ ":method": "POST", ":path": "/tsswarm.v1.Dispatcher/Heartbeat", ...HEADERS });
    const answer = await new Promise<Readonly<Record<string, unknown>>>((resolve) => {
      call.once("response", resolve);
    });
    assert.equal(answer["grpc-status"], "7");
    session.destroy();
  });
});

test("new connections evict those without a node's calls, and a node's connection stays", async () => {
  await serving(async ({ port, ca }) => {
    const identity = await ca.certify({ role: "worker", nodeId: "w1" });
    const channel = tlsChannel(`127.0.0.1:${port}`, clientCredentials(identity));
    const client = createClient(DispatcherService, channel);
    const beat = (): Promise<unknown> => client.heartbeat({ sessionId: "s" }, { signal: new AbortController().signal });
    await beat();
    const state = channel.client.getChannel().getConnectivityState(false);
    const sockets: Socket[] = [];
    for (let count = 0; count < UNAUTHENTICATED_PER_SOURCE_MAX + 5; count += 1) {
      const socket = connect(port, "127.0.0.1");
      socket.on("error", () => undefined).resume();
      await new Promise((resolve) => socket.once("connect", resolve));
      sockets.push(socket);
    }
    await spinUntil(() => sockets.filter((socket) => socket.closed).length === 5);
    assert.ok(
      sockets.slice(0, 5).every((socket) => socket.closed),
      "the oldest ones",
    );
    await sleep(20);
    assert.equal(channel.client.getChannel().getConnectivityState(false), state);
    await beat();
    for (const socket of sockets) socket.destroy();
    channel.close();
  });
});

test("a suspended CLI, as behind a stopped terminal, keeps its connection", async (context) => {
  const dir = await mkdtemp(join(tmpdir(), "tsswarm-still-"));
  const path = join(dir, "s");
  context.mock.timers.enable({ apis: ["setTimeout"] });
  const server = new RpcServer({ logger: silentLogger, callerOf: localCaller });
  await server.listenUnix(path);
  const socket = connect(path);
  try {
    const settings = new Promise((resolve) => socket.once("data", resolve));
    const emptySettings = Buffer.from([0, 0, 0, 4, 0, 0, 0, 0, 0]);
    socket.write(Buffer.concat([Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"), emptySettings]));
    await settings;
    for (let second = 0; second < 60; second += 1) {
      context.mock.timers.tick(1_000);
      await new Promise((resolve) => setImmediate(resolve));
    }
    assert.equal(socket.closed || socket.readableEnded, false);
  } finally {
    socket.destroy();
    context.mock.timers.reset();
    await server.close(0);
    await rm(dir, { recursive: true });
  }
});

test("when many sources fill the listener, the busiest loses a connection, not the oldest", async () => {
  await serving(async ({ port }) => {
    const open = async (source: number): Promise<Socket> => {
      const socket = connect({ port, host: "127.0.0.1", localAddress: `127.0.0.${source}` });
      await new Promise((resolve) => socket.once("connect", resolve).on("error", resolve).resume());
      return socket;
    };
    const first = await open(1);
    const others: Socket[] = [];
    for (let count = 0; count < 1_030; count++) others.push(await open(2 + (count % 10)));
    await spinUntil(() => others.filter((socket) => socket.destroyed).length === 7);
    assert.equal(first.destroyed, false);
  });
});
