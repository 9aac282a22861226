// The shim's JSON log: Docker's lines, and the numbering that lets readers order files and count lost lines.

import assert from "node:assert/strict";
import { readFileSync, truncateSync } from "node:fs";
import { after, test } from "node:test";

import { LogReader, type LogOptions, resumeLog } from "../../native/index.ts";
import { Harness, type Made, bound, execIn, logOf, textOf } from "./support/harness.ts";

const harness = new Harness();
after(() => harness.close());

const JSON_LOG = { maxBytes: 0, maxFiles: 1, json: { attrs: {} } };
const WAIT = "while [ ! -e /go ]; do sleep 0.02; done";

async function ended(script: string, log: Partial<LogOptions> = {}): Promise<Made> {
  const made = await harness.start({ args: ["sh", "-c", script], log: { ...JSON_LOG, ...log } });
  assert.equal((await made.container.wait(bound())).code, 0);
  return made;
}

async function paused(script: string, log: Partial<LogOptions> = {}): Promise<Made> {
  const made = await harness.start({ args: ["sh", "-c", `echo up; ${WAIT}; ${script}`], log: { ...JSON_LOG, ...log } });
  while ((await logOf(made)).length === 0) await execIn(made.container, ["true"]);
  return made;
}

async function resume(made: Made): Promise<void> {
  await execIn(made.container, ["touch", "/go"]).catch(() => undefined);
  await made.container.wait(bound());
}

function linesOf(path: string): string[] {
  return readFileSync(path, "utf8").trimEnd().split("\n");
}

test("lines are escaped like dockerd's, and have distinct timestamps", async () => {
  const bytes = String.raw`a<>&"\\\b\f\t\r\001\177 \377\303 \342\200\250 é \355\240\200 \360\237\230\n\nend`;
  const made = await ended(`printf '${bytes}'`, { json: { attrs: { tag: "web" } } });
  const lines = linesOf(made.logPath);
  // What dockerd 28.5 writes for the same output.
  const logs = [
    'a\\u003c\\u003e\\u0026\\"\\\\\\u0008\\u000c\\u0009\\r\\u0001\x7f \\ufffd\\ufffd \\u2028 é \\ufffd\\ufffd\\ufffd \\ufffd\\ufffd\\ufffd\\n',
    "\\n",
    "end",
  ];
  assert.deepEqual(
    lines.map((line) => line.replace(/\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{9}Z/, "T")),
    logs.map((log) => `{"log":"${log}","stream":"stdout","attrs":{"tag":"web"},"time":"T"}`),
  );
  const times = lines.map((line) => (JSON.parse(line) as { time: string }).time);
  assert.deepEqual(times, [...new Set(times)].sort());
  const [first] = await logOf(made);
  assert.equal(first?.kind === "line" && Math.floor(first.atUs / 1000), Date.parse(times[0] ?? ""));
  assert.ok(Math.abs(Date.parse(times[0] ?? "") - Date.now()) < 600_000);
  await harness.remove(made);
});

test("a long line is split between characters, and reads back forward and as a tail", async () => {
  const made = await ended(
    "echo first; head -c 16383 /dev/zero | tr '\\0' x; echo é; head -c 40000 /dev/zero; echo; echo oops >&2",
  );
  const zeros = `${"\0".repeat(40_000)}\n`;
  assert.equal(textOf(await logOf(made), false), `first\n${"x".repeat(16_383)}é\n${zeros}`);
  const tail = await logOf(made, { tail: 2 });
  assert.deepEqual([textOf(tail, false), textOf(tail, true)], [zeros, "oops\n"]);
  await harness.remove(made);
});

test("a reader that rotation overtook is told how many lines are missing", async () => {
  const made = await paused("seq 2 3000", { maxBytes: 4000, maxFiles: 2 });
  const all = { follow: true, tail: undefined, sinceMs: 0, stdout: true, stderr: true };
  const reader = new LogReader(all, () => made.logPath);
  await reader.begin(bound());
  await resume(made);
  const counts = { line: 0, lost: 0 };
  for (let batch = await reader.next(); batch !== undefined; batch = await reader.next())
    for (const record of batch) {
      counts[record.kind] += record.kind === "lost" ? record.lines : 1;
      if (record.kind === "line" && record.number > 1) assert.equal(record.data.toString(), String(record.number));
    }
  await reader.close();
  assert.ok(counts.lost > 0);
  assert.equal(counts.line + counts.lost, 3000);
  for (const line of linesOf(`${made.logPath}.1`)) assert.match((JSON.parse(line) as { log: string }).log, /^\d+\n$/);
  assert.equal(await resumeLog(made.logPath), 3001);
  await harness.remove(made);
});

test("numbering continues after a run, and after an operator has truncated the file", async () => {
  const made = await paused("echo second");
  assert.equal(await resumeLog(made.logPath), 2);
  truncateSync(made.logPath);
  await resume(made);
  assert.deepEqual(
    (await logOf(made)).map((line) => line.kind === "line" && [line.number, line.data.toString()]),
    [[2, "second"]],
  );
  await harness.remove(made);
});
