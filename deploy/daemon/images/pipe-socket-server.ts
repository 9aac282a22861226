// Moves the bulk data of a volume pipe from its gRPC call to a plain TLS connection on the same port, which takes less
// CPU time. The call still authorizes the transfer, detects a dead link and reports the outcome, and the connection
// never outlives it.

import type { Socket } from "node:net";
import { type TLSSocket, createServer } from "node:tls";
import { abortable, aborted, childSignal, withDeadline } from "../../../proto/base/abort.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { unavailable } from "../../../proto/base/errors.ts";
import type { Random } from "../../../proto/base/random.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import type { Handlers } from "../../../proto/rpc/methods.ts";
import { keyHashOf } from "../../../proto/rpc/roots.ts";
import type { RouteConnection } from "../../../proto/rpc/server.ts";
import { type TlsIdentity, serverContext } from "../../../proto/rpc/tls.ts";
import { PIPE_SOCKET, type PipeFrame, type VolumePipeService } from "../../../proto/rpc/volume-pipe.ts";
import { peekServerName } from "../remote/client-hello.ts";

/** Leases and transfers without changes never send a frame of this size, so they need only one connection. */
const BULK_FRAME_BYTES = 65_536;

export interface PipeSocketsOptions {
  readonly identity: () => TlsIdentity;
  /** Marks the connection from "address:port" as authenticated. */
  readonly proven: (peer: string) => void;
  readonly clock: Clock;
  readonly random: Random;
}

export class PipeSockets {
  readonly #options: PipeSocketsOptions;
  /** By TLS server name, at most one for each authorized call. The name is sent in the clear, and proves nothing. */
  readonly #expected = new Map<string, (socket: Socket) => void>();

  constructor(options: PipeSocketsOptions) {
    this.#options = options;
  }

  /** Takes the connections that a call waits for. */
  readonly route: RouteConnection = (socket, serve) => {
    if (this.#expected.size === 0) serve();
    else
      void peekServerName(socket).then((name) =>
        name === undefined ? socket.destroy() : (this.#expected.get(name) ?? serve)(socket),
      );
  };

  wrap(handlers: Handlers<VolumePipeService>): Handlers<VolumePipeService> {
    return { pipe: (requests, context) => this.#serve(handlers, requests, context) };
  }

  async *#serve(
    handlers: Handlers<VolumePipeService>,
    input: AsyncIterable<PipeFrame>,
    context: CallContext,
  ): AsyncGenerator<PipeFrame, void, undefined> {
    let takesSocket = false as boolean;
    async function* requests(): AsyncGenerator<PipeFrame, void, undefined> {
      for await (const frame of input) {
        takesSocket ||= frame.takesSocket === true;
        yield frame;
      }
    }
    using open = childSignal(context.signal);
    let socket: TLSSocket | undefined;
    let socketBytes = 0;
    try {
      for await (const frame of handlers.pipe(requests(), { ...context, signal: open.signal })) {
        const bytes = frame.chunks.reduce((sum, { length }) => sum + length, 0);
        if (socket === undefined && (!takesSocket || bytes < BULK_FRAME_BYTES)) {
          yield frame;
          continue;
        }
        socket ??= (yield* this.#accept(context)).once("close", () => open.abort(unavailable(PIPE_SOCKET.closed)));
        await abortable(write(socket, frame.chunks), open.signal);
        socketBytes += bytes;
      }
      if (socket === undefined) return;
      // The caller closes the connection once it has read everything.
      socket.end();
      await aborted(open.signal);
      context.signal.throwIfAborted();
      yield { chunks: [], socketBytes };
    } finally {
      socket?.destroy();
    }
  }

  /** Requires the key that made the call. So when its root is dropped, closing the call also ends this connection. */
  async *#accept({ caller, signal: parent }: CallContext): AsyncGenerator<PipeFrame, TLSSocket, undefined> {
    const { clock, identity, proven, random } = this.#options;
    const socketName = `${Buffer.from(random.bytes(16)).toString("hex")}.swarm-pipe`;
    const accepted = Promise.withResolvers<TLSSocket>();
    const server = createServer({ ...serverContext(identity()), requestCert: true, rejectUnauthorized: true });
    server.on("secureConnection", (socket) => {
      const key = socket.on("error", () => undefined).getPeerX509Certificate()?.publicKey;
      const isCaller = key !== undefined && caller.kind === "node" && keyHashOf(key) === caller.keyHash;
      if (!isCaller || !this.#expected.delete(socketName)) return void socket.destroy();
      proven(`${socket.remoteAddress ?? ""}:${socket.remotePort ?? 0}`);
      socket.setKeepAlive(true, PIPE_SOCKET.keepAliveMs).once("end", () => socket.destroy());
      accepted.resolve(socket.resume());
    });
    this.#expected.set(socketName, (socket) => server.emit("connection", socket));
    let socket: TLSSocket | undefined;
    try {
      yield { chunks: [], socketName };
      const deadline = { clock, ms: PIPE_SOCKET.waitMs, what: "waiting for the data connection", parent };
      socket = await withDeadline(deadline, (signal) => abortable(accepted.promise, signal));
      return socket;
    } finally {
      this.#expected.delete(socketName);
      if (socket === undefined) void accepted.promise.then((late) => late.destroy());
    }
  }
}

/** Resolves when the kernel has taken the chunks. */
function write(socket: Socket, chunks: readonly Uint8Array[]): Promise<void> {
  return new Promise((resolve, reject) => {
    const done = (error?: Error | null): void => (error ? reject(unavailable(PIPE_SOCKET.closed)) : resolve());
    socket.cork();
    for (const [index, chunk] of chunks.entries()) socket.write(chunk, index === chunks.length - 1 ? done : undefined);
    socket.uncork();
  });
}
