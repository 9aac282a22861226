// Tracks a build's steps from the daemon's reports. Only the last lines of each step's output are retained.

import { stripVTControlCharacters } from "node:util";
import { sanitizeText } from "../../../../proto/base/sanitize.ts";
import { NS_PER_MS, printDecimalBytes } from "../../../../proto/base/units.ts";
import type { Moment, Vertex, VertexLog, VertexStatus } from "../../../../proto/gen/buildkit.ts";
import { LineSplitter } from "../../../../proto/base/line-splitter.ts";

const LINES_KEPT = 10;
/** Output without newlines is split into lines of about this length. */
const LINE_LENGTH_MAX = 65_536;

export interface LogLine {
  /** Seconds since the step started, such as "0.215". */
  readonly stamp: string;
  readonly text: string;
}

export class Step {
  readonly number: number;
  readonly statuses: Map<string, VertexStatus> = new Map();
  vertex: Vertex;
  readonly #streams = new Map<number, LineSplitter>();
  #last: readonly LogLine[] = [];
  #stamp = "";

  constructor(number: number, vertex: Vertex) {
    this.number = number;
    this.vertex = vertex;
  }

  get state(): "RUNNING" | "DONE" | "CACHED" | "CANCELED" | "ERROR" {
    const { error, completed, cached } = this.vertex;
    if (error !== "") return error.endsWith("context canceled") ? "CANCELED" : "ERROR";
    if (completed === undefined) return "RUNNING";
    return cached ? "CACHED" : "DONE";
  }

  /** Lines that have no newline yet. */
  get openLines(): readonly LogLine[] {
    return [...this.#streams.values()].filter(({ rest }) => rest !== "").map(({ rest }) => this.#line(rest));
  }

  get lastLines(): readonly LogLine[] {
    return [...this.#last, ...this.openLines].slice(-LINES_KEPT);
  }

  /** Returns the lines that this chunk completes. */
  addLog({ stream, data, timestamp }: VertexLog): readonly LogLine[] {
    const open = this.#streams.get(stream) ?? new LineSplitter({ lengthMax: LINE_LENGTH_MAX, onExcess: "break" });
    this.#streams.set(stream, open);
    const seconds = Math.max(0, msOf(timestamp) - msOf(this.vertex.started)) / 1_000;
    this.#stamp = seconds.toFixed(Math.max(1, 4 - String(Math.floor(seconds)).length));
    const lines = open.write(data).map((text) => this.#line(text));
    this.#last = [...this.#last, ...lines].slice(-LINES_KEPT);
    return lines;
  }

  /** If a line overwrites itself with carriage returns, only its final text is used. */
  #line(written: string): LogLine {
    const text =
      stripVTControlCharacters(written)
        .split("\r")
        .findLast((part) => part !== "") ?? "";
    return { stamp: this.#stamp, text: sanitizeText(text) };
  }
}

function msOf(time: Moment | undefined, otherwise = 0): number {
  return time === undefined ? otherwise : time.seconds * 1_000 + time.nanos / NS_PER_MS;
}

/** Returns a duration such as "1.2s". */
export function timeTaken({ started, completed }: Vertex | VertexStatus, nowMs: number): string {
  return `${(Math.max(0, msOf(completed, nowMs) - msOf(started, nowMs)) / 1_000).toFixed(1)}s`;
}

export function statusText({ id, current, total }: VertexStatus): string {
  if (total > 0) return `${id} ${printDecimalBytes(current)} / ${printDecimalBytes(total)}`;
  return current > 0 ? `${id} ${printDecimalBytes(current)}` : id;
}
