// Listens on this host's loopback address, and forwards each connection to a task.

import { once, setMaxListeners } from "node:events";
import { type AddressInfo, type Server, type Socket, createServer } from "node:net";
import { childSignal } from "../../../../proto/base/abort.ts";
import { errorText, exhausted, hasErrno, preconditionError } from "../../../../proto/base/errors.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import { resetSocket } from "../../../../proto/rpc/forward/connection.ts";
import { CONNECTIONS_MAX } from "../../../../proto/rpc/forward/multiplexer.ts";
import type { OnProgress, OperationClient } from "../../operation.ts";
import { Forwarder, type TaskReached } from "./forwarder.ts";

const HOST = "127.0.0.1";

export interface ForwardedPort {
  /** 0 for any free port. */
  readonly local: number;
  readonly remote: number;
}

export type ForwardProgress =
  | TaskReached
  | { readonly kind: "listening"; readonly address: string; readonly remote: number };

/** Runs until the client's signal aborts, and then resets the open connections. `ref` is a service or task. */
export async function forwardPorts(
  { clock, control, signal: parent }: OperationClient,
  { ports, ref }: { readonly ref: string; readonly ports: readonly ForwardedPort[] },
  onProgress: OnProgress<ForwardProgress>,
): Promise<void> {
  using running = childSignal(parent);
  const { signal } = running;
  setMaxListeners(0, signal);
  const forwarder = await Forwarder.open(
    { clock, control, signal },
    { ref, ports: ports.map(({ remote }) => remote), onProgress },
  );
  let count = 0;
  const accept = async (socket: Socket, remote: number): Promise<void> => {
    try {
      if (++count > CONNECTIONS_MAX) throw exhausted(`${CONNECTIONS_MAX} connections are already open`);
      await forwarder.forward(socket, remote);
    } catch (error) {
      resetSocket(socket);
      if (!signal.aborted)
        onProgress({
          kind: "warning",
          message: asWarning("connection-failed", `cannot forward a connection to ${ref}: ${errorText(error)}`),
        });
    } finally {
      count--;
    }
  };
  try {
    const listening: ForwardProgress[] = [];
    for (const { local, remote } of ports) {
      const server = createServer({ allowHalfOpen: true, pauseOnConnect: true, noDelay: true });
      server.on("connection", (socket) => void accept(socket, remote));
      listening.push({ kind: "listening", address: await listen(server, { local, remote }, signal), remote });
      server.on("error", (error) =>
        onProgress({ kind: "warning", message: asWarning("connection-failed", errorText(error)) }),
      );
    }
    for (const event of listening) onProgress(event);
    await forwarder.run();
  } catch (error) {
    if (!parent.aborted) throw error;
  } finally {
    running.abort();
  }
}

/** Returns the bound address. The server closes when the signal aborts. */
async function listen(server: Server, { local, remote }: ForwardedPort, signal: AbortSignal): Promise<string> {
  try {
    await once(server.listen({ host: HOST, port: local, signal }), "listening", { signal });
    return `${HOST}:${(server.address() as AddressInfo).port}`;
  } catch (error) {
    const why = hasErrno(error, "EADDRINUSE") ? "the port is already in use" : errorText(error);
    throw preconditionError(
      `cannot listen on ${HOST}:${local}: ${why}; choose another port with LOCAL:${remote}, or any free one with 0:${remote}`,
    );
  }
}
