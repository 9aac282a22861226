// A connection with a program's input and output. When the program ends without having read all its input, the daemon closes it: writes
// fail, and reads end in a reset. Neither may cost output that a slow reader has not taken yet.

import type { Socket } from "node:net";
import type { Writable } from "node:stream";

export interface Hijacked {
  /** Destroying it closes the connection. */
  readonly input: Writable;
  /** It ends with the connection; how the program ended is asked afterwards. */
  readonly output: AsyncIterable<Buffer>;
}

export function hijacked(socket: Socket): Hijacked {
  // Node closes a socket whose write has failed, with all that the kernel holds to be read. So such a write never finishes.
  const write = socket._write.bind(socket);
  const _write: typeof write = (piece, encoding, done) =>
    write(piece, encoding, (error) => {
      if (!(error instanceof Error)) done();
    });
  Object.assign(socket, { _write, _writev: undefined, allowHalfOpen: true });
  // The reader of the output finds it.
  socket.on("error", () => undefined);
  return { input: socket, output: untilClosed(socket) };
}

async function* untilClosed(socket: Socket): AsyncGenerator<Buffer> {
  try {
    yield* socket;
  } catch (error) {
    if (!["ECONNRESET", "ERR_STREAM_PREMATURE_CLOSE"].includes((error as NodeJS.ErrnoException).code ?? ""))
      throw error;
    for (let rest: unknown = socket.read(); Buffer.isBuffer(rest); rest = socket.read()) yield rest;
  }
}
