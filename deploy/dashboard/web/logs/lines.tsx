// Renders log lines. A line is rendered once per search, so a new batch costs only its own lines.

import type { ComponentChildren, VNode } from "preact";
import { useMemo } from "preact/hooks";
import type { LogEntry } from "../../api/logs.ts";
import { Icon } from "../ui/icon.tsx";
import "./logs.css";

const MARKS_PER_LINE_MAX = 20;
const COLORS = 6;
const TIME = new Intl.DateTimeFormat(undefined, {
  month: "short",
  day: "2-digit",
  hour: "2-digit",
  minute: "2-digit",
  second: "2-digit",
  fractionalSecondDigits: 3,
  hourCycle: "h23",
});

let lastKey = 0;

/** Matches the query literally, ignoring case. */
export function patternOf(query: string): RegExp | undefined {
  return query === "" ? undefined : new RegExp(`(${query.replace(/[$()*+.?[\\\]^{|}]/g, "\\$&")})`, "i");
}

export interface LinesProps {
  readonly entries: readonly LogEntry[];
  readonly pattern?: RegExp | undefined;
  readonly hasSources?: boolean;
  readonly hasTimes?: boolean;
}

export function Lines({ entries, hasSources = false, hasTimes = false, pattern }: LinesProps): VNode {
  const rendered = useMemo(() => new WeakMap<LogEntry, VNode>(), [pattern, hasSources, hasTimes]);
  const render = (entry: LogEntry): VNode => {
    const { atUs, kind, source, taskId, text } = entry;
    const line = (
      <div key={++lastKey} class={`log-line log-${kind}`}>
        {hasTimes && <span class="log-time">{TIME.format(atUs / 1_000)} </span>}
        {hasSources && source !== "" && <span class={`log-source log-color-${colorOf(taskId)}`}>{source} </span>}
        <span class="log-text">
          {kind === "stderr" && <span class="log-stream">stderr</span>}
          {kind === "notice" && <Icon name="warning" />}
          {pattern === undefined ? text : highlighted(text, pattern)}
        </span>
      </div>
    );
    rendered.set(entry, line);
    return line;
  };
  return <div class="log-lines">{entries.map((entry) => rendered.get(entry) ?? render(entry))}</div>;
}

function highlighted(text: string, pattern: RegExp): ComponentChildren {
  const pieces = text.split(pattern, 2 * MARKS_PER_LINE_MAX);
  const rest = text.slice(pieces.join("").length);
  return [...pieces.map((piece, index) => (index % 2 === 0 ? piece : <mark key={index}>{piece}</mark>)), rest];
}

function colorOf(taskId: string): number {
  return (taskId.charCodeAt(0) + taskId.charCodeAt(1) + taskId.charCodeAt(2)) % COLORS;
}
