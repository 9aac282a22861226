// The node starts the command of a `service run` only for its client's first connection.

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { mock, test } from "node:test";
import { OneOffRelay } from "../../../../agent/task/one-off.ts";

for (const [title, connections, starts] of [
  ["a client that reconnects before the start still gets its command", [false, true], 1],
  ["a container that was created again after a power failure does not start", [true], 0],
] as const)
  test(title, async ({ signal }) => {
    const session = { stdout: Readable.from([]), stderr: Readable.from([]), wait: () => 0, close: mock.fn() };
    const unit = { existing: { kind: "created", container: { attach: () => session } }, start: mock.fn() };
    const relay = new OneOffRelay(unit as never);
    for (const resumes of connections) await relay.serve({ resumes }, Readable.from([]), signal).next();
    const started = relay.start(signal);
    await (starts > 0 ? started : assert.rejects(started, { code: "OutOfSequence" }));
    assert.equal(unit.start.mock.callCount(), starts);
    relay.close();
  });
