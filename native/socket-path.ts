// Finds the address of an inherited Unix socket, which Node does not expose.

import { check } from "./ffi.ts";
import { getsockname } from "./libc.ts";

const AF_UNIX = 1;
const ADDRESS_BYTES = 128;

/** Returns a path, an abstract "@name", or undefined for other socket families. Throws if `fd` is not a socket. */
export function socketPath(fd: number): string | undefined {
  const address = Buffer.alloc(ADDRESS_BYTES);
  check(
    getsockname(fd, address, Uint32Array.of(ADDRESS_BYTES)),
    `cannot use inherited file descriptor ${fd} as a socket`,
  );
  if (address.readUInt16LE() !== AF_UNIX) return undefined;
  return address.toString("utf8", 2, address.indexOf(0, 3)).replace("\0", "@");
}
