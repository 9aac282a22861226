// Sends sd_notify(3) messages to the service manager. They use a Unix datagram socket, which Node does not support.
// Sending never blocks, so it is safe on the main thread.

import { check, errnoName, errnoError, lastErrno, libc } from "./ffi.ts";
import { invalid } from "../proto/base/errors.ts";
import { close, socket } from "./libc.ts";

const AF_UNIX = 1;
const DATAGRAM = 2;
/** SOCK_CLOEXEC and SOCK_NONBLOCK. */
const FLAGS = 0o2000000 | 0o4000;
/** MSG_NOSIGNAL */
const NO_SIGNAL = 0x4000;
/** The size of sun_path in sockaddr_un. */
const PATH_MAX = 108;

const sendto = libc<
  (fd: number, data: Buffer, size: number, flags: number, address: Buffer, addressSize: number) => number
>("long sendto(int fd, const void *data, size_t size, int flags, const void *address, unsigned int addressSize)");

/**
 * Sends `text` to a $NOTIFY_SOCKET address, which is a path or an abstract "@name". Returns false if the receiver's
 * queue is full and the message was dropped. Throws SwarmError if the socket is unreachable.
 */
export function sdNotify(name: string, text: string): boolean {
  const address = socketAddress(name);
  const data = Buffer.from(text);
  const fd = check(socket(AF_UNIX, DATAGRAM | FLAGS, 0), "cannot open a unix socket");
  try {
    if (sendto(fd, data, data.length, NO_SIGNAL, address, address.length) >= 0) return true;
    const errno = lastErrno();
    if (["EAGAIN", "ENOBUFS"].includes(errnoName(errno))) return false;
    throw errnoError(errno, `cannot send to the socket ${name}`);
  } finally {
    close(fd);
  }
}

/** Builds a sockaddr_un: the family, then a NUL-terminated path or a NUL-prefixed abstract name. */
export function socketAddress(name: string): Buffer {
  const isAbstract = name.startsWith("@");
  const path = Buffer.from(isAbstract ? `\0${name.slice(1)}` : `${name}\0`);
  if (!/^[@/]./.test(name) || path.length > PATH_MAX)
    throw invalid(`invalid unix socket "${name}": must be an absolute path or @NAME of at most ${PATH_MAX - 1} bytes`);
  const family = Buffer.alloc(2);
  family.writeUInt16LE(AF_UNIX);
  return Buffer.concat([family, path]);
}
