// A reporter for Node's test runner that writes the test counts at the end of a run. The runner itself accepts a file without
// tests, and a run that process.exit(0) cut short. The tally lists such files, and such a run leaves no tally.

import { resolve } from "node:path";
import type { TestEvent } from "node:test/reporters";

export interface Tally {
  readonly passed: number;
  readonly failed: number;
  readonly skipped: number;
  readonly skipReasons: readonly string[];
  /** Test files in which no test was found. */
  readonly empty: readonly string[];
}

/** Yields a Tally as one line of JSON. */
async function* tally(events: AsyncIterable<TestEvent>): AsyncGenerator<string, void> {
  const empty: string[] = [];
  const skipReasons: string[] = [];
  for await (const { type, data } of events) {
    if (type === "test:pass") {
      // The runner reports a file without tests as a passed test named after the file.
      if (data.file !== undefined && resolve(data.name) === data.file) empty.push(data.file);
      if (data.skip) skipReasons.push(data.skip === true ? data.name : data.skip);
    }
    if (type !== "test:summary" || data.file !== undefined) continue;
    const { tests, passed, skipped, todo } = data.counts;
    const failed = tests - passed - skipped - todo;
    const all: Tally = { passed: passed - empty.length, failed, skipped: skipped + todo, skipReasons, empty };
    yield `${JSON.stringify(all)}\n`;
  }
}

export { tally as default };
