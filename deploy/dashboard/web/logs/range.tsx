// Chooses between the live logs and a time range of the stored ones.

import type { VNode } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { useQuery } from "../router.tsx";
import { Filter } from "../ui/filters.tsx";
import { localText } from "../ui/local-time.ts";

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
      <TimeField name="since" label="From" />
      <TimeField name="until" label="To" />
    </div>
  );
}

/** Shows local time. The URL has UTC, so that a link means the same to everyone. */
function TimeField({ label, name }: { readonly name: string; readonly label: string }): VNode {
  const [value, set] = useQuery(name);
  const field = useRef<HTMLInputElement>(null);
  useEffect(() => {
    // Setting the value would clear a time that is partly typed.
    if (field.current !== null && field.current !== document.activeElement)
      field.current.value = localText(Date.parse(value));
  }, [value]);
  const onInput = (text: string): void => set(Number.isNaN(Date.parse(text)) ? "" : new Date(text).toISOString());
  return (
    <label class="log-toggle">
      {label}
      <input ref={field} type="datetime-local" step={1} onInput={(event) => onInput(event.currentTarget.value)} />
    </label>
  );
}
