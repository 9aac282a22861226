// Remembers what the last `network doctor` found, so that node listings can mention it for a while.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import { humanDuration } from "../../../proto/base/units.ts";

const WARNING_TTL_MS = 3_600_000;

export class LatestDiagnosis {
  #latest: { readonly atMs: UnixMs; readonly problems: number } | undefined;

  record(result: { readonly atMs: UnixMs; readonly problems: number }): void {
    this.#latest = result;
  }

  /** Returns a warning for node listings if a recent run found problems. */
  warnings(now: UnixMs): readonly WarningText[] {
    if (this.#latest === undefined) return [];
    const { atMs, problems } = this.#latest;
    const ageMs = now - atMs;
    if (problems === 0 || ageMs > WARNING_TTL_MS) return [];
    const count = problems === 1 ? "a problem" : `${problems} problems`;
    return [
      asWarning(
        "network-trouble",
        `"tsswarm network doctor" found ${count} between the nodes ${humanDuration(ageMs).toLowerCase()} ago`,
      ),
    ];
  }
}
