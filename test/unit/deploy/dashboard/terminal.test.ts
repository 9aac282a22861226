// The server's side of the dashboard's terminal: input validation and flow control.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { INPUT_CHUNK_BYTES, INPUT_WINDOW, type TerminalItem } from "../../../../deploy/dashboard/api/terminal.ts";
import {
  OUTPUT_WINDOW_BYTES,
  openFrame,
  parseInput,
  relayTerminal,
} from "../../../../deploy/dashboard/server/views/task/terminal.ts";
import { Queue } from "../../../../proto/base/queue.ts";
import type { StreamFrame } from "../../../../proto/gen/streams.ts";

const PARAMS = { task: "t", command: "sh -c 'echo $A'", user: "", columns: "80", rows: "24" };
const FRAME_BYTES = 1_024;

/** Relays a command that writes without end, and never reads its input. */
function relayFlood(t: TestContext) {
  const stop = new AbortController();
  t.after(() => stop.abort());
  const input = new Queue<unknown>(100);
  const items: TerminalItem[] = [];
  async function* exec(): AsyncGenerator<StreamFrame> {
    for (;;) yield await Promise.resolve({ frame: { $case: "stdout", value: new Uint8Array(FRAME_BYTES) } } as const);
  }
  const run = async (): Promise<void> => {
    for await (const item of relayTerminal({ open: openFrame(PARAMS), input, exec }, stop.signal)) items.push(item);
  };
  return { items, result: run().catch(String), send: (value: unknown) => input.put(value, stop.signal) };
}

test("a terminal's command is split like a shell's, and its size is validated", () => {
  const { frame } = openFrame(PARAMS);
  assert.ok(frame?.$case === "open" && frame.value.kind?.$case === "exec");
  assert.deepEqual(frame.value.kind.value.args, ["sh", "-c", "echo $A"]);
  for (const rows of ["", "0", "1.5", "2001", "x"])
    assert.throws(() => openFrame({ ...PARAMS, rows }), /invalid terminal size/);
  for (const command of ["sh 'open", "x".repeat(5_000)])
    assert.throws(() => openFrame({ ...PARAMS, command }), /invalid command/);
});

test("terminal input may be any bytes, and nothing else is accepted", () => {
  const value = Buffer.from(Array.from({ length: INPUT_CHUNK_BYTES }, (_, index) => index % 256));
  assert.deepEqual(parseInput({ type: "data", data: value.toString("base64") }), { frame: { $case: "stdin", value } });
  for (const input of [
    null,
    "data",
    { type: "open" },
    { type: "data", data: 1 },
    { type: "data", data: "not base64!" },
    { type: "data", data: Buffer.alloc(INPUT_CHUNK_BYTES + 1).toString("base64") },
    { type: "resize", columns: -1, rows: 1 },
    { type: "drawn", bytes: -1 },
  ])
    assert.throws(() => parseInput(input), /invalid terminal/, JSON.stringify(input));
});

test("terminal output pauses until it is drawn, even while the command does not read its input", async (t) => {
  const { items, send } = relayFlood(t);
  await setImmediate();
  assert.equal(items.length, OUTPUT_WINDOW_BYTES / FRAME_BYTES);
  for (let count = 0; count < INPUT_WINDOW; count++) await send({ type: "data", data: "eA==" });
  await send({ type: "drawn", bytes: 3 * FRAME_BYTES });
  await setImmediate();
  assert.equal(items.length, OUTPUT_WINDOW_BYTES / FRAME_BYTES + 3);
});

test("a page that exceeds the terminal's input window is disconnected", async (t) => {
  const { result, send } = relayFlood(t);
  for (let count = 0; count <= INPUT_WINDOW; count++) await send({ type: "data", data: "eA==" });
  assert.match(String(await result), /too fast/);
});
