// Decides from heartbeats whether a node is nearly out of memory. Only a change is stored. The stored flag selects the
// threshold, so neither a new leader nor a restarted daemon makes the alert flap.

import type { Clock } from "../../../proto/base/clock.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";
import type { Write } from "./batch-writer.ts";
import { nodeMemory } from "./node-writes.ts";

const NEARLY_FULL_PERCENT = 90;
const RECOVERED_PERCENT = 85;
/** Shorter peaks, such as those of a build, are ignored. */
const SUSTAINED_MS = 60_000;

export class MemoryPressure {
  readonly #clock: Clock;
  /** By session. */
  readonly #highSinceMs = new WeakMap<object, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns the writes that a heartbeat calls for. */
  take(session: object, node: NormalizedNode, usedPercent: number = 0): readonly Write[] {
    const nowMs = this.#clock.monotonicMs();
    const sinceMs = this.#highSinceMs.get(session) ?? nowMs;
    this.#highSinceMs.delete(session);
    if (node.memoryNearlyFull === true) return usedPercent < RECOVERED_PERCENT ? [nodeMemory(node.id, undefined)] : [];
    if (usedPercent < NEARLY_FULL_PERCENT) return [];
    this.#highSinceMs.set(session, sinceMs);
    return nowMs - sinceMs >= SUSTAINED_MS ? [nodeMemory(node.id, true)] : [];
  }
}
