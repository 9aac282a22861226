// Metrics as a scrape gives them and as the manual lists them.

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "./source-tree.ts";

export const METRICS_PAGE: string = readFileSync(join(ROOT, "docs/reference/metrics.md"), "utf8");

/** The names in the first column of its tables. */
export const DOCUMENTED: readonly string[] = (METRICS_PAGE.match(/^\| [^|]+/gm) ?? []).flatMap(
  (cell) => cell.match(/(?<=`)(tsswarm|container(?!_label)|machine|process)_\w+/g) ?? [],
);

/** Of the series of that name whose line has all of `parts`. */
export function valuesOf(text: string, name: string, ...parts: readonly string[]): number[] {
  return (text.match(new RegExp(`^${name}[{ ].*`, "gm")) ?? [])
    .filter((line) => parts.every((part) => line.includes(part)))
    .map((line) => Number(line.slice(line.lastIndexOf(" "))));
}
