// Tests that long log lines are reassembled, whatever arrives between their parts.

import assert from "node:assert/strict";
import { test } from "node:test";
import { JoinedLines } from "../../../../../deploy/docker/json/swarm/joined-lines.ts";
import type { TaskLogLine } from "../../../../../proto/gen/control.ts";

const PART = 16 * 1024;

function part(taskId: string, text: string, partial = false): TaskLogLine {
  return {
    taskId,
    nodeId: "n1",
    line: { atUs: text.length, stderr: false, partial, data: Buffer.from(text) },
  };
}

test("joins the parts of a line, with the first part's time", () => {
  const lines = new JoinedLines();
  assert.equal(lines.take(part("a", "x".repeat(PART), true)), undefined);
  assert.equal(String(lines.take(part("b", "short"))?.data), "short");
  const whole = lines.take(part("a", "end"));
  assert.equal(String(whole?.data), `${"x".repeat(PART)}end`);
  assert.deepEqual([whole?.first.line?.atUs, whole?.isTerminated], [PART, true]);
  assert.deepEqual(lines.rest(), []);
});

test("output left without a newline is emitted immediately, and an unfinished line at the end", () => {
  const lines = new JoinedLines();
  const last = lines.take(part("a", "Error: no", true));
  assert.deepEqual([String(last?.data), last?.isTerminated], ["Error: no", false]);
  assert.equal(lines.take(part("a", "y".repeat(PART), true)), undefined);
  assert.deepEqual(
    lines.rest().map(({ data }) => data.length),
    [PART],
  );
});

test("an endless line is emitted in 1 MB pieces, and many at once stay within the memory limit", () => {
  const lines = new JoinedLines();
  const endless = (task: string, count: number): readonly number[] =>
    Array.from({ length: count }, () => lines.take(part(task, "z".repeat(PART), true))?.data.length ?? 0).filter(
      Boolean,
    );
  assert.deepEqual(endless("a", 129), [1024 * 1024, 1024 * 1024]);
  let shown = 0;
  for (let task = 0; task < 100; task += 1) for (const bytes of endless(`t${task}`, 60)) shown += bytes;
  assert.ok(100 * 60 * PART - shown <= 32 * 1024 * 1024);
});
