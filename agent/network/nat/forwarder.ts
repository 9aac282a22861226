// Forwards the connections of a Unix socket to an address inside the tunnel. gRPC opens its own sockets, and cannot do
// that in another network namespace.

import { rmSync } from "node:fs";
import { Socket, createServer } from "node:net";
import type { NetworkWorker } from "../../../native/index.ts";
import { errorText } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";

export interface ForwarderOptions {
  readonly worker: NetworkWorker;
  readonly logger: Logger;
  /** The Unix socket to create, in a private directory. */
  readonly socket: string;
  /** Where the tunnel namespace is pinned. */
  readonly path: string;
  readonly host: string;
  readonly port: number;
}

/** Returns a function that removes the socket. Open connections continue until either end closes. */
export function forward({ host, logger, path, port, socket, worker }: ForwarderOptions): () => void {
  const warn = (error: unknown): void =>
    logger.warn("cannot connect through the tunnel", { host, error: errorText(error) });
  const connect = async (near: Socket): Promise<void> => {
    const far = new Socket({ fd: await worker.openCall({ path, protocol: "tcp", family: "v4" }) });
    far.on("error", () => near.destroy());
    if (near.destroyed) return void far.destroy();
    near.once("close", () => far.destroy());
    far.setNoDelay().connect({ host, port }).pipe(near).pipe(far);
  };
  const server = createServer((near) => {
    // The gRPC client reports the closed connection.
    near.on("error", () => undefined);
    connect(near).catch((error: unknown) => {
      warn(error);
      near.destroy();
    });
  });
  rmSync(socket, { force: true });
  server.on("error", warn).listen(socket);
  return () => void server.close();
}
