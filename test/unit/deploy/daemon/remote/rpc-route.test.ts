// POST /tsswarm/rpc: gRPC on a connection to the Docker API, as that connection's caller.

import assert from "node:assert/strict";
import { once } from "node:events";
import { type Settings, connect as connectHttp2 } from "node:http2";
import { type AddressInfo, type Socket, connect, createServer } from "node:net";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { EventBus } from "../../../../../agent/index.ts";
import type { Backend } from "../../../../../deploy/daemon/http/route.ts";
import type { Peer } from "../../../../../deploy/daemon/http/server/peer.ts";
import { ApiServer } from "../../../../../deploy/daemon/http/server/server.ts";
import { TUNNEL_ROUTES } from "../../../../../deploy/daemon/http/tunnels/routes.ts";
import { aborted } from "../../../../../proto/base/abort.ts";
import { systemClock as clock } from "../../../../../proto/base/clock.ts";
import { SwarmError } from "../../../../../proto/base/errors.ts";
import { silentLogger as logger } from "../../../../../proto/base/log.ts";
import { ControlService } from "../../../../../proto/gen/control.ts";
import { LocalService, VersionResponse } from "../../../../../proto/gen/local.ts";
import type { CallContext } from "../../../../../proto/rpc/caller.ts";
import { createClient } from "../../../../../proto/rpc/client.ts";
import { folderOf } from "../http/served.ts";
import { handlersOf, rpcOver, send } from "./tunnel.ts";

const signal = new AbortController().signal;
const CI = { kind: "user", name: "ci", keyHash: "ab", addr: "192.0.2.1:5" } as const;

async function serve(t: TestContext, how: "unix" | "tcp" | Peer) {
  const events = new EventBus(clock);
  const authors: unknown[] = [];
  events.copyTo(({ attributes }) => authors.push(attributes["by"]));
  const ended = Promise.withResolvers<unknown>();
  const local = handlersOf(LocalService, {
    version: (_: unknown, { caller }: CallContext) => {
      events.publish({ type: "volume", action: "create", id: "v", attributes: {} });
      return VersionResponse.create({ version: JSON.stringify(caller) });
    },
    async *backup(_: unknown, context: CallContext) {
      events.publish({ type: "volume", action: "create", id: "v", attributes: {} });
      void aborted(context.signal).then(ended.resolve);
      yield { chunk: Buffer.from("x") };
      await ended.promise;
    },
  });
  const backend = { clock, logger, local, control: handlersOf(ControlService, {}) } as unknown as Backend;
  const api = new ApiServer({ routes: TUNNEL_ROUTES, backend: Promise.resolve(backend), clock, logger });
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    t.after(() => socket.destroy());
    if (typeof how === "string") api.accept(socket);
    else api.acceptAs(socket, how);
  });
  const path = join(folderOf(t), "s");
  await once(server.listen(how === "unix" ? { path } : { host: "127.0.0.1", port: 0 }), "listening");
  t.after(() => server.close());
  const socket: Socket = how === "unix" ? connect(path) : connect((server.address() as AddressInfo).port, "127.0.0.1");
  const open = async () => createClient(LocalService, await rpcOver(t, socket));
  return { socket, open, authors, ended: ended.promise };
}

for (const [name, how, caller, author] of [
  ["a Unix socket", "unix", { kind: "local", user: "alice" }, "alice"],
  ["a port", "tcp", { kind: "local", user: "somebody at 127.0.0.1" }, "somebody at 127.0.0.1"],
  ["a user's connection", { caller: CI, isOnUnixSocket: false }, CI, "ci (user)"],
] as const) {
  test(`on ${name}, calls and their events are by ${author}, and cannot be forwarded`, async (t) => {
    const { open, authors } = await serve(t, how);
    const local = await open();
    assert.deepEqual(JSON.parse((await local.version({}, { signal, user: "alice" })).version), caller);
    for await (const _ of local.backup({ passphrase: "" }, { signal, user: "alice" })) break;
    assert.deepEqual(authors, [author, author]);
    await assert.rejects(local.version({}, { signal, forwardedFor: { kind: "local" } }), { code: "PermissionDenied" });
  });
}

test("a lost connection aborts its calls", async (t) => {
  const { open, socket, ended } = await serve(t, "tcp");
  await (await open()).backup({ passphrase: "" }, { signal })[Symbol.asyncIterator]().next();
  socket.resetAndDestroy();
  await ended;
});

test("each call counts against the client's limit until it ends", async (t) => {
  let active = 0;
  const admit = (until: AbortSignal): Promise<void> => {
    if (active === 2) return Promise.reject(new SwarmError("ResourceExhausted", "too many"));
    active++;
    void aborted(until).then(() => active--);
    return Promise.resolve();
  };
  const local = await (await serve(t, { caller: CI, isOnUnixSocket: false, admit })).open();
  for (let count = 0; count < 3; count++) await local.version({}, { signal });
  await local.backup({ passphrase: "" }, { signal })[Symbol.asyncIterator]().next();
  await assert.rejects(local.version({}, { signal }), { code: "ResourceExhausted", message: "too many" });
});

test("a user's connection holds no more streams than the user may have requests", async (t) => {
  const { socket } = await serve(t, { caller: CI, isOnUnixSocket: false, admit: () => Promise.resolve() });
  await send(socket, "POST /tsswarm/rpc", "h2c");
  const session = connectHttp2("http://manager", { createConnection: () => socket });
  const [settings] = (await once(session, "remoteSettings")) as [Settings];
  session.destroy();
  assert.equal(settings.maxConcurrentStreams, 128);
});

test("a request without the upgrade header gets an ordinary error", async (t) => {
  const reply = await send((await serve(t, "unix")).socket, "POST /tsswarm/rpc");
  assert.equal(reply.status, 400);
  assert.match(reply.body, /Upgrade: h2c/);
});
