// Registries that recently failed to update a tag. Tasks that have a local copy do not wait for them again until a pause has passed.

import type { Clock } from "../../proto/base/clock.ts";
import { isSwarmError } from "../../proto/base/errors.ts";

/** A quicker failure delays no task, so the next one may as well see whether the registry is back. */
const DELAY_MS_MIN = 500;
const FIRST_PAUSE_MS = 30_000;
const PAUSE_MS_MAX = 300_000;
/** Beyond this, the oldest entry is dropped. */
const REGISTRIES_MAX = 1_000;

export class RegistryOutages {
  readonly #clock: Clock;
  readonly #outages = new Map<string, { readonly untilMs: number; readonly pauseMs: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  isDown(registry: string): boolean {
    return this.#clock.monotonicMs() < (this.#outages.get(registry)?.untilMs ?? -Infinity);
  }

  succeeded(registry: string): void {
    this.#outages.delete(registry);
  }

  /** A refusal is no outage: it concerns one repository, and a new login must take effect at once. */
  failed(registry: string, { error, startMs }: { readonly error: unknown; readonly startMs: number }): void {
    if (isSwarmError(error, "Unauthenticated", "PermissionDenied", "NotFound", "InvalidArgument")) return;
    if (this.isDown(registry) || this.#clock.monotonicMs() - startMs < DELAY_MS_MIN) return;
    const before = this.#outages.get(registry);
    const pauseMs = before === undefined ? FIRST_PAUSE_MS : Math.min(PAUSE_MS_MAX, 2 * before.pauseMs);
    this.#outages.set(registry, { untilMs: this.#clock.monotonicMs() + pauseMs, pauseMs });
    const [oldest = ""] = this.#outages.keys();
    if (this.#outages.size > REGISTRIES_MAX) this.#outages.delete(oldest);
  }
}
