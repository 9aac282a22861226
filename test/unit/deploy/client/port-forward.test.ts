// port-forward with real sockets, between the client's operation and the node's end of the stream.

import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, type Socket, connect, createServer } from "node:net";
import { Readable } from "node:stream";
import { buffer, text } from "node:stream/consumers";
import { type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { PortForwards } from "../../../../agent/task/remote/forwards.ts";
import { forwardPorts } from "../../../../deploy/client/operations/task/port-forward.ts";
import { SwarmError, preconditionError, unavailable } from "../../../../proto/base/errors.ts";
import { Task } from "../../../../proto/gen/objects.ts";
import type { ConnectionFrame, StreamFrame } from "../../../../proto/gen/streams.ts";
import { TaskState } from "../../../../proto/model/task/state.ts";
import { runCommand } from "../../../support/cli/run-command.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";

const connectTo = (port: number): Socket => connect({ host: "127.0.0.1", port, allowHalfOpen: true });
const running = (id: string): Task =>
  Task.create({
    id,
    serviceName: "db",
    slot: 1,
    desiredState: TaskState.RUNNING,
    status: { state: TaskState.RUNNING },
  });

/** The task is an echo server. */
async function start(t: TestContext) {
  const server = createServer({ allowHalfOpen: true }, (socket) => socket.on("error", () => undefined).pipe(socket));
  await once(server.listen({ host: "127.0.0.1", port: 0, signal: t.signal }), "listening");
  const { port } = server.address() as AddressInfo;
  const state = { tasks: [running("a")], isListening: true, leader: new AbortController(), log: "", streams: 0 };
  const dial = async (): Promise<Socket> => {
    if (!state.isListening) throw preconditionError("connection refused");
    const socket = connectTo(port);
    return once(socket, "connect").then(() => socket);
  };
  const control = {
    getService: () => Promise.resolve({ id: "db" }),
    getTask: ({ ref }: { ref: string }) => Promise.resolve(state.tasks.find(({ id }) => id === ref) ?? Task.create()),
    listTasks: () => Readable.from([{ tasks: state.tasks }]),
    async *portForward(input: AsyncIterable<StreamFrame>, { signal }: { signal: AbortSignal }) {
      state.leader.signal.throwIfAborted();
      state.streams++;
      signal.addEventListener("abort", () => state.streams--);
      yield* new PortForwards().serve(
        { ports: [7], user: "", dial },
        input,
        AbortSignal.any([signal, state.leader.signal]),
      );
    },
  };
  const [clock, listening] = [new ManualClock(), Promise.withResolvers<number>()];
  const client = { clock, signal: t.signal, control: () => Promise.resolve(control) };
  const ended = forwardPorts(client as never, { ref: "db", ports: [{ local: 0, remote: 7 }] }, (event) => {
    if (event.kind === "listening") listening.resolve(Number(event.address.split(":")[1]));
    else state.log += JSON.stringify(event);
  });
  ended.catch(listening.reject);
  const local = await listening.promise;
  const pass = async (seconds: number): Promise<void> => {
    for (let step = 0; step < seconds; step++) await sleep(1).then(() => clock.advance(1_000));
  };
  const established = async (): Promise<Socket> => {
    const socket = connectTo(local);
    socket.write("x");
    return once(socket, "data").then(() => socket);
  };
  return { control, ended, established, local, pass, state, echo: (data: string) => text(connectTo(local).end(data)) };
}

test("a connection whose reader stalls stops its writer, and none of 200 others", async (t) => {
  const { echo, local } = await start(t);
  const bytes = Buffer.alloc(64 * 1024 * 1024, "0123456789a");
  const stalled = connectTo(local).end(bytes);
  const words = Array.from({ length: 200 }, (_, index) => `${index}`);
  assert.deepEqual(await Promise.all(words.map(echo)), words);
  await sleep(300);
  assert.equal(stalled.writableFinished, false);
  assert.ok((await buffer(stalled)).equals(bytes));
});

test("a new connection waits until a replacement listens, and the old stream ends with its last connection", async (t) => {
  const { echo, established, pass, state } = await start(t);
  const old = await established();
  Object.assign(state, { tasks: [], isListening: false });
  const waiting = echo("new");
  await pass(10);
  state.tasks = [running("b")];
  await pass(10);
  state.isListening = true;
  await pass(2);
  assert.deepEqual([await waiting, state.streams], ["new", 2]);
  assert.equal(await text(old.end("old")), "old");
  await pass(2);
  assert.equal(state.streams, 1);
});

test("a connection waits 30 s for a task, and the command goes on", async (t) => {
  const { echo, pass, state } = await start(t);
  state.tasks = [];
  await pass(2);
  await Promise.all([assert.rejects(echo("x"), { code: "ECONNRESET" }), pass(70)]);
  assert.match(state.log, /timed out after 30 s: db has no running task/);
  state.tasks = [running("b")];
  assert.equal((await Promise.all([echo("y"), pass(5)]))[0], "y");
});

test("a leader change resets open connections and delays new ones, and a lasting outage ends the command", async (t) => {
  const { echo, ended, established, pass, state } = await start(t);
  const open = await established();
  state.leader.abort(unavailable("there is no leader"));
  await assert.rejects(text(open), { code: "ECONNRESET" });
  const waiting = echo("x");
  await pass(10);
  state.leader = new AbortController();
  await pass(2);
  assert.equal(await waiting, "x");
  state.leader.abort(unavailable("there is no leader"));
  await Promise.all([assert.rejects(ended, /there is no leader/), pass(65)]);
});

test("the command fails at once for a bad or busy port, a stopped service and a denial", async (t) => {
  const { control, local, state } = await start(t);
  const fails = async (port: string, expected: RegExp): Promise<void> => {
    const { code, err, out } = await runCommand(["port-forward", "db", "0:7", port], { control: control as never });
    assert.deepEqual([code, out], [1, ""]);
    assert.match(err, expected);
  };
  for (const port of ["0", "http", "65536:1", "1:", "53/udp", "1:2:3"]) await fails(port, /invalid port/);
  await fails(`${local}:7`, /cannot listen on 127.0.0.1:\d+: the port is already in use/);
  state.leader.abort(new SwarmError("PermissionDenied", "no access"));
  await fails("0:7", /no access/);
  state.tasks = [];
  await fails("0:7", /db has no running task/);
});

test("the node limits each user, and ends a stream that breaks the protocol", async (t) => {
  const forwards = new PortForwards();
  const serve = (user: string, ...values: ConnectionFrame[]) => {
    const input = new Readable({ objectMode: true, read: () => undefined });
    for (const value of values) input.push({ frame: { $case: "connection", value } });
    return forwards.serve(
      { ports: [7], user, dial: () => new Promise(() => undefined) },
      input,
      AbortSignal.any([t.signal]),
    );
  };
  const open = (id: number, value = 7): ConnectionFrame => ({ id, event: { $case: "connect", value } });
  const data: ConnectionFrame = { id: 1, event: { $case: "data", value: Buffer.alloc(65_536) } };
  await assert.rejects(Array.fromAsync(serve("ann", open(1, 8))), /one of the requested ports/);
  await assert.rejects(Array.fromAsync(serve("ann", open(1), open(1))), /a new ID/);
  await assert.rejects(Array.fromAsync(serve("ann", open(1), data, data, data)), /exceeded its window/);
  for (let count = 0; count < 16; count++) await serve("ann").next();
  await assert.rejects(serve("ann").next(), /ann already has 16 port forwards/);
  const many = serve("bob", ...Array.from({ length: 513 }, (_, index) => open(index + 1)));
  await many.next();
  assert.match(JSON.stringify(await many.next()), /"id":513.*bob already has 512 forwarded connections/);
});
