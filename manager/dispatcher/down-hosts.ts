// Keeps asking the hosts of nodes that are down until they fall silent too. While a host answers, only its daemon is gone: its containers
// run on, and may write to shared storage.

import type { Clock } from "../../proto/base/clock.ts";
import { Notice } from "../../proto/base/notice.ts";
import { type HostProbe, PROBE_MS, SILENCE_MS } from "./host-watch.ts";

/** 100 probes a second. */
const ASKED_AT_ONCE = 50;
/** Counted, not timed: a pause of this process is no silence of the host. */
const SILENT_PROBES = SILENCE_MS / PROBE_MS;

export interface DownHostsOptions {
  readonly clock: Clock;
  readonly probe: HostProbe;
  /** The bare address of a node that is stored as down with a host that answers; undefined for any other node. */
  readonly addressOf: (nodeId: string) => string | undefined;
  /** Called after each further silent probe, until `addressOf` no longer knows the node. */
  readonly onSilence: (nodeId: string) => void;
}

export class DownHosts {
  readonly #options: DownHostsOptions;
  /** Silent probes in a row by node, in the order in which the nodes are asked. */
  readonly #silences = new Map<string, number>();
  readonly #added = new Notice();

  constructor(options: DownHostsOptions) {
    this.#options = options;
  }

  follow(nodeId: string): void {
    this.#silences.set(nodeId, 0);
    this.#added.raise();
  }

  /** Asks until the signal aborts. */
  async run(signal: AbortSignal): Promise<void> {
    for (;;) {
      while (this.#silences.size === 0) await this.#added.wait(signal);
      const turn = [...this.#silences.keys().take(ASKED_AT_ONCE)];
      await Promise.all([this.#options.clock.sleep(PROBE_MS, signal), ...turn.map((id) => this.#ask(id, signal))]);
    }
  }

  async #ask(nodeId: string, signal: AbortSignal): Promise<void> {
    const { addressOf, onSilence, probe } = this.#options;
    const addr = addressOf(nodeId);
    const answer = addr === undefined ? undefined : await probe(addr, { timeoutMs: PROBE_MS, signal });
    const silences = answer === "silent" ? (this.#silences.get(nodeId) ?? 0) + 1 : 0;
    this.#silences.delete(nodeId);
    if (answer !== undefined) this.#silences.set(nodeId, silences);
    if (silences >= SILENT_PROBES) onSilence(nodeId);
  }
}
