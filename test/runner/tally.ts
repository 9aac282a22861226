// A reporter for Node's test runner that writes the test counts at the end of a job. It also finds failures that the
// runner accepts, which tally.test.ts lists. A job that process.exit(0) cut short leaves no tally.

import { resolve } from "node:path";
import type { TestEvent } from "node:test/reporters";
import { pathToFileURL } from "node:url";
import { inspect } from "node:util";

export interface Tally {
  readonly passed: number;
  readonly failed: number;
  readonly skipped: number;
  readonly skipReasons: readonly string[];
  /** Test files in which no test was found. */
  readonly empty: readonly string[];
  /** The name and error of the first failed test. */
  readonly firstFailure?: string | undefined;
}

const FAILURE_LENGTH_MAX = 1_000;

/** Yields a Tally as one line of JSON. */
async function* tally(events: AsyncIterable<TestEvent>): AsyncGenerator<string, void> {
  const empty: string[] = [];
  const skipReasons: string[] = [];
  const isShared = process.execArgv.includes("--test-isolation=none");
  let firstFailure: string | undefined;
  let hasFileFinished = false;
  for await (const { type, data } of events) {
    if (type === "test:fail")
      firstFailure ??= `${data.name}: ${inspect(data.details.error.cause)}`.slice(0, FAILURE_LENGTH_MAX);
    // In a shared process, the counts omit a top-level `after` hook.
    const hasFailure = firstFailure !== undefined;
    hasFileFinished ||= type === "test:summary" && data.file !== undefined;
    if (type === "test:pass") {
      // The runner reports a file without tests as a passed test named after the file.
      if (data.file !== undefined && resolve(data.name) === data.file) empty.push(data.file);
      if (data.skip) skipReasons.push(data.skip === true ? data.name : data.skip);
    }
    if (type !== "test:summary" || data.file !== undefined) continue;
    if (!isShared && !hasFileFinished && !hasFailure && empty.length === 0) continue;
    const { tests, passed, skipped, todo } = data.counts;
    const failed = Math.max(
      tests - passed - skipped - todo,
      Number(hasFailure),
      isShared ? await countLoadErrors() : 0,
    );
    const all: Tally = {
      passed: passed - empty.length,
      failed,
      skipped: skipped + todo,
      skipReasons,
      empty,
      firstFailure,
    };
    yield `${JSON.stringify(all)}\n`;
  }
}

/** The runner drops the error of a file that throws after declaring a test. A second import throws it again. */
async function countLoadErrors(): Promise<number> {
  const imports = await Promise.allSettled(process.argv.slice(1).map((file) => import(pathToFileURL(file).href)));
  const rejected = imports.filter((each) => each.status === "rejected");
  for (const { reason } of rejected) console.error("a test file failed to load:", reason);
  return rejected.length;
}

export { tally as default };
