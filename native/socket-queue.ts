// Sets the size of a Node socket's kernel send queue, and checks whether the peer has drained it.

import { readFile } from "node:fs/promises";
import type { Socket } from "node:net";
import { check, libc } from "./ffi.ts";
import { setsockopt } from "./libc.ts";

const SOL_SOCKET = 1;
const SO_SNDBUFFORCE = 32;
const SIOCOUTQ = 0x5411;

const ioctl = libc<(fd: number, request: number, value: Int32Array) => number>(
  "int ioctl(int fd, unsigned long request, void *value)",
);

/** Returns -1 for a closed socket. */
export function descriptorOf(socket: Socket): number {
  const handle = Reflect.get(socket, "_handle") as { readonly fd?: number } | null | undefined;
  return handle?.fd ?? -1;
}

/** Requires root. The size is only a limit, and memory is used only for unread data. */
export function setSendQueueSize(socket: Socket, sizeBytes: number): void {
  const value = Int32Array.of(sizeBytes);
  const result = setsockopt(descriptorOf(socket), SOL_SOCKET, SO_SNDBUFFORCE, value, value.byteLength);
  check(result, "cannot enlarge a socket's send buffer");
}

/**
 * Whether the peer has yet to read something that was written. False once the connection has closed, and for a TCP peer outside this
 * network namespace.
 */
export async function hasUnreadBytes(socket: Socket): Promise<boolean> {
  const { localPort, remoteFamily, remotePort } = socket;
  if (localPort === undefined || remotePort === undefined) {
    const queued = new Int32Array(1);
    return ioctl(descriptorOf(socket), SIOCOUTQ, queued) === 0 && queued[0] !== 0;
  }
  // TCP's send queue empties when the bytes arrive, so look at the peer's receive queue.
  const table = await readFile(remoteFamily === "IPv6" ? "/proc/net/tcp6" : "/proc/net/tcp", "latin1");
  // Columns: local address:port, remote address:port, state, send queue:receive queue.
  return new RegExp(`:${hex(remotePort)} \\w+:${hex(localPort)} \\w+ \\w+:(?!0{8})`).test(table);
}

function hex(port: number): string {
  return port.toString(16).toUpperCase().padStart(4, "0");
}
