// The kernel's send queue of a Node socket: how large it may grow, and whether the peer has emptied it.

import type { Socket } from "node:net";
import { check, libc } from "./ffi.ts";

const SOL_SOCKET = 1;
const SO_SNDBUFFORCE = 32;
const SIOCOUTQ = 0x5411;

const setsockopt = libc<(fd: number, level: number, name: number, value: Int32Array, length: number) => number>(
  "int setsockopt(int fd, int level, int name, const void *value, unsigned int length)",
);
const ioctl = libc<(fd: number, request: number, value: Int32Array) => number>(
  "int ioctl(int fd, unsigned long request, void *value)",
);

/** -1 for a closed socket. */
export function descriptorOf(socket: Socket): number {
  const handle = Reflect.get(socket, "_handle") as { readonly fd?: number } | null | undefined;
  return handle?.fd ?? -1;
}

/** Only root may. The size is a limit: memory is used only for what the peer has not read. */
export function setSendQueueSize(socket: Socket, sizeBytes: number): void {
  const value = Int32Array.of(sizeBytes);
  const result = setsockopt(descriptorOf(socket), SOL_SOCKET, SO_SNDBUFFORCE, value, value.byteLength);
  check(result, "cannot enlarge a socket's send buffer");
}

/** Whether the peer of a unix socket has yet to read something that was written. False once either end has closed. */
export function hasUnreadBytes(socket: Socket): boolean {
  const queued = new Int32Array(1);
  return ioctl(descriptorOf(socket), SIOCOUTQ, queued) === 0 && queued[0] !== 0;
}
