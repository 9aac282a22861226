// The node's end of `port-forward`, with the limits that leave room for other users and other kinds of streams.

import { addAbortListener } from "node:events";
import type { Socket } from "node:net";
import { exhausted, invalid, unavailable } from "../../../proto/base/errors.ts";
import type { ForwardOpen, StreamFrame } from "../../../proto/gen/streams.ts";
import type { Connection } from "../../../proto/rpc/forward/connection.ts";
import { CONNECTIONS_MAX, Multiplexer } from "../../../proto/rpc/forward/multiplexer.ts";

/** The leader allows 200 streams per node. */
const LIMITS = {
  "port forwards": { user: 16, node: 96 },
  "forwarded connections": { user: CONNECTIONS_MAX, node: 4 * CONNECTIONS_MAX },
} as const;

export type Dial = (port: number, signal: AbortSignal) => Promise<Socket>;
type Forward = ForwardOpen & { readonly dial: Dial };

export class PortForwards {
  /** The user of each one that is open. */
  readonly #users: Record<keyof typeof LIMITS, string[]> = { "port forwards": [], "forwarded connections": [] };

  async *serve(forward: Forward, input: AsyncIterable<StreamFrame>, signal: AbortSignal): AsyncGenerator<StreamFrame> {
    const multiplexer = new Multiplexer("node");
    // Signals clean up, because a generator whose reader is gone may never resume.
    addAbortListener(multiplexer.signal, this.#reserve("port forwards", forward.user));
    addAbortListener(signal, () => multiplexer.close(signal.reason));
    this.#receive(multiplexer, forward, input).catch((error: unknown) => multiplexer.close(error));
    yield { frame: { $case: "started", value: {} } };
    yield* multiplexer.output();
  }

  async #receive(multiplexer: Multiplexer, forward: Forward, input: AsyncIterable<StreamFrame>): Promise<never> {
    let lastId = 0;
    for await (const { frame } of input) {
      if (frame?.$case !== "connection") continue;
      const { event, id } = frame.value;
      if (event?.$case !== "connect") {
        await multiplexer.receive(frame.value);
        continue;
      }
      if (id <= lastId || !forward.ports.includes(event.value))
        throw invalid("a connection needs a new ID and one of the requested ports");
      // A rejected connection stays until the client reads the rejection.
      if (multiplexer.size >= 2 * CONNECTIONS_MAX) throw exhausted("the client opened too many connections");
      lastId = id;
      // The client gets the error.
      multiplexer.run(id, (connection) => this.#connect(connection, forward, event.value)).catch(() => undefined);
    }
    throw unavailable("the client disconnected");
  }

  async #connect(connection: Connection, { dial, user }: Forward, port: number): Promise<void> {
    const release = this.#reserve("forwarded connections", user);
    try {
      const socket = await dial(port, connection.signal);
      await Promise.all([connection.send({ $case: "connected", value: {} }), connection.carry(socket)]);
    } finally {
      release();
    }
  }

  /** Returns a function that releases the reservation. */
  #reserve(what: keyof typeof LIMITS, user: string): () => void {
    const [users, max] = [this.#users[what], LIMITS[what]];
    if (users.length >= max.node) throw exhausted(`the task's node already has ${max.node} ${what}; try again later`);
    if (users.filter((each) => each === user).length >= max.user)
      throw exhausted(`${user} already has ${max.user} ${what} to the task's node; close some first`);
    users.push(user);
    return () => void users.splice(users.indexOf(user), 1);
  }
}
