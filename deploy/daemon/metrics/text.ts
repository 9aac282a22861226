// Formats metrics as OpenMetrics 1.0 or the Prometheus text format 0.0.4. Pure.

import type { MetricFamily, MetricLabels } from "../../../proto/model/monitoring/metrics.ts";

export const CONTENT_TYPES = {
  openMetrics: "application/openmetrics-text; version=1.0.0; charset=utf-8",
  classic: "text/plain; version=0.0.4; charset=utf-8",
} as const;

export type TextFormat = keyof typeof CONTENT_TYPES;

const CHUNK_CHARACTERS = 100_000;
const NO_LABELS: MetricLabels = {};

/** Yields chunks of complete lines. Families without points are omitted. */
export function* metricsText(families: readonly MetricFamily[], format: TextFormat): Generator<string> {
  // Cached by identity: a container's labels are the same object in all its families.
  const written = new Map<MetricLabels, string>();
  let piece = "";
  for (const family of families) {
    if (family.points.length > 0) piece += heading(family, format);
    for (const { labels = NO_LABELS, suffix = "", value } of family.points) {
      let braces = written.get(labels);
      if (braces === undefined) written.set(labels, (braces = labelsText(labels)));
      piece += `${family.name}${suffix}${braces} ${value}\n`;
      if (piece.length < CHUNK_CHARACTERS) continue;
      yield piece;
      piece = "";
    }
  }
  yield format === "openMetrics" ? `${piece}# EOF\n` : piece;
}

function heading({ help, name, type }: MetricFamily, format: TextFormat): string {
  if (format === "classic") return `# HELP ${name} ${escaped(help, /[\\\n]/g)}\n# TYPE ${name} ${type}\n`;
  const family = type === "counter" ? name.slice(0, -"_total".length) : name;
  return `# HELP ${family} ${escaped(help)}\n# TYPE ${family} ${type}\n`;
}

function labelsText(labels: MetricLabels): string {
  const pairs = Object.entries(labels)
    .filter(([, value]) => value !== "")
    .map(([name, value]) => `${name}="${escaped(value)}"`);
  return pairs.length === 0 ? "" : `{${pairs.join(",")}}`;
}

/**
 * Other control characters have no escape sequence. They are replaced so that they cannot affect a curl user's
 * terminal.
 */
function escaped(text: string, special = /[\\"\p{Cc}]/gu): string {
  return text.replace(special, (found) => ({ "\\": "\\\\", '"': '\\"', "\n": "\\n" })[found] ?? "\uFFFD");
}
