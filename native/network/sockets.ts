// Configures and binds the sockets that the network thread opens. A socket stays in the network namespace where it was
// opened, whichever thread uses it.

import { hasErrno } from "../../proto/base/errors.ts";
import { check, libc } from "../ffi.ts";
import { familyOf, ipBytes } from "../../proto/base/ip.ts";
import { getsockname, setsockopt } from "../libc.ts";

/** File descriptors with their bound ports. The caller must close them. */
export interface OpenedSockets {
  readonly udpFd: number;
  readonly udpPort: number;
  readonly tcpFd: number;
  readonly tcpPort: number;
}

/** Requests a UDP socket whose packets are never fragmented. */
export interface ProbeSocketRequest {
  /** The IPv4 or IPv6 address to bind. */
  readonly address: string;
  /** Bind to this interface, overriding the routing table. */
  readonly device?: string;
  /** The kernel chooses one if this is absent. */
  readonly port?: number;
}

/** A file descriptor with the port that the kernel chose. The caller must close it. */
export interface ProbeSocket {
  readonly fd: number;
  readonly port: number;
}

/** Requests a client socket. */
export interface ClientSocketRequest {
  /** "icmp" is an IPv4 ping socket, which net.ipv4.ping_group_range must allow. */
  readonly protocol: "udp" | "tcp" | "icmp";
  readonly family: "v4" | "v6";
}

/** A port of a protocol that Node.js has no sockets for. */
export interface HeldPort {
  /** The IP protocol number: 132 for SCTP. */
  readonly protocol: number;
  readonly port: number;
}

const AF_INET = 2;
const AF_INET6 = 10;
const SOL_SOCKET = 1;
const IPPROTO_ICMP = 1;
const SO_REUSEADDR = 2;
const SO_LINGER = 13;
const SO_BINDTODEVICE = 25;
/** Per family: the socket option level, the IP_MTU_DISCOVER number, and the size and address offset of its sockaddr. */
const OF_FAMILY = {
  v4: { domain: AF_INET, level: 0, mtuDiscover: 10, bytes: 16, addressAt: 4 },
  v6: { domain: AF_INET6, level: 41, mtuDiscover: 23, bytes: 28, addressAt: 8 },
} as const;
/** Sets "don't fragment" and ignores the cached path MTU. */
const PMTUDISC_PROBE = 3;
const STREAM = 1;
const DATAGRAM = 2;
/** SOCK_CLOEXEC and SOCK_NONBLOCK. */
const FLAGS = 0o2000000 | 0o4000;
const BACKLOG = 64;

const bind = libc<(fd: number, address: Buffer, length: number) => number>(
  "int bind(int fd, const void *address, unsigned int length)",
);
const listen = libc<(fd: number, backlog: number) => number>("int listen(int fd, int backlog)");

/** Where to open a UDP and a listening TCP socket. */
export interface SocketsRequest {
  /** An IPv4 address. */
  readonly address: string;
  /** The preferred UDP port. The kernel chooses one if this is absent or in use, and always chooses the TCP port. */
  readonly udpPort?: number | undefined;
}

export type SocketArguments = readonly [family: number, type: number, protocol: number];

/** A number is the IP protocol of a stream socket. */
export function socketArguments({
  protocol,
  family,
}: {
  readonly protocol: ClientSocketRequest["protocol"] | number;
  readonly family: ClientSocketRequest["family"];
}): SocketArguments {
  const { domain } = OF_FAMILY[family];
  if (typeof protocol === "number") return [domain, STREAM | FLAGS, protocol];
  return [domain, (protocol === "tcp" ? STREAM : DATAGRAM) | FLAGS, protocol === "icmp" ? IPPROTO_ICMP : 0];
}

export function bindSockets(
  { udpFd, tcpFd }: Pick<OpenedSockets, "udpFd" | "tcpFd">,
  { address, udpPort = 0 }: SocketsRequest,
): OpenedSockets {
  resetOnClose(tcpFd);
  return { udpFd, udpPort: bindPreferred(udpFd, address, udpPort), tcpFd, tcpPort: listenOn(tcpFd, address, 0) };
}

/**
 * Makes the connections of a listener end with a reset. If the server dies during a DNS query, glibc asks again after a
 * reset, but not after an orderly close.
 */
function resetOnClose(fd: number): void {
  const linger = Buffer.alloc(8);
  linger.writeInt32LE(1);
  check(setsockopt(fd, SOL_SOCKET, SO_LINGER, linger, linger.length), "cannot set SO_LINGER on a socket");
}

export function bindProbe(fd: number, { address, device, port = 0 }: ProbeSocketRequest): ProbeSocket {
  const { level, mtuDiscover } = OF_FAMILY[familyOf(address)];
  const value = Buffer.alloc(4);
  value.writeInt32LE(PMTUDISC_PROBE);
  check(setsockopt(fd, level, mtuDiscover, value, value.length), "cannot disable fragmentation on a socket");
  if (device !== undefined) {
    const name = Buffer.from(`${device}\0`);
    check(setsockopt(fd, SOL_SOCKET, SO_BINDTODEVICE, name, name.length), `cannot bind a socket to device ${device}`);
  }
  return { fd, port: bindTo(fd, address, port) };
}

/** Listens on a TCP port of all IPv4 addresses. Returns `fd`. */
export function bindListener(fd: number, { port }: { readonly port: number }): number {
  const on = Buffer.alloc(4);
  on.writeInt32LE(1);
  check(setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, on, on.length), "cannot set SO_REUSEADDR on a socket");
  listenOn(fd, "0.0.0.0", port);
  return fd;
}

/** Reserves a port on all IPv4 addresses by binding an idle socket. Returns `fd`. */
export function bindHeldPort(fd: number, { protocol, port }: HeldPort): number {
  const name = socketAddress("0.0.0.0", port);
  check(bind(fd, name, name.length), `cannot bind port ${port} of protocol ${protocol}`);
  return fd;
}

/** Lets the kernel choose a port if this one is in use. */
function bindPreferred(fd: number, address: string, port: number): number {
  try {
    return bindTo(fd, address, port);
  } catch (error) {
    if (hasErrno(error, "EADDRINUSE")) return bindTo(fd, address, 0);
    throw error;
  }
}

function listenOn(fd: number, address: string, port: number): number {
  const bound = bindTo(fd, address, port);
  check(listen(fd, BACKLOG), `cannot listen on ${address}`);
  return bound;
}

/** Returns the bound port. */
function bindTo(fd: number, address: string, port: number): number {
  const name = socketAddress(address, port);
  check(bind(fd, name, name.length), `cannot bind a socket to ${address}`);
  const length = Buffer.alloc(4);
  length.writeUInt32LE(name.length);
  check(getsockname(fd, name, length), "cannot read a socket's address");
  return name.readUInt16BE(2);
}

function socketAddress(address: string, port: number): Buffer {
  const { addressAt, bytes, domain } = OF_FAMILY[familyOf(address)];
  const name = Buffer.alloc(bytes);
  name.writeUInt16LE(domain);
  name.writeUInt16BE(port, 2);
  name.set(ipBytes(address), addressAt);
  return name;
}
