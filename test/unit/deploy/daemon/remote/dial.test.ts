// POST /tsswarm/nodes/{ref}/dial, from a manager's API server through the leader's broker to a worker's API server.

import assert from "node:assert/strict";
import { once } from "node:events";
import type { Socket } from "node:net";
import { buffer } from "node:stream/consumers";
import { type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Streams } from "../../../../../agent/streams.ts";
import type { Backend, Routes } from "../../../../../deploy/daemon/http/route.ts";
import type { Peer } from "../../../../../deploy/daemon/http/server/peer.ts";
import { json } from "../../../../../deploy/daemon/http/server/response.ts";
import { ApiServer } from "../../../../../deploy/daemon/http/server/server.ts";
import { TUNNEL_ROUTES } from "../../../../../deploy/daemon/http/tunnels/routes.ts";
import { serveRelayed } from "../../../../../deploy/daemon/remote/relayed.ts";
import { findNode } from "../../../../../manager/lifecycle/nodes/nodes.ts";
import { dialNode } from "../../../../../manager/features/streams/dial-node.ts";
import { exec } from "../../../../../manager/features/streams/exec.ts";
import { StreamBroker } from "../../../../../manager/mechanisms/dispatcher/stream-broker.ts";
import { socketPair } from "../../../../../native/index.ts";
import { systemClock as clock } from "../../../../../proto/base/clock.ts";
import { silentLogger as logger } from "../../../../../proto/base/log.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import { NodeStatus_State } from "../../../../../proto/gen/objects.ts";
import { ApiOpen, type StreamFrame } from "../../../../../proto/gen/streams.ts";
import type { NormalizedNode } from "../../../../../proto/model/objects.ts";
import type { CallContext } from "../../../../../proto/rpc/caller.ts";
import { addNode, memoryStore } from "../../../../support/manager/cluster-state.ts";
import { spinUntil } from "../../../../support/time/spin-until.ts";
import { send } from "./tunnel.ts";

const ANN = { kind: "user", name: "ann", keyHash: "ab", addr: "192.0.2.1:5" } as const;

async function cluster(t: TestContext, override: object = {}) {
  const store = memoryStore(clock);
  for (const id of ["m1", "w1"]) await addNode(store, id);
  const change = (edit: (node: NormalizedNode) => NormalizedNode) =>
    store.update((tx) => tx.nodes.update(edit(findNode(tx, "w1"))));
  await change((node) => ({ ...node, description: { ...node.description, engineVersion: "0.3.0" } }));
  const streams = new StreamBroker({ clock, random: seededRandom(1) });
  const deps = { store, streams, members: () => [] };
  const requests: AbortSignal[] = [];
  const serverOf = (nodeId: string): ApiServer => {
    const routes: Routes = {
      ...TUNNEL_ROUTES,
      "GET /info": ({ caller }) => json({ nodeId, caller }),
      "POST /exec/{ref}/start": ({ signal }) => {
        requests.push(signal);
        return { kind: "hijack", headers: {}, talk: echo };
      },
    };
    const control = {
      getNode: ({ ref }: { ref: string }) => findNode(store.view(), ref),
      dialNode: (frames: AsyncIterable<StreamFrame>, context: CallContext) => dialNode(deps, frames, context),
      ...override,
    };
    const acceptAs = (socket: Socket, peer: Peer): void => server.acceptAs(socket, peer);
    const backend = { control, acceptAs, manager: () => ({ nodeId }) } as unknown as Backend;
    const server = new ApiServer({ routes, backend: Promise.resolve(backend), clock, logger });
    return server;
  };
  const [manager, worker] = [serverOf("m1"), serverOf("w1")];
  const agent = new Streams({
    client: {
      stream: (frames: AsyncIterable<StreamFrame>, { signal }: CallContext) => streams.accept("w1", frames, signal),
    } as never,
    worker: {
      stream: ({ kind }, input, signal) => serveRelayed(worker, { open: kind?.value as ApiOpen, input }, signal),
    },
    logger,
    signal: t.signal,
  });
  streams.listen("w1", () => queueMicrotask(() => streams.announced("w1").map((request) => agent.open(request))));
  const dial = async (ref: string) => {
    const [socket, far] = socketPair();
    manager.acceptAs(far, { caller: ANN, isOnUnixSocket: false });
    t.after(() => [socket.destroy(), far.destroy()]);
    return { socket, far, ...(await send(socket, `POST /tsswarm/nodes/${ref}/dial`, "tcp")) };
  };
  return { agent, change, deps, dial, requests };
}

async function* echo(input: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array | string> {
  yield* input;
  yield "end";
}

for (const [nodeId, caller] of [
  ["m1", ANN],
  ["w1", { kind: "local", user: "ann (user)", isRelayed: true }],
] as const) {
  test(`${nodeId} serves the connection under the user's name`, async (t) => {
    const { socket, status: code } = await (await cluster(t)).dial(nodeId);
    assert.equal(code, 101);
    assert.deepEqual(JSON.parse((await send(socket, "GET /info")).body), { nodeId, caller });
  });

  test(`the stream to ${nodeId} has back pressure and half-closes`, async (t) => {
    const { socket } = await (await cluster(t)).dial(nodeId);
    assert.equal((await send(socket, "POST /exec/x/start", "tcp")).status, 101);
    const bytes = Buffer.alloc(16 * 1024 * 1024, "0123456789a");
    socket.end(bytes);
    await sleep(500);
    assert.equal(socket.writableFinished, false);
    assert.ok((await buffer(socket)).equals(Buffer.concat([bytes, Buffer.from("end")])));
  });

  test(`closing the user's connection ends the request on ${nodeId}`, async (t) => {
    const { dial, requests } = await cluster(t);
    const { far, socket } = await dial(nodeId);
    await send(socket, "POST /exec/x/start", "tcp");
    assert.equal(requests[0]?.aborted, false);
    far.destroy();
    await spinUntil(() => requests[0]?.aborted === true);
  });
}

test("a lost agent session closes the connection", async (t) => {
  const { agent, dial } = await cluster(t);
  const { socket } = await dial("w1");
  await Promise.all([once(socket.resume(), "end"), agent.close()]);
});

test("an unknown or down node is an error before the upgrade", async (t) => {
  const { change, dial } = await cluster(t);
  const check = (reply: { status: number; body: string }, expected: RegExp): void =>
    assert.match(`${reply.status} ${reply.body}`, expected);
  check(await dial("w9"), /^404 .*w9/);
  await change((node) => ({ ...node, status: { ...node.status, state: NodeStatus_State.DOWN } }));
  check(await dial("w1"), /^503 .*is down/);
});

test("Exec, which deployers may call, does not open a node's API", async (t) => {
  const { deps } = await cluster(t);
  const open = { taskId: "", kind: { $case: "api", value: ApiOpen.create({ node: "w1" }) } } as const;
  const frames = ReadableStream.from<StreamFrame>([{ frame: { $case: "open", value: open } }]);
  await assert.rejects(exec(deps, frames, { caller: ANN, signal: t.signal }).next(), /DialNode/);
});
