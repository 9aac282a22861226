// How large the replicas of a home can become. Each says so whenever it pulls, so growth needs no leader.

import { statfs } from "node:fs/promises";
import { roomOnDisk } from "../../../../proto/base/disk-space.ts";
import { imageBytes } from "../image.ts";
import { DISK_PERCENT_MAX } from "./plan.ts";

/** The size that the copy in that directory could grow to on this node. */
export async function largestSizeOf(dir: string): Promise<number> {
  return (await imageBytes(dir)) + roomOnDisk(await statfs(dir), DISK_PERCENT_MAX);
}

/** A replica that has stopped pulling is gone, and must not limit the home. */
const GRACE_MS = 15_000;

export class ReplicaRoom {
  /** By node ID. The times are monotonic. */
  readonly #peers = new Map<string, { readonly bytes: number; readonly untilMs: number }>();

  /** It holds until `expectAt`. */
  note(peer: string, bytes: number): void {
    this.#peers.set(peer, { bytes, untilMs: Infinity });
  }

  /** Call it after a transfer, with the time at which the next one is due. */
  expectAt(peer: string, dueMs: number): void {
    const known = this.#peers.get(peer);
    if (known !== undefined) this.#peers.set(peer, { ...known, untilMs: dueMs + GRACE_MS });
  }

  /** Undefined if no replica is known. */
  leastBytes(nowMs: number): number | undefined {
    for (const [peer, { untilMs }] of this.#peers) if (untilMs <= nowMs) this.#peers.delete(peer);
    return this.#peers.size === 0 ? undefined : Math.min(...this.#peers.values().map(({ bytes }) => bytes));
  }
}
