// Draws build progress on a terminal like buildx: one row per step, plus the latest output of running steps.

import { sanitizeLine } from "../../../../proto/base/sanitize.ts";
import { ellipsis } from "../../format/ellipsis.ts";
import { padToWidth } from "../../../client/describe/width.ts";
import { type Step, statusText, timeTaken } from "./steps.ts";

const LOG_ROWS = 6;
/** ANSI codes for blue, yellow, red and faint. */
const STYLES = { RUNNING: 0, DONE: 34, CACHED: 34, CANCELED: 33, ERROR: 31, LOG: 2 };

export interface View {
  readonly columns: number;
  readonly rows: number;
  readonly hasColours: boolean;
  readonly startedAtMs: number;
  readonly nowMs: number;
  /** The final frame shows every step, regardless of the terminal's height. */
  readonly isLast: boolean;
}

interface Row {
  readonly text: string;
  readonly time: string;
  readonly style: keyof typeof STYLES;
}

export function frameOf(steps: readonly Step[], view: View): readonly string[] {
  const ended = steps.filter(({ state }) => state !== "RUNNING").length;
  const seconds = ((view.nowMs - view.startedAtMs) / 1_000).toFixed(1);
  const title = `[+] Building ${seconds}s (${ended}/${steps.length})${view.isLast && ended === steps.length ? " FINISHED" : ""}`;
  const rows = steps.flatMap((step) => rowsOf(step, view.nowMs));
  const shown = view.isLast ? rows : fitted(rows, Math.max(1, view.rows - 2));
  return [title.slice(0, view.columns - 1), ...shown.map((row) => drawn(row, view))];
}

function rowsOf({ state: style, vertex, statuses, lastLines }: Step, nowMs: number): readonly Row[] {
  const mark = style === "RUNNING" || style === "DONE" ? "" : `${style} `;
  const logs = style === "RUNNING" ? lastLines.slice(-LOG_ROWS) : [];
  return [
    { text: mark + vertex.name, time: timeTaken(vertex, nowMs), style },
    ...Array.from(statuses.values(), (status) => ({
      text: `=> ${statusText(status)}`,
      time: timeTaken(status, nowMs),
      style,
    })),
    ...logs.map(({ text }): Row => ({ text: `=> # ${text}`, time: "", style: "LOG" })),
  ];
}

/** Drops finished rows first, oldest first, and then output rows. */
function fitted(rows: readonly Row[], room: number): readonly Row[] {
  const worth = ({ style }: Row): number => ["LOG", "RUNNING", "ERROR"].indexOf(style);
  const kept = new Set(rows.toSorted((a, b) => worth(a) - worth(b)).slice(-room));
  return rows.filter((row) => kept.has(row));
}

function drawn({ text, time, style }: Row, { columns, hasColours }: View): string {
  const room = Math.max(1, columns - time.length - 2);
  const cut = ellipsis(` => ${sanitizeLine(text.slice(0, 4 * columns))}`, room);
  const line = time === "" ? cut : `${padToWidth(cut, room)} ${time}`;
  return hasColours ? `\x1b[${STYLES[style]}m${line}\x1b[0m` : line;
}
