// A hijacked connection that carries a process's input and output. If the process exits with unread input, the daemon
// closes the connection, so writes fail and reads end with a reset. Neither may lose output that a slow reader has not
// consumed yet.

import type { Duplex, Writable } from "node:stream";
import { hasErrno } from "../../../proto/base/errors.ts";

export interface Hijacked {
  /** Destroying it closes the connection. */
  readonly input: Writable;
  /** Ends when the connection closes. The exit code is queried afterwards. */
  readonly output: AsyncIterable<Buffer>;
  /** Whether the output is complete only if it has an end frame. */
  readonly marksEnd?: boolean;
}

export function hijacked(socket: Duplex): Hijacked {
  // After a failed write, Node closes the socket and discards the unread data in the kernel. So a failed write is never
  // completed.
  const write = socket._write.bind(socket);
  const _write: typeof write = (piece, encoding, done) =>
    write(piece, encoding, (error) => {
      if (!(error instanceof Error)) done();
    });
  Object.assign(socket, { _write, _writev: undefined, allowHalfOpen: true });
  // The output's reader sees the error.
  socket.on("error", () => undefined);
  return { input: socket, output: untilClosed(socket) };
}

async function* untilClosed(socket: Duplex): AsyncGenerator<Buffer> {
  try {
    yield* socket;
  } catch (error) {
    if (!hasErrno(error, "ECONNRESET", "ERR_STREAM_PREMATURE_CLOSE")) throw error;
    for (let rest: unknown = socket.read(); Buffer.isBuffer(rest); rest = socket.read()) yield rest;
  }
}
