// A new connection to this node's Docker API as a pair of byte streams.

import { once } from "node:events";
import type { Socket } from "node:net";
import { socketPair } from "../../../../native/index.ts";

/**
 * Yields the server's output until it closes the connection. The end of `input` half-closes the connection. A kernel
 * socket is used because hijacked and HTTP/2 connections depend on one.
 */
export async function* connectToApi(
  accept: (socket: Socket) => void,
  input: AsyncIterable<Uint8Array>,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  signal.throwIfAborted();
  const [near, far] = socketPair();
  const close = (): void => {
    near.destroy();
    far.destroy();
  };
  signal.addEventListener("abort", close, { once: true });
  try {
    // The loop below reports errors.
    near.on("error", () => undefined);
    accept(far);
    void feed(near, input, signal).catch(close);
    yield* near as AsyncIterable<Uint8Array>;
  } finally {
    signal.removeEventListener("abort", close);
    close();
  }
}

async function feed(socket: Socket, input: AsyncIterable<Uint8Array>, signal: AbortSignal): Promise<void> {
  for await (const piece of input) if (!socket.write(piece)) await once(socket, "drain", { signal });
  socket.end();
}
