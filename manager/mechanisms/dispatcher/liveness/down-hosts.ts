// Keeps probing the hosts of down nodes until they stop responding. While a host responds, only its daemon is gone, and
// its containers may still be writing to shared storage.

import type { Clock } from "../../../../proto/base/clock.ts";
import { Notifier } from "../../../../proto/base/notifier.ts";
import { type HostProbe, type NatHost, PROBE_MS, HOST_DEAD_MS } from "./host-watch.ts";

/** Results in 100 probes per second. */
const PROBES_PER_ROUND = 50;
/** A count instead of a timeout, so that a stall of this process is not blamed on the host. */
const SILENT_PROBES = HOST_DEAD_MS / PROBE_MS;

export interface DownHostsOptions {
  readonly clock: Clock;
  readonly probe: HostProbe;
  /** Returns the node's IP address if it is stored as down with a responding host that can be probed. */
  readonly addressOf: (nodeId: string) => string | undefined;
  readonly natOf?: (nodeId: string) => NatHost | undefined;
  /** Called after every further failed probe, until `addressOf` returns undefined. */
  readonly onUnresponsive: (nodeId: string) => void;
}

export class DownHosts {
  readonly #options: DownHostsOptions;
  /** Consecutive failed probes by node, in probe order. */
  readonly #failures = new Map<string, number>();
  readonly #added = new Notifier();

  constructor(options: DownHostsOptions) {
    this.#options = options;
  }

  follow(nodeId: string): void {
    this.#failures.set(nodeId, 0);
    this.#added.raise();
  }

  /** Probes until the signal aborts. */
  async run(signal: AbortSignal): Promise<void> {
    for (;;) {
      while (this.#failures.size === 0) await this.#added.wait(signal);
      const turn = [...this.#failures.keys().take(PROBES_PER_ROUND)];
      await Promise.all([this.#options.clock.sleep(PROBE_MS, signal), ...turn.map((id) => this.#probe(id, signal))]);
    }
  }

  async #probe(nodeId: string, signal: AbortSignal): Promise<void> {
    const { addressOf, natOf, onUnresponsive, probe } = this.#options;
    const addr = addressOf(nodeId);
    const options = { timeoutMs: PROBE_MS, signal, behindNat: natOf?.(nodeId) };
    const answer = addr === undefined ? undefined : await probe(addr, options);
    const failures = answer === "silent" ? (this.#failures.get(nodeId) ?? 0) + 1 : 0;
    this.#failures.delete(nodeId);
    if (answer !== undefined) this.#failures.set(nodeId, failures);
    if (failures >= SILENT_PROBES) onUnresponsive(nodeId);
  }
}
