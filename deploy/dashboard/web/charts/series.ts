// The charts of a service or node, and their data.

import { latencyText } from "../../../../proto/model/routes/latency.ts";
import type { Sample, TrafficField, UsageField } from "../../api/usage.ts";
import { bytesText, numberText, percentText, rateText } from "./format.ts";

export interface Line {
  readonly field: UsageField | TrafficField;
  readonly label: string;
  /** The second line of a chart is dashed, and a limit is dotted. */
  readonly kind: "first" | "second" | "limit";
}

export interface ChartKind {
  readonly title: string;
  readonly lines: readonly Line[];
  readonly text: (value: number) => string;
  /** The axis reaches at least this value, so that noise looks flat. */
  readonly least: number;
}

export const CHARTS: readonly ChartKind[] = [
  { title: "CPU", lines: [{ field: "cpus", label: "Used", kind: "first" }], text: percentText, least: 0.01 },
  {
    title: "Memory",
    lines: [
      { field: "memoryBytes", label: "Used", kind: "first" },
      { field: "memoryLimitBytes", label: "Limit", kind: "limit" },
    ],
    text: bytesText,
    least: 1024 ** 2,
  },
  {
    title: "Network",
    lines: [
      { field: "received", label: "Received", kind: "first" },
      { field: "sent", label: "Sent", kind: "second" },
    ],
    text: rateText,
    least: 1024,
  },
  {
    title: "Disk I/O",
    lines: [
      { field: "read", label: "Read", kind: "first" },
      { field: "written", label: "Written", kind: "second" },
    ],
    text: rateText,
    least: 1024,
  },
];

export const TRAFFIC_CHARTS: readonly ChartKind[] = [
  { title: "Requests", lines: [{ field: "requests", label: "Per second", kind: "first" }], text: numberText, least: 1 },
  { title: "Errors", lines: [{ field: "errorShare", label: "Failed", kind: "first" }], text: percentText, least: 0.01 },
  {
    title: "Latency",
    lines: [
      { field: "p50Ms", label: "Median", kind: "first" },
      { field: "p95Ms", label: "95th percentile", kind: "second" },
    ],
    text: latencyText,
    least: 10,
  },
];

export const TASKS_CHART: ChartKind = {
  title: "Tasks",
  lines: [{ field: "tasks", label: "Running", kind: "first" }],
  text: numberText,
  least: 2,
};

/** Samples are one step apart, and up to one and a half between the recorded and the current ones. */
const GAP_STEPS = 1.75;

/** Returns the times and then each line's values. A null interrupts a line where samples are missing. */
export function columnsOf(
  samples: readonly Sample[],
  lines: readonly Line[],
  stepMs: number,
): [number[], ...(number | null)[][]] {
  const rows = samples.flatMap((sample, index): { atMs: number; sample?: Sample }[] => {
    const beforeMs = samples[index - 1]?.atMs ?? sample.atMs;
    const row = { atMs: sample.atMs, sample };
    return sample.atMs - beforeMs > GAP_STEPS * stepMs ? [{ atMs: beforeMs + stepMs }, row] : [row];
  });
  return [rows.map(({ atMs }) => atMs), ...lines.map((line) => rows.map(({ sample }) => valueOf(sample, line)))];
}

export function valueOf(sample: Sample | undefined, { field, kind }: Line): number | null {
  return sample === undefined || (kind === "limit" && sample[field] === 0) ? null : (sample[field] ?? null);
}
