// Formats tables like Docker. A column is as wide as its longest cell plus three spaces, and at least ten columns.

import { sanitizeLine } from "../../../proto/base/sanitize.ts";
import { displayWidth, padToWidth } from "./width.ts";

/** Tables truncate IDs to this length, as in Docker. */
export const SHORT_ID = 12;

const COLUMN_MIN = 10;
const PADDING = 3;

/** The last cell of a line is not padded. */
export function table(cells: readonly (readonly string[])[]): string {
  const lines = cells.map((line) => line.map(sanitizeLine));
  const columns = Math.max(0, ...lines.map((line) => line.length));
  const widths = Array.from({ length: columns }, (_, column) =>
    Math.max(COLUMN_MIN, ...lines.map((line) => displayWidth(line[column] ?? "") + PADDING)),
  );
  return lines
    .map((line) =>
      line
        .map((cell, column) => (column === line.length - 1 ? cell : padToWidth(cell, widths[column] ?? 0)))
        .join("")
        .trimEnd(),
    )
    .map((line) => `${line}\n`)
    .join("");
}
