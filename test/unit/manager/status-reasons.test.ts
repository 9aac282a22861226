// The reasons in statuses: they follow their texts and are bounded.

import assert from "node:assert/strict";
import { test } from "node:test";
import { checkStatus } from "../../../manager/mechanisms/dispatcher/status-reports.ts";
import { commitEvents } from "../../../manager/features/events/commit-events.ts";
import { visibleEvent } from "../../../manager/control/view/events.ts";
import { TaskStatus } from "../../../proto/gen/objects.ts";
import { ServiceSpec } from "../../../proto/gen/specs.ts";
import { User } from "../../../proto/gen/users.ts";
import { VolumeJobStatus } from "../../../proto/gen/volume-jobs.ts";
import { normalizeServiceSpec } from "../../../proto/model/objects.ts";
import { eventFromRecord, eventRecord } from "../../../proto/model/redis/events.ts";
import { TaskState } from "../../../proto/model/task/state.ts";
import {
  pullProgress,
  isPulling,
  withTaskError,
  withTaskMessage,
  errorOfTask,
} from "../../../proto/model/task/status.ts";
import { normalizeUser } from "../../../proto/model/users/user.ts";
import { limitedStatus } from "../../../proto/model/volume/jobs.ts";
import { because } from "../../../proto/base/reason.ts";
import { FakeCluster } from "../../support/clusters/fake-cluster.ts";

function web(): FakeCluster {
  const fake = new FakeCluster();
  fake.addNode("n1");
  const mode = { $case: "replicated", value: { replicas: 1 } } as const;
  fake.createService(
    "s1",
    normalizeServiceSpec(ServiceSpec.create({ name: "web", mode, task: { container: { image: "web:1" } } })),
  );
  fake.settle();
  return fake;
}

test("a task's reason lasts as long as the text that it belongs to", () => {
  const blank = TaskStatus.create({ state: TaskState.PREPARING });
  const retrying = withTaskError(withTaskMessage(blank, pullProgress()), "timeout");
  assert.equal(isPulling(retrying), true);
  assert.equal(isPulling(withTaskMessage(retrying, { message: "preparing" })), false);
  const closed = withTaskError(blank, "port 80 is closed", because("closed-ports"));
  assert.equal(errorOfTask(withTaskMessage(closed, { message: "starting" })).shown, "port 80 is closed");
  assert.equal(errorOfTask(withTaskError(closed, "hunter2")).shown, "<hidden>");
  assert.equal(withTaskError(closed, "").why, undefined);
});

test("a node reports only a short code", () => {
  for (const [code, stored] of [
    ["from-a-newer-release", "from-a-newer-release"],
    ["x".repeat(65), "other"],
    ["two\nlines", "other"],
  ] as const) {
    const why = { code, fields: { shown: "x".repeat(10_000) } };
    const statuses = [
      checkStatus(TaskStatus.create({ state: TaskState.FAILED, why })),
      limitedStatus(VolumeJobStatus.create({ why })),
    ];
    for (const status of statuses) assert.deepEqual(status.why, { code: stored, fields: {} });
  }
});

test("an event lists no reason as changed, and keeps the text for viewers in Redis", () => {
  const fake = web();
  const [old] = fake.wanted("s1");
  assert.ok(old);
  const object = { ...old, status: withTaskError(old.status, "port 80 is closed", because("closed-ports")) };
  const [event] = commitEvents({
    atMs: 1,
    version: 1,
    view: fake.view,
    events: [{ kind: "task", action: "update", old, object }],
  });
  assert.ok(event);
  assert.equal(event.attributes["changed"], "status.error");
  const fields = Object.fromEntries(
    Object.entries(eventRecord(event).fields).map(([name, value]) => [name, Buffer.from(value)]),
  );
  const stored = { ...eventFromRecord({ id: "1-0", atMs: 1, fields }), scope: "swarm" } as const;
  assert.equal(visibleEvent(normalizeUser(User.create()), stored)?.attributes["reason"], "port 80 is closed");
});
