// Where a socket that this process inherited is bound, which Node does not say of unix sockets.

import { check, libc } from "./ffi.ts";

const AF_UNIX = 1;
const ADDRESS_BYTES = 128;

const getsockname = libc<(fd: number, address: Buffer, size: Uint32Array) => number>(
  "int getsockname(int fd, void *address, void *size)",
);

/** A path, or "@name" for one without a file; undefined for a socket of another family. Throws SwarmError for what is no socket. */
export function socketPath(fd: number): string | undefined {
  const address = Buffer.alloc(ADDRESS_BYTES);
  check(getsockname(fd, address, Uint32Array.of(ADDRESS_BYTES)), `cannot use the inherited file ${fd} as a socket`);
  if (address.readUInt16LE() !== AF_UNIX) return undefined;
  return address.toString("utf8", 2, address.indexOf(0, 3)).replace("\0", "@");
}
