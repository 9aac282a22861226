// A netlink socket on the calling thread, for the small batches of the kernel checks. Its calls can block on the
// kernel's network lock, so everything else uses the network thread.

import { check } from "../ffi.ts";
import { close, recv, send, setsockopt, socket } from "../libc.ts";
import { type NetlinkBatch, answersOf, encodeBatch } from "./netlink-batch.ts";
import { type NetlinkMessage, type ReceivedMessage, decodeMessages } from "./netlink-bytes.ts";
import { NetlinkReplies } from "./netlink-replies.ts";

export { NETLINK_NETFILTER } from "./netlink-replies.ts";

const AF_NETLINK = 16;
const SOCK_RAW_CLOEXEC = 3 | 0x80000;
const MSG_DONTWAIT = 0x40;
const SOL_NETLINK = 270;
const NETLINK_EXT_ACK = 11;
const NETLINK_CAP_ACK = 10;
const RECEIVE_BYTES = 262_144;

export class NetlinkSocket {
  readonly #fd: number;
  readonly #protocol: number;
  #sequence = 1;

  /** The socket stays in the calling thread's current network namespace. */
  constructor(protocol: number) {
    this.#protocol = protocol;
    this.#fd = check(socket(AF_NETLINK, SOCK_RAW_CLOEXEC, protocol), "cannot open a netlink socket");
    const on = Buffer.from([1, 0, 0, 0]);
    check(setsockopt(this.#fd, SOL_NETLINK, NETLINK_EXT_ACK, on, 4), "cannot enable extended netlink acknowledgements");
    check(setsockopt(this.#fd, SOL_NETLINK, NETLINK_CAP_ACK, on, 4), "cannot enable capped netlink acknowledgements");
  }

  close(): void {
    check(close(this.#fd), "cannot close a netlink socket");
  }

  /** Sends the messages together. See `answersOf` for the result. */
  run(messages: readonly NetlinkMessage[]): readonly ReceivedMessage[] {
    for (let attempts = 1; ; attempts += 1) {
      const batch = encodeBatch(this.#protocol, messages, this.#sequence);
      this.#sequence += messages.length;
      const replies = this.#exchange(batch);
      if (!replies.isInterrupted || attempts === batch.attempts) return answersOf(replies);
    }
  }

  #exchange(batch: NetlinkBatch): NetlinkReplies {
    check(send(this.#fd, batch.bytes, batch.bytes.length, 0), "cannot send a netlink request");
    const replies = new NetlinkReplies(batch);
    const received = Buffer.alloc(RECEIVE_BYTES);
    while (!replies.isComplete) {
      const length = check(recv(this.#fd, received, received.length, MSG_DONTWAIT), "cannot receive a netlink reply");
      for (const message of decodeMessages(received.subarray(0, length))) replies.take(message);
    }
    return replies;
  }
}
