// A batch of netlink messages that are sent together, and the interpretation of its replies. Does no I/O.

import { unavailable } from "../../proto/base/errors.ts";
import { FLAGS, type NetlinkMessage, type ReceivedMessage, decodeMessages, encodeMessage } from "./netlink-bytes.ts";
import { NetlinkReplies } from "./netlink-replies.ts";

/** Attempts at a dump that keeps being interrupted by changes. */
const DUMP_ATTEMPTS_MAX = 20;

export interface NetlinkBatch {
  readonly protocol: number;
  /** The sequence number of the first message. */
  readonly first: number;
  readonly bytes: Buffer;
  /** The messages that expect a reply, by sequence number. */
  readonly waiting: ReadonlyMap<number, NetlinkMessage>;
  /** How often it may be sent. A batch that makes changes must not be repeated. */
  readonly attempts: number;
}

export function encodeBatch(protocol: number, messages: readonly NetlinkMessage[], first = 1): NetlinkBatch {
  const waiting = new Map<number, NetlinkMessage>();
  const encoded = messages.map((message, index) => {
    if ((message.flags & (FLAGS.ACK | FLAGS.DUMP)) !== 0) waiting.set(first + index, message);
    return encodeMessage(message, first + index);
  });
  const onlyLists = messages.every((message) => (message.flags & FLAGS.DUMP) === FLAGS.DUMP);
  return { protocol, first, bytes: Buffer.concat(encoded), waiting, attempts: onlyLists ? DUMP_ATTEMPTS_MAX : 1 };
}

export function collectReplies(batch: NetlinkBatch, received: Buffer): NetlinkReplies {
  const replies = new NetlinkReplies(batch);
  for (const message of decodeMessages(received)) replies.take(message);
  return replies;
}

/**
 * Returns all replies except acknowledgements. Throws the first error, with the errno name in `details.errno`, or
 * Unavailable for an interrupted dump.
 */
export function answersOf(replies: NetlinkReplies): readonly ReceivedMessage[] {
  const answers = replies.all();
  if (replies.isInterrupted) throw unavailable("netlink dump was interrupted by concurrent changes; try again");
  return answers;
}
