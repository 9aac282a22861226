// A pair of connected Unix sockets within this process.

import { Socket } from "node:net";
import { check, libc } from "./ffi.ts";

const socketpair = libc<(family: number, type: number, protocol: number, fds: number[]) => number>(
  "int socketpair(int family, int type, int protocol, _Out_ int *fds)",
);

const AF_UNIX = 1;
/** SOCK_STREAM and SOCK_CLOEXEC. */
const STREAM = 1 | 0o2000000;

export function descriptorPair(): readonly [number, number] {
  const pair: [number, number] = [0, 0];
  check(socketpair(AF_UNIX, STREAM, 0, pair), "creating a socket pair");
  return pair;
}

/** Either end can half-close. */
export function socketPair(): readonly [Socket, Socket] {
  const [first, second] = descriptorPair();
  return [new Socket({ fd: first, allowHalfOpen: true }), new Socket({ fd: second, allowHalfOpen: true })];
}
