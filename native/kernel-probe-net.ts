// Probes for the network devices and tables that containers need by creating them in a temporary network namespace. The
// messages are defined in rtnetlink(7) and linux/netfilter/nf_tables.h.

import { closeSync, openSync } from "node:fs";
import { assert } from "../proto/base/assert.ts";
import { check, lastErrno, libc } from "./ffi.ts";

const CLONE_NEWNET = 0x40000000;
const AF_NETLINK = 16;
const SOCK_RAW_CLOEXEC = 3 | 0x80000;
const NETLINK_ROUTE = 0;
const NETLINK_NETFILTER = 12;
const SOL_SOCKET = 1;
const SO_RCVTIMEO = 20;
/** The timeout for the kernel's reply. */
const REPLY_TIMEOUT_SECONDS = 5;

const unshare = libc<(flags: number) => number>("int unshare(int flags)");
const setns = libc<(fd: number, type: number) => number>("int setns(int fd, int type)");
const openSocket = libc<(domain: number, type: number, protocol: number) => number>(
  "int socket(int domain, int type, int protocol)",
);
const setOption = libc<(fd: number, level: number, name: number, value: Uint8Array, length: number) => number>(
  "int setsockopt(int fd, int level, int name, const void *value, unsigned int length)",
);
const send = libc<(fd: number, data: Uint8Array, length: number, flags: number) => number>(
  "long send(int fd, const void *data, unsigned long length, int flags)",
);
const receive = libc<(fd: number, data: Uint8Array, length: number, flags: number) => number>(
  "long recv(int fd, void *data, unsigned long length, int flags)",
);

/**
 * Runs `work` on this thread in a temporary network namespace. `work` must be synchronous, or other code on the thread
 * would run in the namespace too. Throws if the namespace cannot be created.
 */
export function inTempNetworkNamespace<T>(work: () => T): T {
  const home = openSync("/proc/thread-self/ns/net", "r");
  try {
    check(unshare(CLONE_NEWNET), "creating a network namespace");
    try {
      return work();
    } finally {
      assert(setns(home, CLONE_NEWNET) === 0, "the thread returns to its network namespace");
    }
  } finally {
    closeSync(home);
  }
}

const REQUEST_ACK_CREATE = 0x1 | 0x4 | 0x400;
const RTM_NEWLINK = 16;
const IFLA_IFNAME = 3;
const IFLA_LINK = 5;
const IFLA_LINKINFO = 18;
const IFLA_INFO_KIND = 1;
const IFLA_INFO_DATA = 2;

const PARENT_INDEX = 2;

/** Creates a "bridge", "veth", "vxlan" or "macvlan" device and returns the errno or 0. Call it in inTempNetworkNamespace. */
export function probeLink(kind: string): number {
  if (kind !== "macvlan") return makeLink({ kind, name: "probe0" });
  // A macvlan device needs a parent device of any type.
  const errno = makeLink({ kind: "bridge", name: "parent0", index: PARENT_INDEX });
  return errno === 0 ? makeLink({ kind, name: "probe0", parent: PARENT_INDEX }) : errno;
}

interface Link {
  readonly kind: string;
  readonly name: string;
  /** If omitted, the kernel chooses one. */
  readonly index?: number;
  readonly parent?: number;
}

function makeLink({ kind, name, index = 0, parent }: Link): number {
  // struct ifinfomsg
  const head = Buffer.alloc(16);
  head.writeInt32LE(index, 4);
  // A vxlan device needs a VNI and a port (in network byte order).
  const vxlan = Buffer.concat([attribute(1, number32(1)), attribute(15, Buffer.from([4789 >> 8, 4789 & 0xff]))]);
  const data = kind === "vxlan" ? [attribute(IFLA_INFO_DATA, vxlan)] : [];
  const body = Buffer.concat([
    head,
    attribute(IFLA_IFNAME, text(name)),
    ...(parent === undefined ? [] : [attribute(IFLA_LINK, number32(parent))]),
    attribute(IFLA_LINKINFO, Buffer.concat([attribute(IFLA_INFO_KIND, text(kind)), ...data])),
  ]);
  return request(NETLINK_ROUTE, message({ type: RTM_NEWLINK, flags: REQUEST_ACK_CREATE, body }));
}

const NFNL_SUBSYS_NFTABLES = 10;
const BATCH_BEGIN = 0x10;
const BATCH_END = 0x11;
const NEWTABLE = (NFNL_SUBSYS_NFTABLES << 8) | 0;
const NEWCHAIN = (NFNL_SUBSYS_NFTABLES << 8) | 3;
const NFPROTO_IPV4 = 2;
const NF_INET_POST_ROUTING = 4;

/** Creates a table with a NAT chain and returns the errno or 0. Call it in inTempNetworkNamespace. */
export function probeTables(): number {
  const batch = (type: number): Buffer =>
    message({ type, flags: 1, body: Buffer.from([0, 0, 0, NFNL_SUBSYS_NFTABLES]) });
  const family = Buffer.from([NFPROTO_IPV4, 0, 0, 0]);
  const table = Buffer.concat([family, attribute(1, text("probe"))]);
  const hook = Buffer.concat([attribute(1, network32(NF_INET_POST_ROUTING)), attribute(2, network32(100))]);
  const chain = Buffer.concat([
    family,
    attribute(1, text("probe")),
    attribute(3, text("out")),
    attribute(4 | 0x8000, hook),
    attribute(7, text("nat")),
  ]);
  return request(
    NETLINK_NETFILTER,
    Buffer.concat([
      batch(BATCH_BEGIN),
      message({ type: NEWTABLE, flags: 0x1 | 0x400, body: table }),
      message({ type: NEWCHAIN, flags: REQUEST_ACK_CREATE, body: chain }),
      batch(BATCH_END),
    ]),
  );
}

/** Sends messages, one of which requests an ACK, and returns the errno of the first reply. */
function request(protocol: number, data: Buffer): number {
  const socket = check(openSocket(AF_NETLINK, SOCK_RAW_CLOEXEC, protocol), "opening a netlink socket");
  try {
    const timeout = Buffer.alloc(16);
    timeout.writeBigInt64LE(BigInt(REPLY_TIMEOUT_SECONDS), 0);
    check(setOption(socket, SOL_SOCKET, SO_RCVTIMEO, timeout, timeout.length), "setting a netlink socket timeout");
    check(send(socket, data, data.length, 0), "sending a netlink message");
    const answer = Buffer.alloc(8192);
    if (receive(socket, answer, answer.length, 0) < 0) return lastErrno();
    // struct nlmsghdr, then struct nlmsgerr, whose first word is 0 or a negative errno.
    return -answer.readInt32LE(16);
  } finally {
    closeSync(socket);
  }
}

function message(options: { readonly type: number; readonly flags: number; readonly body: Buffer }): Buffer {
  const header = Buffer.alloc(16);
  header.writeUInt32LE(16 + options.body.length, 0);
  header.writeUInt16LE(options.type, 4);
  header.writeUInt16LE(options.flags, 6);
  return Buffer.concat([header, options.body]);
}

/** Encodes a struct nlattr and its data, padded to a multiple of four bytes. */
function attribute(type: number, data: Buffer): Buffer {
  const whole = Buffer.alloc((4 + data.length + 3) & ~3);
  whole.writeUInt16LE(4 + data.length, 0);
  whole.writeUInt16LE(type, 2);
  data.copy(whole, 4);
  return whole;
}

function text(value: string): Buffer {
  return Buffer.from(`${value}\0`);
}

function number32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32LE(value);
  return bytes;
}

function network32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes;
}
