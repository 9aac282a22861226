// Formats the end of a build: warnings, the last output of the failed step and a Dockerfile excerpt.

import { sanitizeLine, sanitizeText } from "../../../../proto/base/sanitize.ts";
import { count } from "../../../../proto/base/text.ts";
import type { Excerpt } from "../../../../proto/buildkit/status.ts";
import type { VertexWarning } from "../../../../proto/gen/buildkit.ts";
import type { Step } from "./steps.ts";

const LINES_AROUND = 2;

export function failedStepLines({ state, vertex, lastLines }: Step): readonly string[] {
  if (state !== "ERROR") return [];
  return [
    "------",
    ` > ${sanitizeLine(vertex.name)}:`,
    ...lastLines.map(({ stamp, text }) => `${stamp} ${text}`),
    "------",
  ];
}

export function warningLines(warnings: readonly VertexWarning[]): readonly string[] {
  if (warnings.length === 0) return [];
  const title = ` ${count(warnings.length, "warning")} found:`;
  const location = ([range]: VertexWarning["ranges"]): string =>
    range?.start === undefined ? "" : ` (line ${range.start.line})`;
  return [title, ...warnings.map(({ text, ranges }) => ` - ${sanitizeLine(text)}${location(ranges)}`)];
}

export function excerptLines({ name, text, firstLine, lastLine }: Excerpt): readonly string[] {
  const from = Math.max(1, firstLine - LINES_AROUND);
  const lines = text.split(/\r?\n/).slice(from - 1, lastLine + LINES_AROUND);
  const rows = lines.map((line, at) => {
    const number = from + at;
    return `${String(number).padStart(4)} | ${number >= firstLine && number <= lastLine ? ">>>" : "   "} ${sanitizeText(line)}`;
  });
  const rule = "-".repeat(20);
  return [`${sanitizeLine(name)}:${firstLine}`, rule, ...rows, rule];
}
