// Users' connections close when their access changes, and are limited in number, size, time and rate.

import assert from "node:assert/strict";
import { once } from "node:events";
import { type Socket, connect } from "node:net";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { USER_RATE } from "../../../../../deploy/daemon/remote/cluster-port.ts";
import { CONNECTIONS_PER_USER_MAX } from "../../../../../deploy/daemon/remote/user-connections.ts";
import { REQUESTS_PER_USER_MAX } from "../../../../../deploy/daemon/http/server/peer.ts";
import { UserRole } from "../../../../../proto/gen/users.ts";
import type { NormalizedUser } from "../../../../../proto/model/users/user.ts";
import { UNAUTHENTICATED_BYTES_MAX } from "../../../../../proto/rpc/listener.ts";
import { spinUntil } from "../../../../support/time/spin-until.ts";
import { openPort } from "./port.ts";
import { send } from "./tunnel.ts";

type Edit = (user: NormalizedUser) => NormalizedUser | undefined;

const withSpec =
  (spec: Partial<NormalizedUser["spec"]>): Edit =>
  (user) => ({ ...user, spec: { ...user.spec, ...spec } });

async function follow(socket: Socket, streams = 1): Promise<Socket> {
  socket.write("GET /events HTTP/1.1\r\n\r\n".repeat(streams));
  assert.match(String(await once(socket, "data")), /^HTTP\/1.1 200/);
  return socket.resume();
}

const closed = (socket: Socket): Promise<void> => spinUntil(() => socket.destroyed);

for (const [what, edit] of Object.entries<Edit>({
  removal: () => undefined,
  suspension: (user) => ({ ...user, suspended: true }),
  rotation: (user) => ({ ...user, credentials: [{ keyHash: "other", expiresAtMs: 2 ** 50 }] }),
  "a new role": withSpec({ role: UserRole.DEPLOYER }),
  "other stacks": withSpec({ stacks: ["shop"] }),
  "other grants": withSpec({ allow: ["port=80"] }),
})) {
  test(`${what} ends only that user's streams within 2 s, after time for a response`, async (t) => {
    const { addUser, change, clock, dial } = await openPort(t);
    const [ci, ann] = [await addUser("ci"), await addUser("ann")];
    const [stream, asking, other] = [await follow(await dial(ci)), await dial(ci), await dial(ann)];
    for (const socket of [asking, other]) await send(socket, "GET /info");
    await change("ci", edit);
    await change("ann", withSpec({ endpoints: ["swarm.example:2377"] }));
    await clock.advance(900);
    assert.equal((await send(asking, "GET /info")).status, 200, "this server has no gate");
    await clock.advance(600);
    await closed(stream);
    assert.equal((await send(other, "GET /info")).status, 200);
  });
}

test("expiry ends a stream", async (t) => {
  const { addUser, clock, dial } = await openPort(t);
  const stream = await follow(await dial(await addUser("ci", 20_000)));
  await clock.advance(21_500);
  await closed(stream);
});

test("connections outlast an election, but not a lost quorum or the manager", async (t) => {
  const { addUser, clock, dial, shared, state } = await openPort(t);
  const ci = await addUser("ci");
  const socket = await dial(ci);
  await send(socket, "GET /info");
  for (const hasMajority of [false, true]) {
    state.hasMajority = hasMajority;
    await clock.advance(3_000);
  }
  await follow(socket);
  state.hasMajority = false;
  await clock.advance(5_000);
  await closed(socket);
  state.hasMajority = true;
  const next = await follow(await dial(ci));
  shared.close();
  await closed(next);
  await spinUntil(() => clock.pending === 0);
});

test("one user's connections and requests do not use up another's", async (t) => {
  const { addUser, dial } = await openPort(t);
  const [ci, ann] = [await addUser("ci"), await addUser("ann")];
  const busy = await follow(await dial(ci), REQUESTS_PER_USER_MAX);
  for (let count = 1; count < CONNECTIONS_PER_USER_MAX; count++) {
    const reply = await send(await dial(ci), "GET /info");
    assert.deepEqual([reply.status, /128 requests in progress/.test(reply.body)], [429, true]);
  }
  const reply = await send(await dial(ci), "GET /info");
  assert.deepEqual([reply.status, /128 connections/.test(reply.body)], [429, true]);
  assert.equal((await send(await dial(ann), "GET /info")).status, 200);
  busy.destroy();
  await sleep(100);
  assert.equal((await send(await dial(ci), "GET /info")).status, 200);
});

test("unauthenticated connections are limited in time and size", async (t) => {
  const { addUser, change, clock, dial, port } = await openPort(t);
  const [gone] = [await addUser("gone"), await addUser("ann")];
  await change("gone", () => undefined);
  const talker = await dial(gone, { allowHalfOpen: true } as object);
  talker.write(Buffer.alloc(UNAUTHENTICATED_BYTES_MAX));
  await spinUntil(() => talker.destroyed || (talker.write("x") && false));
  const partial = connect(port, "127.0.0.1").on("error", () => undefined);
  partial.resume().write(Buffer.from([22, 3, 1, 1]));
  const quiet = (await dial(gone)).resume();
  await sleep(100);
  await clock.advance(10_000);
  await Promise.all([closed(partial), closed(quiet)]);
});

test("handshakes from one address are slowed down, but not those of nodes or other addresses", async (t) => {
  const { addUser, clock, dial, port } = await openPort(t);
  const ci = await addUser("ci");
  for (let count = 0; count < USER_RATE.burst; count++) {
    const socket = connect(port, "127.0.0.1").on("error", () => undefined);
    await once(socket.resume().end("not TLS at all"), "close");
  }
  let isConnected = false;
  const slowed = dial(ci).finally(() => (isConnected = true));
  await dial(ci, { localAddress: "127.0.0.2" } as object);
  await dial(undefined, { servername: "swarm-manager", rejectUnauthorized: false, ALPNProtocols: ["h2"] });
  await sleep(100);
  assert.equal(isConnected, false);
  await clock.advance(100);
  assert.equal((await send(await slowed, "GET /info")).status, 200);
});
