// `service run` against a scripted manager: broken connections, outages and tasks that never start.

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { unavailable } from "../../../../proto/base/errors.ts";
import { Service } from "../../../../proto/gen/objects.ts";
import type { NormalizedTask } from "../../../../proto/model/objects.ts";
import { TaskState } from "../../../../proto/model/task/state.ts";
import { ResumableStream } from "../../../../proto/rpc/resumable-stream.ts";
import { type CommandSetup, runCommand } from "../../../support/cli/run-command.ts";
import { skippingClock } from "../../../support/cli/skipping-clock.ts";
import { makeTask } from "../../../support/fixtures/tasks.ts";

const STARTING = makeTask("t1", { state: TaskState.STARTING });

/** After its first report, the task is replaced. */
async function run(task: NormalizedTask, setup: CommandSetup = {}) {
  const clock = skippingClock();
  const removed: string[] = [];
  const control: CommandSetup["control"] = {
    getService: () => Promise.resolve(Service.create({ id: "s1", spec: { name: "web" } })),
    runService: () => Promise.resolve({ jobId: "job", serviceName: "web", notes: [], sources: [] }),
    removeService: ({ ref }) => Promise.resolve({ id: String(removed.push(ref)) }),
    async *watchRun(_request, { signal }) {
      yield { task: clock.now() === 0 ? task : { ...task, id: "t2" } };
      await clock.sleep(5_000, signal);
    },
    ...setup.control,
  };
  const outcome = await runCommand(["service", "run", "-i", "web"], { ...setup, clock, control });
  return { ...outcome, removed };
}

test("input and output arrive exactly once over connections that lose frames", async ({ signal: ended }) => {
  const node = new ResumableStream();
  const echo = async () => {
    for await (const { frame } of node.read())
      await node.put(
        { frame: frame?.$case === "stdin" ? { ...frame, $case: "stdout" } : { $case: "exit", value: { code: 3 } } },
        ended,
      );
  };
  void echo();
  let connections = 0;
  const control: CommandSetup["control"] = {
    async *exec(frames, { signal }) {
      // The first connection breaks before the node has responded.
      assert.partialDeepStrictEqual(await frames[Symbol.asyncIterator]().next(), {
        value: { frame: { value: { taskId: STARTING.id, kind: { value: { resumes: connections > 1 } } } } },
      });
      void Array.fromAsync(node.incoming(frames, signal)).catch(() => undefined);
      let left = (connections++ * 7) % 40;
      for await (const frame of node.outgoing(signal)) {
        if (left-- === 0) throw unavailable("the leader changed");
        yield frame;
      }
    },
  };
  const lines = Array.from({ length: 500 }, (_, at) => `${at}\n`);
  const outcome = await run(STARTING, { control, stdin: Readable.from(lines) });
  assert.deepEqual(outcome, { code: 3, out: lines.join(""), err: "", removed: ["job"] });
  assert.ok(connections > 20);
});

test("a lasting outage is a failure", async () => {
  const exec = (): never => {
    throw unavailable("node w1 is down");
  };
  const { code, err, removed } = await run(STARTING, { control: { exec } });
  assert.deepEqual([code, err, removed], [125, "tsswarm: the command's result is unknown: node w1 is down\n", ["job"]]);
});

test("a task that is rejected or finds no node says why, and is removed", async () => {
  for (const state of [TaskState.PENDING, TaskState.REJECTED]) {
    const { code, err, removed } = await run({ ...STARTING, status: { ...STARTING.status, state, error: "no room" } });
    assert.deepEqual([code, err, removed], [125, "tsswarm: the command was not started: no room\n", ["job"]]);
  }
});
