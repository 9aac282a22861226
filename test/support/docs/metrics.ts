// Helpers for scraped metrics and for the metrics listed in the manual.

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "../source-tree.ts";

export const METRICS_PAGE: string = readFileSync(join(ROOT, "docs/reference/metrics.md"), "utf8");

/** The metric names in the first column of the page's tables. */
export const DOCUMENTED: readonly string[] = (METRICS_PAGE.match(/^\| [^|]+/gm) ?? []).flatMap(
  (cell) => cell.match(/(?<=`)(tsswarm|container(?!_label)|machine|process)_\w+/g) ?? [],
);

/** Returns the values of the series with this name whose line contains all of `parts`. */
export function valuesOf(text: string, name: string, ...parts: readonly string[]): number[] {
  return (text.match(new RegExp(`^${name}[{ ].*`, "gm")) ?? [])
    .filter((line) => parts.every((part) => line.includes(part)))
    .map((line) => Number(line.slice(line.lastIndexOf(" "))));
}
