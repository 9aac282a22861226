// The input of `tsswarm exec -i` in a task.

import assert from "node:assert/strict";
import { PassThrough } from "node:stream";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { Service, Task } from "../../../../proto/gen/objects.ts";
import type { StreamFrame } from "../../../../proto/gen/streams.ts";
import { runCommand } from "../../../support/cli/run-command.ts";

test("all input precedes its end, however slowly it is read", { timeout: 10_000 }, async () => {
  async function* count(frames: AsyncIterable<StreamFrame>): AsyncGenerator<StreamFrame> {
    let bytes = 0;
    for await (const { frame } of frames) {
      if (frame?.$case === "stdinClosed") break;
      if (frame?.$case === "stdin") bytes += frame.value.length;
      await setImmediate();
    }
    yield { frame: { $case: "stdout", value: Buffer.from(String(bytes)) } };
    yield { frame: { $case: "exit", value: { code: 0 } } };
  }
  const engine = () => ({ status: 404, message: "No such container" });
  const control = {
    getService: () => Promise.resolve(Service.create({ id: "s1", spec: { name: "web" } })),
    getTask: () => Promise.resolve(Task.create({ id: "t1" })),
    exec: count,
  };
  for (const size of [40_000, 3_000_000]) {
    const stdin = new PassThrough().end(Buffer.alloc(size));
    const outcome = await runCommand(["exec", "-i", "web.1", "wc", "-c"], { control, engine, stdin });
    assert.deepEqual(outcome, { out: String(size), err: "", code: 0 });
  }
});
