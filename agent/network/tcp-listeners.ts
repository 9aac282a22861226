// Lists where a container's programs listen for TCP connections.

import { type Listener, type NetworkWorker, dumpListeners, listenersOf } from "../../native/index.ts";
import { isSwarmError } from "../../proto/base/errors.ts";
import { ipBytes, ipText } from "../../proto/base/ip.ts";
import { PROTOCOL_NUMBER } from "../../proto/model/network/port.ts";
import { DNS_ADDRESS } from "./dns/rules.ts";

/** Java opens IPv6 sockets for IPv4 addresses. */
const MAPPED_PREFIX = Buffer.from("00000000000000000000ffff", "hex");

export async function tcpListeners(worker: NetworkWorker, pid: number): Promise<readonly Listener[]> {
  const dumps = dumpListeners(PROTOCOL_NUMBER.tcp);
  const replies = await worker
    .run(dumps.map((dump) => ({ protocol: "sockets", pid, messages: [dump] })))
    .catch((error: unknown) => {
      // The task has just exited, or the kernel lacks sock_diag. Connecting still works without it.
      if (isSwarmError(error)) return [];
      throw error;
    });
  return listenersOf(replies.flat())
    .map(({ address, port }) => ({ address: unmapped(address), port }))
    .filter(({ address }) => address !== DNS_ADDRESS);
}

function unmapped(address: string): string {
  const bytes = ipBytes(address);
  const { length } = MAPPED_PREFIX;
  return MAPPED_PREFIX.equals(bytes.subarray(0, length)) ? ipText(bytes.subarray(length)) : address;
}
