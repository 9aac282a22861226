// Removes stored join tokens a day after they expire. Until then, a join with one is told why it fails.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { type Pass, earlier } from "../passes/pass.ts";
import type { StoreEvent } from "../../persistence/store/events.ts";
import type { WriteTx } from "../../persistence/store/tx.ts";

const RETENTION_MS = 86_400_000;

export class PruneJoinTokensPass implements Pass {
  readonly name = "prune-join-tokens";
  /** When to check all tokens, of which there are few. */
  #nextAtMs: UnixMs | null = null;

  observe(event: StoreEvent): void {
    if (event.kind === "joinToken") this.#nextAtMs = 0;
  }

  run(tx: WriteTx, now: UnixMs, limit: number): UnixMs | null {
    if (this.#nextAtMs === null || this.#nextAtMs > now) return this.#nextAtMs;
    const later: UnixMs[] = [];
    for (const { expiresAtMs, id } of tx.joinTokens.all()) {
      if (expiresAtMs + RETENTION_MS > now) later.push(expiresAtMs + RETENTION_MS);
      else if (tx.fits(limit, [{ id }])) tx.joinTokens.remove(id);
      else return now;
    }
    this.#nextAtMs = earlier(later);
    return this.#nextAtMs;
  }
}
