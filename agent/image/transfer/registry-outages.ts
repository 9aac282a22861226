// Tracks registries that recently failed to refresh a tag. Tasks that have a local copy skip them until a backoff
// period has passed.

import { BoundedMap } from "../../../proto/base/bounded-map.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { isSwarmError } from "../../../proto/base/errors.ts";

/** A faster failure delays no task, so the next task may as well retry the registry. */
const DELAY_MS_MIN = 500;
const FIRST_PAUSE_MS = 30_000;
const PAUSE_MS_MAX = 300_000;
/** Beyond this, the oldest entry is dropped. */
const REGISTRIES_MAX = 1_000;

export class RegistryOutages {
  readonly #clock: Clock;
  readonly #outages = new BoundedMap<string, { readonly untilMs: number; readonly pauseMs: number }>(REGISTRIES_MAX);

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  isDown(registry: string): boolean {
    return this.#clock.monotonicMs() < (this.#outages.get(registry)?.untilMs ?? -Infinity);
  }

  succeeded(registry: string): void {
    this.#outages.delete(registry);
  }

  /** A rejection is not an outage: it concerns one repository, and new credentials must take effect immediately. */
  failed(registry: string, { error, startMs }: { readonly error: unknown; readonly startMs: number }): void {
    if (isSwarmError(error, "Unauthenticated", "PermissionDenied", "NotFound", "InvalidArgument")) return;
    if (this.isDown(registry) || this.#clock.monotonicMs() - startMs < DELAY_MS_MIN) return;
    const before = this.#outages.get(registry);
    const pauseMs = before === undefined ? FIRST_PAUSE_MS : Math.min(PAUSE_MS_MAX, 2 * before.pauseMs);
    this.#outages.set(registry, { untilMs: this.#clock.monotonicMs() + pauseMs, pauseMs });
  }
}
