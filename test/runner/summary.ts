// The table at the end of a run.

import type { Result } from "./execute.ts";
import type { Job } from "./jobs.ts";

const COLUMNS = ["passed", "failed", "skipped", "seconds", "cpuSeconds"] as const;

function sum(results: readonly Result[], column: (typeof COLUMNS)[number]): number {
  return Math.round(results.reduce((total, result) => total + result[column], 0));
}

export function verdictOf(jobs: readonly Job[], results: readonly Result[]): "passed" | "FAILED" | "INCOMPLETE" {
  if (sum(results, "failed") > 0) return "FAILED";
  return jobs.every((job) => results.some(({ name }) => name === job.name)) ? "passed" : "INCOMPLETE";
}

/** Times are sums over jobs, which overlap. */
export function summarize(jobs: readonly Job[], results: readonly Result[]): string {
  const rows = [...new Set([...jobs, ...results].map(({ suite }) => suite))].map((suite) => {
    const isOwn = (each: Job | Result): boolean => each.suite === suite;
    const own = results.filter(isOwn);
    return [suite, verdictOf(jobs.filter(isOwn), own), ...COLUMNS.map((column) => String(sum(own, column)))];
  });
  const table = [["PART", "RESULT", "PASSED", "FAILED", "SKIPPED", "SECONDS", "CPU"], ...rows];
  const skipped = sum(results, "skipped");
  return [
    ...new Set(results.flatMap(({ skipReasons }) => skipReasons.map((reason) => `skipped: ${reason}`)).sort()),
    ...table.map(([suite = "", ...cells]) => suite.padEnd(20) + cells.map((cell) => cell.padStart(10)).join("")),
    ...results
      .filter(({ failed }) => failed > 0)
      .flatMap(({ firstFailure, name }) => [`FAILED ${name}`].concat(firstFailure ?? [])),
    `${sum(results, "passed")} passed, ${sum(results, "failed")} failed${skipped === 0 ? "" : `, ${skipped} skipped`}`,
  ].join("\n");
}
