// Collects the kernel's replies to a batch of netlink messages until all are answered. An error reply becomes a
// SwarmError that includes the kernel's message. Does no I/O.

import { SwarmError } from "../../proto/base/errors.ts";
import { errnoError } from "../ffi.ts";
import { type NetlinkMessage, type ReceivedMessage, decodeAttributes, text } from "./netlink-bytes.ts";

/** Netlink socket protocols. */
export const NETLINK_ROUTE = 0;
export const NETLINK_SOCK_DIAG = 4;
export const NETLINK_NETFILTER = 12;
export const NETLINK_GENERIC = 16;

const TYPE_ERROR = 2;
const TYPE_DONE = 3;
const FLAG_ACK_TLVS = 0x200;
const FLAG_DUMP_INTERRUPTED = 0x10;
const ERROR_TEXT = 1;
const NETLINK_HEADER_BYTES = 16;

export class NetlinkReplies {
  readonly #protocol: number;
  readonly #waiting: Map<number, NetlinkMessage>;
  readonly #first: number;
  readonly #answers: ReceivedMessage[] = [];
  #error: SwarmError | undefined;
  #isInterrupted = false;

  /**
   * `waiting` holds the messages that expect a reply, by sequence number. `first` is the batch's first sequence number.
   */
  constructor(options: {
    readonly protocol: number;
    readonly waiting: ReadonlyMap<number, NetlinkMessage>;
    readonly first: number;
  }) {
    this.#protocol = options.protocol;
    this.#waiting = new Map(options.waiting);
    this.#first = options.first;
  }

  /** If nftables rejects a batch as a whole, it may not reply to each message. */
  get isComplete(): boolean {
    return this.#waiting.size === 0 || this.#error?.details["whole"] === "yes";
  }

  /** The data changed during the dump, so entries may be missing or duplicated. */
  get isInterrupted(): boolean {
    return this.#isInterrupted;
  }

  take(message: ReceivedMessage): void {
    // Skip leftovers from an exchange that ended early.
    if (message.sequence < this.#first) return;
    // The interrupted flag may be set only on the final message, if no entry followed the change.
    const isEnd = message.type === TYPE_DONE || message.type === TYPE_ERROR;
    if (message.type !== TYPE_ERROR && (message.flags & FLAG_DUMP_INTERRUPTED) !== 0) this.#isInterrupted = true;
    if (!isEnd) {
      this.#answers.push(message);
      return;
    }
    this.#error ??= this.#errorOf(message);
    this.#waiting.delete(message.sequence);
  }

  /** Returns all replies except acknowledgements. Throws the first error, with the errno name in `details.errno`. */
  all(): readonly ReceivedMessage[] {
    if (this.#error !== undefined) throw this.#error;
    return this.#answers;
  }

  #errorOf({ flags, payload, sequence }: ReceivedMessage): SwarmError | undefined {
    const code = payload.length >= 4 ? payload.readInt32LE(0) : 0;
    if (code === 0) return undefined;
    // The error code is followed by the request's header and then the kernel's message.
    const words =
      (flags & FLAG_ACK_TLVS) === 0
        ? ""
        : text(decodeAttributes(payload.subarray(4 + NETLINK_HEADER_BYTES)).get(ERROR_TEXT));
    const requested = this.#waiting.get(sequence);
    const what = requested === undefined ? "a batch" : nameOf(this.#protocol, requested.type);
    const error = errnoError(-code, `the kernel rejected ${what}${words === "" ? "" : ` (${words})`}`);
    return new SwarmError(error.code, error.message, {
      details: { ...error.details, ...(requested === undefined ? { whole: "yes" } : {}) },
    });
  }
}

/** Message types are numbered per protocol. Netfilter types have their subsystem in the upper byte. */
const NAMES: Readonly<Record<number, Readonly<Record<number, string>>>> = {
  [NETLINK_ROUTE]: {
    16: "creating or changing a link",
    17: "removing a link",
    18: "listing links",
    20: "adding an address",
    21: "removing an address",
    22: "listing addresses",
    24: "adding a route",
    25: "removing a route",
    26: "listing routes",
    28: "adding a neighbour",
    29: "removing a neighbour",
    30: "listing neighbours",
    32: "adding a routing rule",
    33: "removing a routing rule",
    34: "listing routing rules",
    88: "assigning a network namespace ID",
    90: "looking up a network namespace ID",
  },
  [NETLINK_SOCK_DIAG]: { 20: "listing sockets", 21: "closing a socket" },
};
const SUBSYSTEMS: Readonly<Record<number, string>> = { 1: "connection tracking", 3: "packet queues", 10: "nf_tables" };

/** Describes a request for error messages. */
function nameOf(protocol: number, type: number): string {
  if (protocol === NETLINK_NETFILTER)
    return `${SUBSYSTEMS[type >> 8] ?? `netfilter subsystem ${type >> 8}`} message ${type & 0xff}`;
  return NAMES[protocol]?.[type] ?? `message ${type} of netlink protocol ${protocol}`;
}
