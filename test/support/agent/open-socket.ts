// Opens sockets as the network thread does, but synchronously.

import { check, libc } from "../../../native/ffi.ts";
import { socketArguments } from "../../../native/network/sockets.ts";

const socket = libc<(family: number, type: number, protocol: number) => number>(
  "int socket(int family, int type, int protocol)",
);

/** Returns an unbound IPv4 socket. The caller must close it. */
export function openSocket(protocol: "udp" | "tcp"): number {
  return check(socket(...socketArguments({ protocol, family: "v4" })), "cannot open a socket");
}
