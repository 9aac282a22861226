// A netlink socket that sends a batch and reads until every message is answered. Only the network Worker may use it,
// because its calls can block on the kernel's network lock.

import { SwarmError } from "../../proto/base/errors.ts";
import { check, errnoError, errnoName, lastErrno, libc } from "../ffi.ts";
import { NetlinkReplies } from "./netlink-replies.ts";
import { FLAGS, type NetlinkMessage, type ReceivedMessage, decodeMessages, encodeMessage } from "./netlink-bytes.ts";

export { NETLINK_GENERIC, NETLINK_NETFILTER, NETLINK_ROUTE, NETLINK_SOCK_DIAG } from "./netlink-replies.ts";

const AF_NETLINK = 16;
const SOCK_RAW_CLOEXEC = 3 | 0x80000;
const SOL_SOCKET = 1;
const SO_RCVTIMEO = 20;
const SO_SNDBUFFORCE = 32;
const SO_RCVBUFFORCE = 33;
const SOL_NETLINK = 270;
const NETLINK_EXT_ACK = 11;
const NETLINK_CAP_ACK = 10;
const RECEIVE_BYTES = 262_144;
/** The initial size of the socket's buffers. They grow for a larger batch. */
const SOCKET_BYTES = 4_194_304;
/** What an acknowledgement takes of the receive buffer. The kernel queues those of a batch before any can be read. */
const ACK_BYTES = 1_024;
/** Attempts at a dump that keeps being interrupted by changes. */
const DUMP_TRIES_MAX = 20;
const SIGNALS_MAX = 1_000;
/** The timeout for one reply from the kernel, in seconds. */
const ANSWER_S = 10;

const socket = libc<(family: number, type: number, protocol: number) => number>(
  "int socket(int family, int type, int protocol)",
);
const setsockopt = libc<(fd: number, level: number, name: number, value: Buffer, length: number) => number>(
  "int setsockopt(int fd, int level, int name, const void *value, unsigned int length)",
);
const send = libc<(fd: number, data: Buffer, length: number, flags: number) => number>(
  "long send(int fd, const void *data, size_t length, int flags)",
);
const recv = libc<(fd: number, data: Buffer, length: number, flags: number) => number>(
  "long recv(int fd, void *data, size_t length, int flags)",
);
const close = libc<(fd: number) => number>("int close(int fd)");

/** Shared by all sockets of this thread. Data is copied out before the next receive. */
const received: Buffer = Buffer.alloc(RECEIVE_BYTES);

export class NetlinkSocket {
  readonly #fd: number;
  readonly #protocol: number;
  #sequence = 1;
  #bufferBytes = 0;

  /** The socket stays in the calling thread's current network namespace. */
  constructor(protocol: number) {
    this.#protocol = protocol;
    this.#fd = check(socket(AF_NETLINK, SOCK_RAW_CLOEXEC, protocol), "cannot open a netlink socket");
    const on = Buffer.from([1, 0, 0, 0]);
    const timeout = Buffer.alloc(16);
    timeout.writeBigInt64LE(BigInt(ANSWER_S), 0);
    check(setsockopt(this.#fd, SOL_NETLINK, NETLINK_EXT_ACK, on, 4), "cannot enable extended netlink acknowledgements");
    check(setsockopt(this.#fd, SOL_NETLINK, NETLINK_CAP_ACK, on, 4), "cannot enable capped netlink acknowledgements");
    check(setsockopt(this.#fd, SOL_SOCKET, SO_RCVTIMEO, timeout, 16), "cannot set the netlink receive timeout");
    this.#reserve(SOCKET_BYTES);
  }

  /** Hands the file descriptor to the caller, which must close it. */
  release(): number {
    return this.#fd;
  }

  close(): void {
    check(close(this.#fd), "cannot close a netlink socket");
  }

  /**
   * Sends the messages together and returns all replies except acknowledgements. Throws the first error, with the errno
   * name in `details.errno`. An interrupted dump is retried, and throws Unavailable if it never completes.
   */
  run(messages: readonly NetlinkMessage[]): readonly ReceivedMessage[] {
    const onlyLists = messages.every((message) => (message.flags & FLAGS.DUMP) === FLAGS.DUMP);
    for (let tries = 1; tries <= DUMP_TRIES_MAX; tries += 1) {
      const answers = this.#exchange(messages);
      const found = answers.all();
      if (!answers.isInterrupted) return found;
      // A batch that also makes changes must not be repeated.
      if (!onlyLists) break;
    }
    throw new SwarmError("Unavailable", "netlink dump was interrupted by concurrent changes; try again");
  }

  /** The sizes are only limits, so unused room costs no memory. */
  #reserve(bufferBytes: number): void {
    if (bufferBytes <= this.#bufferBytes) return;
    const bytes = Buffer.alloc(4);
    bytes.writeInt32LE(bufferBytes);
    check(setsockopt(this.#fd, SOL_SOCKET, SO_SNDBUFFORCE, bytes, 4), "cannot set the netlink send buffer size");
    check(setsockopt(this.#fd, SOL_SOCKET, SO_RCVBUFFORCE, bytes, 4), "cannot set the netlink receive buffer size");
    this.#bufferBytes = bufferBytes;
  }

  #exchange(messages: readonly NetlinkMessage[]): NetlinkReplies {
    const waiting = new Map<number, NetlinkMessage>();
    const first = this.#sequence;
    const batch = Buffer.concat(
      messages.map((message) => {
        const sequence = this.#sequence++;
        if ((message.flags & (FLAGS.ACK | FLAGS.DUMP)) !== 0) waiting.set(sequence, message);
        return encodeMessage(message, sequence);
      }),
    );
    this.#reserve(Math.max(batch.length, waiting.size * ACK_BYTES));
    check(send(this.#fd, batch, batch.length, 0), "cannot send a netlink request");
    const answers = new NetlinkReplies({ protocol: this.#protocol, waiting, first });
    while (!answers.isComplete) for (const message of decodeMessages(this.#receive())) answers.take(message);
    return answers;
  }

  #receive(): Buffer {
    for (let tries = 1; ; tries += 1) {
      const length = recv(this.#fd, received, received.length, 0);
      if (length >= 0) return received.subarray(0, length);
      const errno = lastErrno();
      // A signal to the process can interrupt any of its threads.
      if (errnoName(errno) === "EINTR" && tries < SIGNALS_MAX) continue;
      throw errnoError(errno, "cannot receive a netlink reply");
    }
  }
}
