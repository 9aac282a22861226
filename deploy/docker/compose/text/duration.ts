// Converts the durations of the Compose model, which stores them as `stack config` prints them.

import { NS_PER_MS, durationNs, printDuration } from "../../../../proto/base/units.ts";

export function printNs(ns: number): string {
  if (ns === 0 || Math.abs(ns) >= NS_PER_MS)
    return printDuration(ns / NS_PER_MS).replace(/\d+\.\d{10,}/, (seconds) =>
      String(Number(Number(seconds).toFixed(9))),
    );
  return Math.abs(ns) < 1e3 ? `${ns}ns` : `${ns / 1e3}µs`;
}

/** Converts a duration of the model, rounding up to whole milliseconds. */
export function durationMs(text: string | undefined): number | undefined {
  return text === undefined ? undefined : Math.ceil((durationNs(text, "compose") ?? 0) / NS_PER_MS);
}
