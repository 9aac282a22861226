// The send queue for one peer, limited in messages and bytes. When it is full, messages are dropped and Raft retries.
// An append without entries only carries the commit index, so the next append replaces it.

import type { Message } from "raft-ts";
import { messageBytes } from "./raft-wire.ts";

const MESSAGES_MAX = 4_096;
const BYTES_MAX = 64 * 1_048_576;
/** Per frame. A single message may be larger, and gRPC accepts up to 4 MiB. */
const FRAME_BYTES_MAX = 1_048_576;

export class Outbox {
  #messages: { readonly message: Message; readonly bytes: number }[] = [];
  #bytes = 0;

  get isEmpty(): boolean {
    return this.#messages.length === 0;
  }

  /** Whether the queue holds only empty appends, which can briefly wait for one with entries. */
  get canWait(): boolean {
    return this.#messages.length > 0 && this.#messages.every(({ message }) => isBare(message));
  }

  /** Returns false if the queue is full. */
  add(message: Message): boolean {
    this.#dropBare(message);
    const bytes = messageBytes(message);
    if (this.#messages.length >= MESSAGES_MAX || this.#bytes + bytes > BYTES_MAX) return false;
    this.#messages.push({ message, bytes });
    this.#bytes += bytes;
    return true;
  }

  /** Removes and returns the oldest messages that fit in one frame, and at least one if there are any. */
  take(): readonly Message[] {
    let count = 0;
    let bytes = 0;
    for (const each of this.#messages) {
      if (count > 0 && bytes + each.bytes > FRAME_BYTES_MAX) break;
      bytes += each.bytes;
      count += 1;
    }
    this.#bytes -= bytes;
    return this.#messages.splice(0, count).map((each) => each.message);
  }

  /** Drops the last queued message if the incoming one supersedes it. */
  #dropBare(coming: Message): void {
    const newest = this.#messages.at(-1);
    if (newest === undefined || !isBare(newest.message) || coming.type !== "app") return;
    const { term, index, commit } = newest.message;
    if (coming.term !== term || coming.index < index || coming.commit < commit) return;
    this.#bytes -= newest.bytes;
    this.#messages.pop();
  }

  clear(): void {
    this.#messages = [];
    this.#bytes = 0;
  }
}

function isBare({ type, entries }: Message): boolean {
  return type === "app" && entries.length === 0;
}
