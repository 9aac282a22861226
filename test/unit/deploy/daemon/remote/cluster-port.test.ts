// Nodes and users share the cluster port, and neither's certificate works as the other's.

import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { text } from "node:stream/consumers";
import { type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { LocalService } from "../../../../../proto/gen/local.ts";
import { tlsChannel } from "../../../../../proto/rpc/channel.ts";
import { createClient } from "../../../../../proto/rpc/client.ts";
import {
  type ClientSecurity,
  anonymousCredentials,
  clientCredentials,
  uncheckedCredentials,
} from "../../../../../proto/rpc/tls.ts";
import { openPort } from "./port.ts";
import { rpcOver, send } from "./tunnel.ts";

const signal = new AbortController().signal;

async function kindAsNode(port: number, security: ClientSecurity): Promise<string> {
  const channel = tlsChannel(`127.0.0.1:${port}`, security);
  const call = createClient(LocalService, channel).version({}, { signal });
  return (JSON.parse((await call.finally(() => channel.close())).version) as { kind: string }).kind;
}

/** Forwards to the port, with the client's first bytes in many small segments. */
async function splitting(t: TestContext, port: number): Promise<number> {
  const server = createServer((near) => {
    const far = connect({ port, host: "127.0.0.1", noDelay: true }).on("error", () => near.destroy());
    far.pipe(near.on("error", () => far.destroy()));
    void once(near, "data").then(async ([hello]: Buffer[]) => {
      if (hello === undefined) return;
      near.pause();
      for (let at = 0, size = 1; at < hello.length; at += size, size *= 2) {
        far.write(hello.subarray(at, at + size));
        await sleep(3);
      }
      near.pipe(far);
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  return (server.address() as AddressInfo).port;
}

test("without users, every client gets the nodes' server", async (t) => {
  const { dial } = await openPort(t);
  const socket = await dial(undefined, { rejectUnauthorized: false, ALPNProtocols: ["h2"] });
  assert.equal(socket.getPeerCertificate().subject.OU, "swarm-manager");
});

test("with users, nodes still connect and join, also with a ClientHello in pieces", async (t) => {
  const { addUser, ca, dial, port } = await openPort(t);
  const ci = await addUser("ci");
  const worker = clientCredentials(await ca.certify({ role: "worker" }));
  assert.equal(await kindAsNode(port, worker), "node");
  assert.equal(await kindAsNode(port, uncheckedCredentials()), "anonymous");
  assert.equal(await kindAsNode(port, anonymousCredentials({ caPem: ca.root.certPem })), "anonymous");
  const slow = await splitting(t, port);
  assert.equal(await kindAsNode(slow, worker), "node");
  assert.equal((await send(await dial(ci, { port: slow }), "GET /info")).status, 200);
});

test("a user is the caller of requests and RPCs, with or without a server name", async (t) => {
  const { addUser, dial } = await openPort(t);
  const ci = await addUser("ci");
  const expected = /^\{"kind":"user","name":"ci","keyHash":"[0-9a-f]{64}","addr":"127\.0\.0\.1:\d+"\}/;
  assert.match((await send(await dial(ci, { servername: "" }), "GET /info")).body, expected);
  const local = createClient(LocalService, await rpcOver(t, await dial(ci)));
  assert.match((await local.version({}, { signal, user: "root" })).version, expected);
});

test("an upload that starts before the user is authenticated arrives complete", async (t) => {
  const { addUser, dial } = await openPort(t);
  const socket = await dial(await addUser("ci"));
  socket.write(`POST /images/load HTTP/1.1\r\nConnection: close\r\nContent-Length: 9000000\r\n\r\n${"x".repeat(9e6)}`);
  assert.match(await text(socket), /\r\n9000000\n$/);
});

test("the server's certificate follows the users' endpoints", async (t) => {
  const { addUser, change, dial } = await openPort(t);
  const ci = await addUser("ci");
  await assert.rejects(dial(ci, { servername: "swarm.example" }), { code: "ERR_TLS_CERT_ALTNAME_INVALID" });
  await change("ci", (user) => ({ ...user, spec: { ...user.spec, endpoints: ["swarm.example:2377"] } }));
  assert.equal((await send(await dial(ci, { servername: "swarm.example" }), "GET /info")).status, 200);
});

test("a user's certificate does not work as a node's", async (t) => {
  const { addUser, ca, port } = await openPort(t);
  const security = clientCredentials({ ...(await addUser("ci")), caPem: ca.root.certPem });
  await assert.rejects(kindAsNode(port, security), { code: "Unauthenticated" });
});

test("every other client gets an error that says why, and nothing else", async (t) => {
  const { addUser, ca, change, dial, state } = await openPort(t);
  const [ci, removed, suspended] = [await addUser("ci"), await addUser("gone"), await addUser("paused")];
  await change("gone", () => undefined);
  await change("paused", (user) => ({ ...user, suspended: true }));
  for (const [identity, message] of [
    [undefined, /requires a user's certificate/],
    [await ca.certify({ role: "manager" }), /not issued to a user of this cluster/],
    [await (await openPort(t)).addUser("ci"), /not issued to a user of this cluster/],
    [await addUser("old", -5_000), /credential of user old has expired/],
    [removed, /user was removed/],
    [suspended, /user paused is suspended/],
  ] as const) {
    const socket = await dial(identity);
    socket.write("GET /info HTTP/1.1\r\n\r\n".repeat(2));
    const response = await text(socket);
    assert.deepEqual(response.match(/^HTTP.*/gm), ["HTTP/1.1 401 Unauthorized"]);
    assert.match(response, message);
  }
  state.hasMajority = false;
  assert.equal((await send(await dial(ci), "POST /tsswarm/rpc", "h2c")).status, 503);
});
