// Connects to a task's port from inside its network namespace, so the image needs no program for it.

import { once } from "node:events";
import { Socket } from "node:net";
import type { NetworkWorker } from "../../../native/index.ts";
import { withDeadline } from "../../../proto/base/abort.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { hasErrno, preconditionError, unavailable } from "../../../proto/base/errors.ts";
import { familyOf } from "../../../proto/base/ip.ts";
import type { EngineContainer } from "../../engine/types.ts";
import { tcpListeners } from "../../network/tcp-listeners.ts";

/** Allows for several retransmissions to a server whose backlog is full. */
const CONNECT_MS = 40_000;
const KEEP_ALIVE_MS = 15_000;

export interface DialDeps {
  readonly worker: NetworkWorker;
  readonly clock: Clock;
}

/** Throws FailedPrecondition if the port is closed, and Unavailable if the task has exited. */
export async function dialTask(
  { clock, worker }: DialDeps,
  { container, port }: { readonly container: EngineContainer; readonly port: number },
  parent: AbortSignal,
): Promise<Socket> {
  const runningPid = (): number => {
    const running = container.running();
    if (running === undefined) throw unavailable("the task has exited");
    return running.pid;
  };
  const connect = async (host: string, signal: AbortSignal): Promise<Socket | undefined> => {
    const fd = await worker.openCall({ pid: runningPid(), protocol: "tcp", family: familyOf(host) });
    // The socket's user sees later errors.
    const socket = new Socket({ fd, allowHalfOpen: true }).on("error", () => undefined);
    try {
      // If the task has exited, its PID may have led into the namespace of another process.
      runningPid();
      await once(socket.connect({ host, port }), "connect", { signal });
      return socket.setNoDelay().setKeepAlive(true, KEEP_ALIVE_MS);
    } catch (error) {
      socket.destroy();
      signal.throwIfAborted();
      if (hasErrno(error, "ECONNREFUSED")) return undefined;
      throw error;
    }
  };
  const connectToListener = async (signal: AbortSignal): Promise<Socket | undefined> => {
    const address = (await tcpListeners(worker, runningPid())).find((each) => each.port === port)?.address;
    // Linux takes an unspecified address for the loopback address.
    return address === undefined ? undefined : connect(address, signal);
  };
  return withDeadline({ clock, ms: CONNECT_MS, what: `connecting to port ${port}`, parent }, async (signal) => {
    const socket = (await connect("127.0.0.1", signal)) ?? (await connectToListener(signal));
    if (socket === undefined)
      throw preconditionError(`connection refused: nothing in the task listens on port ${port}`);
    return socket;
  });
}
