// The libc functions that several modules call. The others are declared where they are used.

import { libc } from "./ffi.ts";

type Transfer = (fd: number, data: Uint8Array, length: number, flags: number) => number;

export const socket: (family: number, type: number, protocol: number) => number = libc(
  "int socket(int family, int type, int protocol)",
);
export const setsockopt: (fd: number, level: number, name: number, value: ArrayBufferView, length: number) => number =
  libc("int setsockopt(int fd, int level, int name, const void *value, unsigned int length)");
export const getsockname: (fd: number, address: Buffer, length: ArrayBufferView) => number = libc(
  "int getsockname(int fd, void *address, void *length)",
);
export const send: Transfer = libc("long send(int fd, const void *data, size_t length, int flags)");
export const recv: Transfer = libc("long recv(int fd, void *data, size_t length, int flags)");
export const close: (fd: number) => number = libc("int close(int fd)");
