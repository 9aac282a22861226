// Converts build events and failures to BuildKit messages.

import { NS_PER_MS } from "../../../../../proto/base/units.ts";
import { BuildError, type SourceLocation } from "../../../../../agent/index.ts";
import { type Excerpt, GrpcError, STATUS } from "../../../../../proto/buildkit/error.ts";
import { nearLines } from "../../../../../proto/buildkit/status.ts";
import { type Moment, StatusResponse, Vertex, type VertexWarning } from "../../../../../proto/gen/buildkit.ts";
import type { TimedEvent } from "../progress.ts";

export function toTimestamp(ms: number): Moment {
  return { seconds: Math.floor(ms / 1_000), nanos: Math.floor((ms % 1_000) * NS_PER_MS) };
}

export async function* statusMessages(events: AsyncIterable<TimedEvent>): AsyncGenerator<StatusResponse> {
  /**
   * Start times of steps and status lines. A client treats a different start time as a new run and keeps waiting for
   * the first to finish.
   */
  const starts = new Map<string, Moment>();
  for await (const event of events) {
    if (event.kind === "running" || (event.step.name === "" && event.kind !== "warning")) continue;
    const key = event.step.id + (event.kind === "status" ? event.text : "");
    const started = starts.get(key) ?? toTimestamp(event.atMs);
    starts.set(key, started);
    yield { ...StatusResponse.create(), ...messageOf(event, started) };
  }
}

function messageOf(event: Exclude<TimedEvent, { kind: "running" }>, started: Moment): Partial<StatusResponse> {
  const vertex = event.step.id;
  const step = Vertex.create({ digest: vertex, name: event.step.name, started });
  const timestamp = toTimestamp(event.atMs);
  switch (event.kind) {
    case "started":
      return { vertexes: [step] };
    case "done":
      return { vertexes: [{ ...step, completed: timestamp, cached: event.isCached }] };
    case "failed":
      return { vertexes: [{ ...step, completed: timestamp, error: event.message }] };
    case "status": {
      const { text: id, doneBytes: current = 0, totalBytes: total = 0 } = event;
      const completed = event.isDone ? timestamp : undefined;
      return { statuses: [{ id, vertex, current, total, timestamp, started, completed }] };
    }
    case "log": {
      const stream = event.stream === "stdout" ? 1 : 2;
      return { logs: [{ vertex, timestamp, stream, data: event.bytes }] };
    }
    case "warning":
      return {
        warnings: [{ vertex, level: 1, text: event.text, ...sourceLocationOf(event.source) }],
      };
  }
}

export function sourceLocationOf(source: SourceLocation | undefined): Pick<VertexWarning, "info" | "ranges"> {
  if (source === undefined) return { info: undefined, ranges: [] };
  const excerpt = excerptOf(source);
  return {
    info: { filename: source.name, data: nearLines(excerpt) },
    ranges: [{ start: { line: excerpt.firstLine }, end: { line: excerpt.lastLine } }],
  };
}

export function withExcerpt(error: unknown): unknown {
  return error instanceof BuildError
    ? new GrpcError(STATUS.unknown, error.message, excerptOf(error.source), error.reason)
    : error;
}

function excerptOf({ name, bytes, lines }: SourceLocation): Excerpt {
  return { name, text: new TextDecoder().decode(bytes), firstLine: lines.first, lastLine: lines.last };
}
