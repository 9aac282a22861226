// Tests the human-readable output of `tsswarm why`.

import assert from "node:assert/strict";
import { test } from "node:test";
import { whyText } from "../../../../deploy/cli/why.ts";
import { WhyResponse } from "../../../../proto/gen/control.ts";
import { Task, TaskStatus } from "../../../../proto/gen/objects.ts";
import { TaskState } from "../../../../proto/model/task/state.ts";

test("shows how long a task has been in its state, or when it ended", () => {
  const firstLine = (state: TaskState, hostname: string): string => {
    const task = Task.create({
      id: "t",
      serviceName: "web",
      slot: 1,
      status: TaskStatus.create({ state, atMs: 1_000 }),
    });
    const why = { task, hostname, reason: "", verdicts: [], remedies: [], history: [] };
    const answer = { ...WhyResponse.create(), tasks: [why] };
    return whyText(answer, { ref: "web", nowMs: 61_000 }).split("\n", 1)[0] ?? "";
  };
  assert.equal(firstLine(TaskState.PENDING, ""), "web.1 (t): pending for about a minute");
  assert.equal(firstLine(TaskState.RUNNING, "w1"), "web.1 (t): running on w1 for about a minute");
  assert.equal(firstLine(TaskState.COMPLETE, "w1"), "web.1 (t): complete on w1 about a minute ago");
});
