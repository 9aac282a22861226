// Postpones heartbeat failures while many nodes are registering, as after an election or a network outage. A silent
// node is then probably queued behind the others, and moving its tasks would slow the leader further. Host probes still
// find dead hosts among the registered nodes.

import type { Clock } from "../../../../proto/base/clock.ts";
import { extraRegistrationMs } from "../../../../proto/model/registration.ts";

/** The grace applies while this many different nodes have registered recently. */
const NODES_MIN = 10;
const WINDOW_PERIODS = 3;
/** Three minutes with the default heartbeat period. */
const EXTENSIONS_MAX = 36;

export class ReconnectGrace {
  readonly #clock: Clock;
  readonly #nodeCount: () => number;
  /** The latest arrivals, oldest first, with monotonic times. */
  #arrivals: readonly { readonly nodeId: string; readonly atMs: number }[] = [];
  /** By node id, since the node's last heartbeat. */
  readonly #extensions = new Map<string, number>();

  constructor(clock: Clock, nodeCount: () => number) {
    this.#clock = clock;
    this.#nodeCount = nodeCount;
  }

  arrived(nodeId: string): void {
    const others = this.#arrivals.filter((each) => each.nodeId !== nodeId);
    this.#arrivals = [...others, { nodeId, atMs: this.#clock.monotonicMs() }].slice(-NODES_MIN);
  }

  isActive(periodMs: number): boolean {
    // An agent that timed out in the queue may try an unresponsive manager before it returns.
    const windowMs = periodMs * WINDOW_PERIODS + extraRegistrationMs(this.#nodeCount());
    return this.#clock.monotonicMs() - (this.#arrivals.at(-NODES_MIN)?.atMs ?? -Infinity) < windowMs;
  }

  /** Returns whether the node gets one more heartbeat period. */
  extend(nodeId: string, periodMs: number): boolean {
    const count = (this.#extensions.get(nodeId) ?? 0) + 1;
    this.#extensions.set(nodeId, count);
    return this.isActive(periodMs) && count <= EXTENSIONS_MAX;
  }

  /** Call this after a heartbeat, and when the node is removed. */
  reset(nodeId: string): void {
    this.#extensions.delete(nodeId);
  }
}
