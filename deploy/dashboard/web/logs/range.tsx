// Chooses between the live logs and a time range of the stored ones.

import type { VNode } from "preact";
import { useQuery } from "../router.tsx";
import { Filter } from "../ui/filters.tsx";
import { TimeFilter } from "../ui/time-filter.tsx";

const RANGES = [
  ["", "Live"],
  ["15m", "Last 15 minutes"],
  ["1h", "Last hour"],
  ["24h", "Last 24 hours"],
  ["7d", "Last 7 days"],
  ["all", "All stored logs"],
  ["custom", "Custom range"],
] as const;

/** Undefined for the live logs. */
export function useRange(): Readonly<Record<"since" | "until", string>> | undefined {
  const [[range], [since], [until]] = [useQuery("range"), useQuery("since"), useQuery("until")];
  if (range === "") return undefined;
  return range === "custom" ? { since, until } : { since: range === "all" ? "" : range, until: "" };
}

export function RangeFilter(): VNode {
  return <Filter name="range" label="Time range" options={RANGES} />;
}

export function CustomRange(): VNode | null {
  if (useQuery("range")[0] !== "custom") return null;
  return (
    <div class="toolbar">
      <TimeFilter name="since" label="From" />
      <TimeFilter name="until" label="To" />
    </div>
  );
}
