// Tests reading log files: where a tail starts, and that a read without follow stops at the log's initial end.

import assert from "node:assert/strict";
import { appendFileSync, mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { type LogLineRecord, type ReadLogsOptions, readLogs } from "../../../../native/index.ts";
import { fc } from "../../../support/fast-check.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";

/** `files` are ordered oldest first. Returns the path of the newest. */
function logWith(t: TestContext, ...files: readonly string[]): string {
  const dir = mkdtempSync(join(tmpdir(), "tsswarm-log-"));
  t.after(() => rmSync(dir, { recursive: true }));
  const path = join(dir, "output.log");
  for (const [age, text] of files.toReversed().entries()) writeFileSync(age === 0 ? path : `${path}.${age}`, text);
  return path;
}

function read(path: string, change: Partial<ReadLogsOptions>): AsyncGenerator<LogLineRecord, void, undefined> {
  const all = { path, follow: false, tail: undefined, sinceMs: 0, stdout: true, stderr: true };
  return readLogs({ ...all, clock: new ManualClock(), ended: () => false, ...change }, AbortSignal.timeout(30_000));
}

function shown(record: LogLineRecord): string {
  return record.kind === "lost" ? `lost ${record.lines}` : record.data.toString();
}

async function textOf(path: string, change: Partial<ReadLogsOptions>): Promise<string> {
  return (await Array.fromAsync(read(path, change), shown)).join(" ");
}

for (const [tail, wanted] of [
  [2, "b c"],
  [undefined, "a b c"],
] as const)
  test(`with a tail of ${tail ?? "all"}, a writer that is faster than the reader adds nothing`, async (t) => {
    const path = logWith(t, "# 1\n1 o F a\n2 o F b\n3 o F c\n");
    const seen: string[] = [];
    for await (const record of read(path, { tail })) {
      if (seen.push(shown(record)) > 10) break;
      appendFileSync(path, "4 o F later\n");
    }
    assert.equal(seen.join(" "), wanted);
  });

test("still reads files that rotation removes during the read", async (t) => {
  const path = logWith(t, "# 1\n1 o F a\n", "# 2\n2 o F b\n", "# 3\n3 o F c\n");
  const seen: string[] = [];
  for await (const record of read(path, { tail: 3 })) {
    seen.push(shown(record));
    renameSync(path, `${path}.1`);
    writeFileSync(path, `# ${3 + seen.length}\n4 o F later\n`);
  }
  assert.deepEqual(seen, ["a", "b", "c"]);
});

test("a line counts once, even if it is split, interleaved with the other stream or has no newline", async (t) => {
  const path = logWith(t, "# 1\n1 o F a\n2 o P b1\n3 e F c\n", "# 4\n4 o F b2\n5 e P d\n6 o F half writ");
  const tails = await Promise.all([0, 1, 2, 3, 9].map((tail) => textOf(path, { tail })));
  assert.deepEqual(tails, ["", "d", "b1 b2 d", "b1 c b2 d", "a b1 c b2 d"]);
});

test("a tail is the last lines between since and until", async (t) => {
  const path = logWith(t, "# 1\n1000 o F a\n2000 o F b\n9000 e F late\n3000 o F c\n4000 o F d\n");
  assert.equal(await textOf(path, { tail: 2, untilMs: 3 }), "b c");
  assert.equal(await textOf(path, { tail: 2, untilMs: 3, follow: true }), "b c");
  assert.equal(await textOf(path, { tail: 5, sinceMs: 2, untilMs: 3 }), "b c");
  assert.equal(await textOf(path, { untilMs: 2 }), "a b");
});

test("lost lines are reported within the tail, and not before it", async (t) => {
  const path = logWith(t, "# 1\n1 o F a\n# 5\n2 o F b\n3 o F c\n");
  assert.equal(await textOf(path, { tail: 2 }), "b c");
  assert.equal(await textOf(path, { tail: 3 }), "a lost 3 b c");
});

test("a follower gets the record that was half written when it began", async (t) => {
  const path = logWith(t, "# 1\n1 o F a\n2 o F ha");
  const records = read(path, { tail: 1, follow: true, ended: () => true });
  assert.partialDeepStrictEqual((await records.next()).value, { number: 1 });
  appendFileSync(path, "lf\n");
  assert.deepEqual(await Array.fromAsync(records, shown), ["half"]);
});

test("the tail of any log is the records of its last lines, with their numbers", async (t) => {
  const record = fc.record({
    stream: fc.constantFrom("o", "e"),
    ending: fc.constantFrom("F", "F", "P"),
    bytes: fc.constantFrom(0, 7, 16_384),
    rotates: fc.constantFrom(false, false, false, false, false, false, false, true),
  });
  const property = fc.property(fc.array(record, { maxLength: 40, size: "max" }), fc.nat(30), async (log, tail) => {
    const files: string[] = [];
    const lines: number[][] = [];
    const begun = new Map<string, number[]>();
    for (const [index, { bytes, ending, rotates, stream }] of log.entries()) {
      const file = index === 0 || rotates ? `# ${index + 1}\n` : files.pop();
      files.push(`${file}1 ${stream} ${ending} ${"x".repeat(bytes)}\n`);
      const line = [...(begun.get(stream) ?? []), index + 1];
      begun.set(stream, ending === "P" ? line : []);
      if (ending === "F") lines.push(line);
    }
    const all = [...lines, ...begun.values().filter((line) => line.length > 0)];
    const last = all.sort((a, b) => Math.max(...b) - Math.max(...a)).slice(0, tail);
    const got = await Array.fromAsync(read(logWith(t, ...files), { tail }), (one) => one.kind === "line" && one.number);
    assert.deepEqual(
      got,
      last.flat().sort((a, b) => a - b),
    );
  });
  await fc.assert(property, { numRuns: 100 });
});

test("follows a file that is truncated, and counts the lines that it missed", async (t) => {
  const line = (text: string, head = ""): string =>
    `{${head}"log":"${text}\\n","stream":"stdout","time":"2026-01-02T03:04:05.000000000Z"}\n`;
  const cases = [
    [line("c", '"tsswarmLine":3,'), "b c"],
    [line("e", '"tsswarmLine":5,') + line("f") + line("g"), "b lost 2 e f g"],
    // The shim was already writing when the file was truncated.
    [line("c") + line("d", '"tsswarmLine":4,'), "b c d"],
  ] as const;
  for (const [text, wanted] of cases) {
    const path = logWith(t, line("a") + line("b"));
    const seen: string[] = [];
    for await (const record of read(path, { follow: true, tail: 1, ended: () => true }))
      if (seen.push(shown(record)) === 1) writeFileSync(path, text);
    assert.equal(seen.join(" "), wanted);
  }
});
