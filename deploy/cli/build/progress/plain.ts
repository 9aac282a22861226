// Formats plain build progress like buildx. Each line starts with its step's number, and a step's name is repeated
// after another step's output.

import { sanitizeLine } from "../../../../proto/base/sanitize.ts";
import type { VertexStatus } from "../../../../proto/gen/buildkit.ts";
import { type LogLine, type Step, statusText, timeTaken } from "./steps.ts";

/** How often a running transfer is reported. */
const STATUS_EVERY_MS = 5_000;

export interface StepUpdate {
  readonly statuses: readonly VertexStatus[];
  readonly lines: readonly LogLine[];
  readonly warnings: readonly string[];
}

export class PlainProgress {
  readonly #printedAtMs = new Map<Step, number>();
  readonly #ended = new Set<Step>();
  #open: Step | undefined;

  /** Returns the text to print for a step's update. */
  textOf(step: Step, update: StepUpdate, nowMs: number): string {
    const printedAtMs = this.#printedAtMs.get(step);
    const isDue = nowMs - (printedAtMs ?? nowMs) >= STATUS_EVERY_MS;
    const ends = step.state !== "RUNNING" && !this.#ended.has(step);
    const lines = [
      ...update.statuses
        .filter(({ completed }) => isDue || completed !== undefined)
        .map((status) => sanitizeLine(statusLine(status, nowMs))),
      ...[...update.lines, ...(ends ? step.openLines : [])].map(({ stamp, text }) => `${stamp} ${text}`),
      ...update.warnings.map((text) => `WARN: ${sanitizeLine(text)}`),
      ...(ends ? [endLine(step, nowMs)] : []),
    ];
    if (lines.length === 0 && printedAtMs !== undefined) return "";
    const before = this.#open;
    if (before !== step) lines.unshift(sanitizeLine(step.vertex.name));
    this.#printedAtMs.set(step, nowMs);
    if (ends) this.#ended.add(step);
    this.#open = this.#ended.has(step) ? undefined : step;
    const pause = before === undefined || before === step ? "" : `#${before.number} ...\n\n`;
    return `${pause}${lines.map((line) => `#${step.number} ${line}\n`).join("")}${this.#open === undefined ? "\n" : ""}`;
  }
}

function statusLine(status: VertexStatus, nowMs: number): string {
  const time = timeTaken(status, nowMs);
  return `${statusText(status)}${time === "0.0s" ? "" : ` ${time}`}${status.completed === undefined ? "" : " done"}`;
}

function endLine({ state, vertex }: Step, nowMs: number): string {
  if (state === "ERROR") return `ERROR: ${sanitizeLine(vertex.error)}`;
  return state === "DONE" ? `DONE ${timeTaken(vertex, nowMs)}` : state;
}
