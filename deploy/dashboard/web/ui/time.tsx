// Times relative to the time that the page shows.

import type { VNode } from "preact";
import { humanDuration } from "../../../../proto/base/units.ts";
import { usePastTime } from "../router.tsx";
import { Store, useStore } from "../store.ts";

const ticks = new Store(0);
setInterval(() => ticks.set(ticks.get() + 1), 5_000);

export function useNow(): number {
  useStore(ticks);
  return usePastTime() ?? Date.now();
}

export function timeText(atMs: number): string {
  return new Date(atMs).toLocaleString(undefined, { dateStyle: "medium", timeStyle: "medium" });
}

/** Renders nothing for 0. Without `isFuture`, a time ahead of the browser's clock counts as now. */
export function Time({ atMs, isFuture = false }: { readonly atMs: number; readonly isFuture?: boolean }): VNode | null {
  const ageMs = useNow() - atMs;
  if (atMs === 0) return null;
  const span = humanDuration(Math.max(0, isFuture ? -ageMs : ageMs)).toLowerCase();
  return (
    <time dateTime={new Date(atMs).toISOString()} title={timeText(atMs)}>
      {isFuture ? `in ${span}` : ageMs < 5_000 ? "just now" : `${span} ago`}
    </time>
  );
}
