// A client for a Unix datagram socket, which Node does not offer. It never blocks.

import { closeSync } from "node:fs";
import { constants } from "node:os";

import { check, errnoError, lastErrno, libc } from "./ffi.ts";
import { send, socket } from "./libc.ts";

const AF_UNIX = 1;
/** SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC */
const TYPE = 2 | 0x800 | 0x80000;
/** The size of struct sockaddr_un. */
const ADDRESS_BYTES = 110;

const connect = libc<(fd: number, address: Buffer, length: number) => number>(
  "int connect(int, const void *, unsigned int)",
);

export interface DatagramClient {
  /** Returns false if the receiver's queue is full. Throws if the receiver is gone. */
  send(message: Buffer): boolean;
  close(): void;
}

/** Throws if nothing is bound to the path, which must be at most 107 bytes long. */
export function connectDatagram(path: string): DatagramClient {
  const address = Buffer.alloc(ADDRESS_BYTES);
  address.writeUInt16LE(AF_UNIX);
  address.write(path, 2, ADDRESS_BYTES - 3);
  const fd = check(socket(AF_UNIX, TYPE, 0), "creating a socket");
  if (connect(fd, address, address.length) < 0) {
    const errno = lastErrno();
    closeSync(fd);
    throw errnoError(errno, `connecting to ${path}`);
  }
  return {
    send(message) {
      if (send(fd, message, message.length, 0) >= 0) return true;
      const errno = lastErrno();
      if (errno === constants.errno.EAGAIN) return false;
      throw errnoError(errno, `sending to ${path}`);
    },
    close: () => closeSync(fd),
  };
}
