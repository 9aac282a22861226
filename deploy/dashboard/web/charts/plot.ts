// Draws one chart with uPlot. It is imported on demand, to keep the library out of the first page.

import uPlot from "uplot";
import type { DeployMark, Sample } from "../../api/usage.ts";
import { bytesText, rateText } from "./format.ts";
import { type ChartKind, type Line, columnsOf } from "./series.ts";

export interface PlotData {
  readonly sinceMs: number;
  readonly untilMs: number;
  readonly stepMs: number;
  readonly samples: readonly Sample[];
  /** Newest first. */
  readonly deploys: readonly DeployMark[];
}

export interface Plot {
  readonly show: (data: PlotData) => void;
  readonly close: () => void;
}

const HEIGHT = 190;
const LABEL_HEIGHT = 18;
const BINARY_STEPS = Array.from({ length: 56 }, (_, power) => 2 ** power);
const STYLES: Readonly<Record<Line["kind"], { readonly color: string; readonly dash: number[] }>> = {
  first: { color: "--accent", dash: [] },
  second: { color: "--ok", dash: [6, 3] },
  limit: { color: "--error", dash: [2, 3] },
};

/** The colors are those of the current theme. `onHover` receives the time under the pointer. */
export function openPlot(host: HTMLElement, chart: ChartKind, onHover: (atMs: number | undefined) => void): Plot {
  // A canvas does not understand variables or light-dark(), but an element's computed color is plain.
  const colorOf = (value: string): string => {
    host.style.color = value;
    return getComputedStyle(host).color;
  };
  const [muted, border] = [colorOf("var(--muted)"), colorOf("var(--border)")];
  const { fontFamily } = getComputedStyle(host);
  const axis = {
    stroke: muted,
    font: `11px ${fontFamily}`,
    grid: { stroke: border, width: 1 },
    ticks: { show: false },
  };
  const isBytes = chart.text === bytesText || chart.text === rateText;
  let data: PlotData = { sinceMs: 0, untilMs: 1, stepMs: 1, samples: [], deploys: [] };
  const series = chart.lines.map(({ kind }): uPlot.Series => {
    const stroke = colorOf(`var(${STYLES[kind].color})`);
    return {
      stroke,
      width: 1.5,
      dash: STYLES[kind].dash.map((length) => length * uPlot.pxRatio),
      ...(kind === "first" && { fill: stroke.replace(")", ", 0.1)") }),
      points: { show: false, size: 5, fill: stroke, filter: lonePoints },
    };
  });
  const plot = new uPlot(
    {
      width: host.clientWidth,
      height: HEIGHT,
      ms: 1,
      padding: [LABEL_HEIGHT, 14, 0, 0],
      legend: { show: false },
      cursor: { y: false, drag: { x: false, y: false }, sync: { key: "usage" } },
      scales: {
        x: { range: () => [data.sinceMs, data.untilMs] },
        y: { range: (_plot, _min, max) => [0, Math.max(chart.least, max || 0) * 1.08] },
      },
      axes: [
        {
          ...axis,
          size: 28,
          space: 80,
          grid: { show: false },
          values: (_plot, times) => times.map((atMs) => tickText(atMs)),
        },
        {
          ...axis,
          size: 68,
          ...(isBytes && { incrs: BINARY_STEPS }),
          values: (_plot, values) => values.map(chart.text),
        },
      ],
      series: [{}, ...series],
      hooks: {
        draw: [(self) => drawDeploys(self, data.deploys, { color: muted, fontFamily })],
        setCursor: [(self) => onHover(self.data[0][self.cursor.idx ?? -1])],
      },
    },
    columnsOf([], chart.lines, 1),
    host,
  );
  const observer = new ResizeObserver(() => plot.setSize({ width: host.clientWidth, height: HEIGHT }));
  observer.observe(host);
  return {
    show: (next) => {
      data = next;
      plot.setData(columnsOf(next.samples, chart.lines, next.stepMs));
    },
    close: () => {
      observer.disconnect();
      plot.destroy();
    },
  };
}

/** A sample without neighbors has no line, so it gets a dot, as does the newest. */
function lonePoints({ data }: uPlot, series: number): number[] {
  const values = Array.from<number | null | undefined>(data[series] ?? []);
  const has = (index: number): boolean => typeof values[index] === "number";
  return [...values.keys()].filter(
    (index) => has(index) && !has(index + 1) && (!has(index - 1) || index === values.length - 1),
  );
}

function tickText(atMs: number): string {
  const date = new Date(atMs);
  return date.getHours() + date.getMinutes() === 0
    ? date.toLocaleDateString(undefined, { month: "short", day: "numeric" })
    : date.toLocaleTimeString(undefined, { hour: "numeric", minute: "2-digit" });
}

/** A label that would overlap a newer one is omitted. */
function drawDeploys(
  plot: uPlot,
  deploys: readonly DeployMark[],
  style: { readonly color: string; readonly fontFamily: string },
): void {
  const { bbox, ctx } = plot;
  const pixel = uPlot.pxRatio;
  ctx.save();
  ctx.strokeStyle = ctx.fillStyle = style.color;
  ctx.lineWidth = pixel;
  ctx.font = `600 ${11 * pixel}px ${style.fontFamily}`;
  ctx.textAlign = "right";
  ctx.textBaseline = "bottom";
  ctx.setLineDash([3 * pixel, 3 * pixel]);
  let freeUntil = Infinity;
  for (const { action, atMs, revision } of deploys) {
    const x = Math.round(plot.valToPos(atMs, "x", true));
    ctx.beginPath();
    ctx.moveTo(x, bbox.top - 2 * pixel);
    ctx.lineTo(x, bbox.top + bbox.height);
    ctx.stroke();
    const label = `#${revision} ${action}`;
    const { width } = ctx.measureText(label);
    const right = Math.min(ctx.canvas.width, Math.max(width, x + width / 2));
    if (right > freeUntil) continue;
    ctx.fillText(label, right, bbox.top - 3 * pixel);
    freeUntil = right - width - 8 * pixel;
  }
  ctx.restore();
}
