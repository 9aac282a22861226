// The dashboard's logs: assembling lines, resuming without duplicates or silent gaps, and the limits.

import assert from "node:assert/strict";
import { test } from "node:test";
import {
  EMPTY_LOG,
  LOG_CHARACTERS_MAX,
  LOG_LINES_MAX,
  withBatch,
} from "../../../../deploy/dashboard/api/log-buffer.ts";
import type { LogBatch, LogEntry, LogPosition } from "../../../../deploy/dashboard/api/logs.ts";
import { parsePositions } from "../../../../deploy/dashboard/server/views/logs/cursor.ts";
import { BATCH_LINES, type LogSource, followLogs } from "../../../../deploy/dashboard/server/views/logs/follow.ts";
import { LINE_BYTES_MAX, LineAssembler } from "../../../../deploy/dashboard/server/views/logs/lines.ts";
import { SwarmError } from "../../../../proto/base/errors.ts";
import type { LogsMessage, TaskLogLine } from "../../../../proto/gen/control.ts";
import type { LogLine } from "../../../../proto/gen/streams.ts";
import { fastClock } from "../../../support/time/fast-clock.ts";

const PART_BYTES = 16_384;

function part(data: string | Uint8Array, more: Partial<LogLine> = {}, taskId = "a"): TaskLogLine {
  return { taskId, nodeId: "n", line: { atUs: 1, stderr: false, partial: false, data: Buffer.from(data), ...more } };
}

function assemble(...parts: readonly TaskLogLine[]): readonly string[] {
  const lines = new LineAssembler(({ taskId }) => taskId);
  return [...parts.flatMap((each) => lines.take(each) ?? []), ...lines.rest()].map(({ text }) => text);
}

function numbered(taskId: string, ...numbers: readonly number[]): LogsMessage {
  return { warning: "", lines: numbers.map((number) => part(`${taskId}${number}`, { number, atUs: number }, taskId)) };
}

function follow(open: LogSource["open"], positions: readonly LogPosition[] = []): AsyncGenerator<LogBatch> {
  const source = { open, positions, tailLines: 10, clock: fastClock, sourceOf: ({ taskId }: TaskLogLine) => taskId };
  return followLogs(source, new AbortController().signal);
}

async function read(messages: readonly LogsMessage[], positions: readonly LogPosition[] = []) {
  const batches = await Array.fromAsync(follow(() => ReadableStream.from(messages), positions));
  return {
    texts: batches.flatMap(({ entries }) => entries.map(({ text }) => text)),
    ...batches.reduce(withBatch, EMPTY_LOG),
  };
}

test("a character that is split between the parts of a log line is decoded, even with other lines in between", () => {
  const text = `${"x".repeat(PART_BYTES - 1)}€!`;
  const bytes = Buffer.from(text);
  const first = part(bytes.subarray(0, PART_BYTES), { partial: true });
  const others = [part("err", { stderr: true }), part("other", {}, "b")];
  assert.deepEqual(assemble(first, ...others, part(bytes.subarray(PART_BYTES))), ["err", "other", text]);
  const short = Buffer.from("a€b");
  assert.deepEqual(assemble(part(short.subarray(0, 2), { partial: true }), part(short.subarray(2))), ["a", "€b"]);
});

test("escape sequences are removed from log lines, and controls and invalid UTF-8 become visible", () => {
  assert.deepEqual(
    assemble(
      part("\u001b[1;31mred\u001b[0m\t\u001b]0;title\u0007ok\r"),
      part("a\rb\u0000\u202ec\u001b"),
      part(Uint8Array.of(0x61, 0xff, 0xe2)),
    ),
    ["red\tok", "a\\x0db\\x00\\u202ec\\x1b", "a\ufffd\ufffd"],
  );
});

test("a very long log line is cut, and says by how much", () => {
  const full = part("x".repeat(PART_BYTES), { partial: true });
  assert.deepEqual(assemble(full, full, part("12345")), [`${"x".repeat(LINE_BYTES_MAX)}… [5 more bytes]`]);
});

test("a resumed log repeats no line, and counts the lines that it could not reach", async () => {
  const before = await read([numbered("a", 7, 8), numbered("b", 1)]);
  assert.deepEqual(before.texts, ["a7", "a8", "b1"]);
  const after = await read([numbered("a", 7, 8, 9), numbered("b", 5, 6), numbered("c", 3)], before.positions);
  assert.deepEqual(after.texts, ["a9", "skipped lines of b: 3", "b5", "b6", "skipped lines of c: 2", "c3"]);
});

test("a log without line numbers resumes by time", async () => {
  const at = (...times: readonly number[]): LogsMessage[] => [
    { warning: "", lines: times.map((atUs) => part(String(atUs), { atUs })) },
  ];
  const { positions, texts } = await read(at(1, 2, 2));
  assert.deepEqual(texts, ["1", "2", "2"]);
  assert.deepEqual((await read(at(2, 2, 3, 3), positions)).texts, ["3", "3"]);
  assert.deepEqual((await read(at(9), positions)).texts, ["lines of a may be missing here", "9"]);
});

test("lines and warnings that precede a failure of the logs are delivered", async () => {
  async function* open(): AsyncGenerator<LogsMessage> {
    yield* ReadableStream.from([numbered("a", 1), { lines: [], warning: "node w1 is down" }]);
    throw new SwarmError("Unavailable", "no leader");
  }
  const seen: string[] = [];
  await assert.rejects(async () => {
    for await (const { entries } of follow(open)) seen.push(...entries.map(({ kind, text }) => `${kind} ${text}`));
  }, /no leader/);
  assert.deepEqual(seen, ["stdout a1", "notice node w1 is down"]);
});

test("a log that grows too fast is read no faster than it is sent, and then skipped to its tail", async () => {
  let [opened, produced, sent] = [0, 0, 0];
  async function* open(): AsyncGenerator<LogsMessage> {
    if (++opened > 1) yield numbered("a", 1_000_000);
    else for (;;) yield await Promise.resolve(numbered("a", ++produced));
  }
  const notices: string[] = [];
  for await (const { entries } of follow(open)) {
    assert.ok(entries.length <= BATCH_LINES);
    sent += entries.filter(({ kind }) => kind === "stdout").length;
    assert.ok(produced <= sent + BATCH_LINES + 2);
    notices.push(...entries.filter(({ kind }) => kind === "notice").map(({ text }) => text));
  }
  assert.deepEqual(notices, [`skipped lines of a: ${1_000_000 - sent}`]);
});

test("a page holds the newest log lines in time order, within its limits", () => {
  const batch = (times: readonly number[], text = ""): LogBatch => ({
    positions: [],
    entries: times.map((atUs): LogEntry => ({ atUs, kind: "stdout", source: "", taskId: "a", text })),
  });
  const timesOf = (...batches: readonly LogBatch[]): readonly number[] =>
    batches.reduce(withBatch, EMPTY_LOG).entries.map(({ atUs }) => atUs);
  assert.deepEqual(timesOf(batch([1, 4]), batch([3, 2])), [1, 2, 3, 4]);
  const many = Array.from({ length: LOG_LINES_MAX + 3 }, (_, index) => index);
  assert.deepEqual(timesOf(batch(many)), many.slice(3));
  assert.deepEqual(timesOf(batch([1, 2, 3], "x".repeat(LOG_CHARACTERS_MAX / 2))), [2, 3]);
});

test("log positions from a page are validated", () => {
  assert.deepEqual(parsePositions([["a", 1, 2]]), [["a", 1, 2]]);
  const tooMany = Array.from({ length: 501 }, () => ["a", 1, 2]);
  for (const value of [undefined, {}, [null], [["a", 1]], [[1, 1, 1]], [["a", "1", 1]], tooMany])
    assert.throws(() => parsePositions(value), /invalid log positions/);
});
