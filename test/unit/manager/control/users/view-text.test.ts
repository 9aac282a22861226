// The error messages that viewers get.

import assert from "node:assert/strict";
import { test } from "node:test";
import { exitError } from "../../../../../agent/exec/exit-error.ts";
import { deployment } from "../../../../../manager/control/view/objects.ts";
import { task } from "../../../../../manager/control/view/tasks.ts";
import { Deployment } from "../../../../../proto/gen/stacks.ts";
import { ContainerStatus, Task, type TaskStatus } from "../../../../../proto/gen/objects.ts";
import { Resources } from "../../../../../proto/gen/specs.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { LOST_CONTAINER, UNHEALTHY_CONTAINER } from "../../../../../proto/model/task/status.ts";
import { compose, quoted, asMessage } from "../../../../../proto/model/note.ts";
import { type Reason, because } from "../../../../../proto/base/reason.ts";

function taskError(error: string, status: Partial<TaskStatus>): string {
  return task(Task.create({ status: { ...status, error } })).status?.error ?? "";
}

function progressText(reason: string, why?: Reason): string {
  return deployment(Deployment.create({ reason, why })).reason;
}

test("exit codes, signals and the scheduler's reasons are shown", () => {
  for (const end of [{ exitCode: 3 }, { exitCode: 137, signal: 9 }, { exitCode: 137, oomKilled: true }]) {
    const error = exitError(ContainerStatus.create(end), Resources.create({ memoryBytes: 2 ** 26 }));
    assert.equal(taskError(error, { state: TaskState.FAILED, why: because("exited") }), error);
  }
  const error = "volume data has its data on w1";
  assert.equal(taskError(error, { state: TaskState.PENDING, message: "" }), error);
});

test("any other error of a task is replaced by one for its state", () => {
  const error = 'exec: "login --password hunter2": not found';
  const shown = (state: TaskState, why?: Reason): string => taskError(error, { state, why });
  assert.equal(shown(TaskState.FAILED), "failed to run the container: <hidden>");
  assert.equal(shown(TaskState.REJECTED), "failed to prepare the container: <hidden>");
  assert.equal(shown(TaskState.REJECTED, because("pulling")), "failed to pull the image: <hidden>");
  assert.equal(taskError("task: non-zero exit (1): hunter2", { state: TaskState.RUNNING }), "error: <hidden>");
});

test("a text without a reason, as in old history, is hidden", () => {
  assert.deepEqual([progressText("update completed"), progressText("")], ["<hidden>", ""]);
});

test("a task's reason decides what is shown, whatever the wording", () => {
  const shown = (error: string, code: string): string =>
    taskError(error, { state: TaskState.FAILED, why: { code, fields: {} } });
  assert.equal(shown("it ended with 3", "exited"), "it ended with 3");
  assert.equal(shown("sick after hunter2", "unhealthy"), `${UNHEALTHY_CONTAINER}<hidden>`);
  assert.equal(shown("gone during hunter2", "container-lost"), LOST_CONTAINER);
  for (const code of ["other", "from-a-newer-release"])
    assert.match(shown("task: non-zero exit (1)", code), /: <hidden>$/);
});

test("neither quoted text, nor what follows it, nor a reason's other fields are shown", () => {
  const { message, why } = asMessage("web broke - ", compose("db said ", quoted("hunter2")), " twice");
  assert.equal(message, "web broke - db said hunter2 twice");
  assert.equal(progressText(message, why), "web broke - db said <hidden>");
  const masked = deployment(
    Deployment.create({ reason: "update completed", why: { code: "new", fields: { command: "hunter2" } } }),
  );
  assert.deepEqual([masked.reason, masked.why], ["<hidden>", { code: "new", fields: {} }]);
});
