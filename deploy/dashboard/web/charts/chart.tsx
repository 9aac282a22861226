// One chart, with a legend that shows the newest values or those under the pointer, and a summary for screen readers.

import "uplot/dist/uPlot.min.css";
import type { VNode } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { theme } from "../shell/theme.ts";
import { Store, useStore } from "../store.ts";
import { Card } from "../ui/layout.tsx";
import { timeText } from "../ui/time.tsx";
import { countText } from "./format.ts";
import type { Plot, PlotData, openPlot } from "./plot.ts";
import { type ChartKind, valueOf } from "./series.ts";

const darkQuery = matchMedia("(prefers-color-scheme: dark)");
const prefersDark = new Store(darkQuery.matches);
darkQuery.addEventListener("change", ({ matches }) => prefersDark.set(matches));

export interface ChartProps {
  readonly chart: ChartKind;
  readonly data: PlotData;
  readonly open: typeof openPlot;
}

export function Chart({ chart, data, open }: ChartProps): VNode {
  const host = useRef<HTMLDivElement>(null);
  const [plot, setPlot] = useState<Plot>();
  const [hoveredMs, setHoveredMs] = useState<number>();
  const colors = `${useStore(theme)} ${useStore(prefersDark)}`;
  useEffect(() => {
    if (host.current === null) return undefined;
    const opened = open(host.current, chart, setHoveredMs);
    setPlot(opened);
    return opened.close;
  }, [chart, colors, open]);
  useEffect(() => plot?.show(data), [plot, data]);
  const sample = hoveredMs === undefined ? data.samples.at(-1) : data.samples.find(({ atMs }) => atMs === hoveredMs);
  const legend = chart.lines.map((line) => {
    const value = valueOf(sample, line);
    return (
      (value !== null || line.kind !== "limit") && (
        <span key={line.field} class={`usage-key usage-${line.kind}`}>
          {line.label} <strong>{value === null ? "–" : chart.text(value)}</strong>
        </span>
      )
    );
  });
  return (
    <Card title={chart.title} actions={legend} isFlush>
      <div class="usage-plot">
        <div ref={host} role="img" aria-label={summaryOf(chart, data)} />
        <span class="usage-time">{sample !== undefined && timeText(sample.atMs)}</span>
      </div>
    </Card>
  );
}

function summaryOf({ lines, text, title }: ChartKind, { deploys, samples }: PlotData): string {
  const described = lines.flatMap((line) => {
    const values = samples.flatMap((sample) => valueOf(sample, line) ?? []);
    const last = values.at(-1);
    if (last === undefined) return [];
    return `${line.label}: latest ${text(last)}, lowest ${text(Math.min(...values))}, highest ${text(Math.max(...values))}.`;
  });
  const marked = deploys.length === 0 ? [] : [`${countText(deploys.length, "deploy")} marked.`];
  return [`${title} chart.`, ...described, ...marked].join(" ");
}
