// Finds out which absent managers wait for their unlock key. Probes start before a node is down, so that the first
// alert already has the reason.

import type { Clock } from "../../../../proto/base/clock.ts";
import type { Store } from "../../../persistence/store/store.ts";

/** Whether the manager at host:port claims to be locked. Never rejects. */
export type LockProbe = (addr: string, signal: AbortSignal) => Promise<boolean>;

const PROBE_MS = 2_000;
/**
 * How long a node counts as locked after it claims to be. This covers the time from an unlock to the node's session,
 * and limits how often forged responses can raise an alert.
 */
const VALID_MS = 30_000;

interface LockedManagersOptions {
  readonly store: Store;
  readonly clock: Clock;
  readonly probe: LockProbe;
  readonly onProbed: (nodeId: string) => void;
}

export class LockedManagers {
  readonly #options: LockedManagersOptions;
  /** The monotonic time until which each absent node counts as locked. */
  readonly #untilMs = new Map<string, number>();

  constructor(options: LockedManagersOptions) {
    this.#options = options;
  }

  follow(nodeId: string): void {
    if (!this.#untilMs.has(nodeId)) this.#untilMs.set(nodeId, -Infinity);
  }

  forget(nodeId: string): void {
    this.#untilMs.delete(nodeId);
  }

  has(nodeId: string): boolean {
    return this.#options.clock.monotonicMs() < (this.#untilMs.get(nodeId) ?? -Infinity);
  }

  async run(signal: AbortSignal): Promise<void> {
    for (;;) {
      await this.#options.clock.sleep(PROBE_MS, signal);
      await Promise.all([...this.#untilMs.keys()].map((nodeId) => this.#probe(nodeId, signal)));
    }
  }

  async #probe(nodeId: string, signal: AbortSignal): Promise<void> {
    const { clock, onProbed, probe, store } = this.#options;
    const addr = store.view().nodes.get(nodeId)?.managerStatus?.addr;
    if (addr === undefined) this.forget(nodeId);
    else if ((await probe(addr, signal)) && this.#untilMs.has(nodeId))
      this.#untilMs.set(nodeId, clock.monotonicMs() + VALID_MS);
    if (!signal.aborted) onProbed(nodeId);
  }
}
