// Waits at the other managers for the election of a later leader. A leader that loses power or hangs closes no
// connection, and heartbeats would take ten seconds to show that. A timeout plays no part here, so a slow leader keeps
// its sessions for as long as it leads.

import { type ChildAbort, childSignal } from "../proto/base/abort.ts";
import { Backoff } from "../proto/base/backoff.ts";
import type { Clock } from "../proto/base/clock.ts";
import type { Random } from "../proto/base/random.ts";
import { retry } from "../proto/base/retry.ts";
import { extraRegistrationMs } from "../proto/model/registration.ts";

const RETRY_MS = { firstMs: 1_000, maxMs: 10_000 } as const;

export interface ElectionLink {
  /** Resolves with the leader (host:port) of a later term. */
  nextLeader?(term: number, signal: AbortSignal): Promise<string>;
  close(): void;
}

interface ElectionWatchOptions {
  readonly dial: (address: string) => ElectionLink;
  readonly nodeCount: () => number;
  readonly onElected: (leaderAddr: string) => void;
  readonly clock: Clock;
  readonly random: Random;
  /** Ends the watch. */
  readonly signal: AbortSignal;
}

export class ElectionWatch {
  readonly #options: ElectionWatchOptions;
  /** By host:port. */
  readonly #watched = new Map<string, ChildAbort>();

  constructor(options: ElectionWatchOptions) {
    this.#options = options;
  }

  /** Watches exactly these managers. `term` is that of the session's leader, and so never changes. */
  follow(managers: readonly string[], term: number): void {
    for (const [address, watch] of this.#watched) {
      if (managers.includes(address)) continue;
      watch.abort();
      watch.release();
      this.#watched.delete(address);
    }
    for (const address of managers) {
      if (this.#watched.has(address)) continue;
      const watch = childSignal(this.#options.signal);
      this.#watched.set(address, watch);
      // It rejects only when the watch has ended.
      this.#wait(address, term, watch.signal).catch(() => undefined);
    }
  }

  async #wait(address: string, term: number, signal: AbortSignal): Promise<void> {
    const { clock, dial, nodeCount, onElected, random } = this.#options;
    const leaderAddr = await retry({ clock, signal, delay: new Backoff({ ...RETRY_MS, random }) }, async () => {
      // The TLS handshakes of a large cluster must not reach a manager all at once.
      await clock.sleep(Math.round(random.float() * extraRegistrationMs(nodeCount())), signal);
      const link = dial(address);
      try {
        return await link.nextLeader?.(term, signal);
      } finally {
        link.close();
      }
    });
    if (leaderAddr !== undefined && !signal.aborted) onElected(leaderAddr);
  }
}
