// Opens sockets for the network Worker. A socket stays in the network namespace where it was opened, whichever thread
// uses it.

import { isSwarmError } from "../../proto/base/errors.ts";
import { check, errnoName, lastErrno, libc } from "../ffi.ts";
import { ipBytes } from "../../proto/base/ip.ts";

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
  [AF_INET]: { level: 0, mtuDiscover: 10, bytes: 16, addressAt: 4 },
  [AF_INET6]: { level: 41, mtuDiscover: 23, bytes: 28, addressAt: 8 },
} as const;
/** Sets "don't fragment" and ignores the cached path MTU. */
const PMTUDISC_PROBE = 3;
const STREAM = 1;
const DATAGRAM = 2;
/** SOCK_CLOEXEC and SOCK_NONBLOCK. */
const FLAGS = 0o2000000 | 0o4000;
const BACKLOG = 64;

const socket = libc<(family: number, type: number, protocol: number) => number>(
  "int socket(int family, int type, int protocol)",
);
const bind = libc<(fd: number, address: Buffer, length: number) => number>(
  "int bind(int fd, const void *address, unsigned int length)",
);
const listen = libc<(fd: number, backlog: number) => number>("int listen(int fd, int backlog)");
const getsockname = libc<(fd: number, address: Buffer, length: Buffer) => number>(
  "int getsockname(int fd, void *address, void *length)",
);
const setsockopt = libc<(fd: number, level: number, name: number, value: Buffer, length: number) => number>(
  "int setsockopt(int fd, int level, int name, const void *value, unsigned int length)",
);
const close = libc<(fd: number) => number>("int close(int fd)");

/** Where to open a UDP and a listening TCP socket. */
export interface SocketsRequest {
  /** An IPv4 address. */
  readonly address: string;
  /** The preferred UDP port. The kernel chooses one if this is absent or in use, and always chooses the TCP port. */
  readonly udpPort?: number | undefined;
}

/** Opens a UDP and a TCP socket in the calling thread's network namespace. */
export function openSockets({ address, udpPort }: SocketsRequest): OpenedSockets {
  const udp = openAt(address, udpPort) ?? open(DATAGRAM, address);
  try {
    const tcp = open(STREAM, address, { prepare: resetOnClose });
    return { udpFd: udp.fd, udpPort: udp.port, tcpFd: tcp.fd, tcpPort: tcp.port };
  } catch (error) {
    close(udp.fd);
    throw error;
  }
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

/** Opens the socket in the calling thread's network namespace. */
export function openProbeSocket({ address, device, port = 0 }: ProbeSocketRequest): ProbeSocket {
  const prepare = (fd: number, family: Family): void => {
    const { level, mtuDiscover } = OF_FAMILY[family];
    const value = Buffer.alloc(4);
    value.writeInt32LE(PMTUDISC_PROBE);
    check(setsockopt(fd, level, mtuDiscover, value, value.length), "cannot disable fragmentation on a socket");
    if (device === undefined) return;
    const name = Buffer.from(`${device}\0`);
    check(setsockopt(fd, SOL_SOCKET, SO_BINDTODEVICE, name, name.length), `cannot bind a socket to device ${device}`);
  };
  return open(DATAGRAM, address, { port, prepare });
}

/** Opens an unbound, unconnected socket in the calling thread's network namespace. The caller must close it. */
export function openClientSocket({ protocol, family }: ClientSocketRequest): number {
  const type = protocol === "tcp" ? STREAM : DATAGRAM;
  const number = protocol === "icmp" ? IPPROTO_ICMP : 0;
  return check(socket(family === "v4" ? AF_INET : AF_INET6, type | FLAGS, number), "cannot open a socket");
}

/** Listens on a TCP port of all IPv4 addresses in the calling thread's network namespace. The caller must close it. */
export function openListener(port: number): number {
  const prepare = (fd: number): void => {
    const on = Buffer.alloc(4);
    on.writeInt32LE(1);
    check(setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, on, on.length), "cannot set SO_REUSEADDR on a socket");
  };
  return open(STREAM, "0.0.0.0", { port, prepare }).fd;
}

/**
 * Reserves a port on all IPv4 addresses by binding an idle socket in the calling thread's network namespace. The caller
 * must close it. Returns undefined if the kernel lacks the protocol, in which case no process can have the port.
 */
export function holdPort({ protocol, port }: HeldPort): number | undefined {
  const fd = socket(AF_INET, STREAM | FLAGS, protocol);
  if (fd < 0 && errnoName(lastErrno()) === "EPROTONOSUPPORT") return undefined;
  check(fd, `cannot open a socket of protocol ${protocol}`);
  const name = Buffer.alloc(OF_FAMILY[AF_INET].bytes);
  name.writeUInt16LE(AF_INET);
  name.writeUInt16BE(port, 2);
  try {
    check(bind(fd, name, name.length), `cannot bind port ${port} of protocol ${protocol}`);
    return fd;
  } catch (error) {
    close(fd);
    throw error;
  }
}

/** Opens a UDP socket on this port, or returns undefined if it is in use. */
function openAt(address: string, port: number | undefined): ReturnType<typeof open> | undefined {
  if (port === undefined) return undefined;
  try {
    return open(DATAGRAM, address, { port });
  } catch (error) {
    if (isSwarmError(error) && error.details["errno"] === "EADDRINUSE") return undefined;
    throw error;
  }
}

type Family = keyof typeof OF_FAMILY;

function open(
  type: number,
  address: string,
  { port = 0, prepare }: { readonly port?: number; readonly prepare?: (fd: number, family: Family) => void } = {},
): { readonly fd: number; readonly port: number } {
  const family = address.includes(":") ? AF_INET6 : AF_INET;
  const { addressAt, bytes } = OF_FAMILY[family];
  const fd = check(socket(family, type | FLAGS, 0), "cannot open a socket");
  try {
    prepare?.(fd, family);
    const name = Buffer.alloc(bytes);
    name.writeUInt16LE(family);
    name.writeUInt16BE(port, 2);
    name.set(ipBytes(address), addressAt);
    check(bind(fd, name, name.length), `cannot bind a socket to ${address}`);
    if (type === STREAM) check(listen(fd, BACKLOG), `cannot listen on ${address}`);
    const length = Buffer.alloc(4);
    length.writeUInt32LE(bytes);
    check(getsockname(fd, name, length), "cannot read a socket's address");
    return { fd, port: name.readUInt16BE(2) };
  } catch (error) {
    close(fd);
    throw error;
  }
}
