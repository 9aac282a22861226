// Aborts the workers' connections in the kernel, so that HAProxy handles them as if the task had reset them. Its own
// `shutdown sessions` sends no response, which makes clients repeat a POST.

import { type NetworkWorker, connectionsOf, destroySocket, dumpConnections } from "../../../native/index.ts";
import { unlessErrno } from "../../../proto/base/errors.ts";
import { WORKER_ID } from "./haproxy-process.ts";

/** `addrs` has the host:port of tasks. */
export async function abortConnections(kernel: NetworkWorker, addrs: ReadonlySet<string>): Promise<void> {
  const [replies = []] = await kernel.run([{ protocol: "sockets", messages: [dumpConnections()] }]);
  for (const tuple of connectionsOf(replies, WORKER_ID)) {
    if (!addrs.has(`${tuple.destination}:${tuple.destinationPort}`)) continue;
    // The connection may have closed meanwhile.
    await kernel.run([{ protocol: "sockets", messages: [destroySocket(tuple)] }]).catch(unlessErrno("ENOENT"));
  }
}
