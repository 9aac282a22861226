// The reasons in statuses: they follow their texts, are bounded, and agree with what older releases read from the texts.

import assert from "node:assert/strict";
import { test } from "node:test";
import { withSpec } from "../../../manager/control/services/update-service.ts";
import { checkStatus } from "../../../manager/dispatcher/status-reports.ts";
import { commitEvents } from "../../../manager/events/commit-events.ts";
import { withCanaryHeld } from "../../../manager/orchestrator/update/status.ts";
import { visibleEvent } from "../../../manager/users/view/events.ts";
import { TaskStatus } from "../../../proto/gen/objects.ts";
import { ServiceSpec } from "../../../proto/gen/specs.ts";
import { User } from "../../../proto/gen/users.ts";
import { VolumeJobStatus } from "../../../proto/gen/volume-jobs.ts";
import { LEFT_MESSAGE } from "../../../proto/model/monitoring/conditions.ts";
import { URL_LOST } from "../../../proto/model/monitoring/webhook.ts";
import { normalizeServiceSpec } from "../../../proto/model/objects.ts";
import { eventFromRecord, eventRecord } from "../../../proto/model/redis/events.ts";
import { stopNote } from "../../../proto/model/service/update-plan.ts";
import { TaskState } from "../../../proto/model/task/state.ts";
import {
  pullProgress,
  isPulling,
  HOST_SHUTDOWN,
  LOST_CONTAINER,
  withTaskError,
  withTaskMessage,
  errorOfTask,
} from "../../../proto/model/task/status.ts";
import { normalizeUser } from "../../../proto/model/users/user.ts";
import { limitedStatus } from "../../../proto/model/volume/jobs.ts";
import { CANCELLED } from "../../../proto/model/volume/move.ts";
import { asMessage, noteOf } from "../../../proto/model/note.ts";
import { olderStatusReason } from "../../../proto/model/older-reasons.ts";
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

test("older releases read the same reasons from fixed texts, which keep their released wording", () => {
  for (const { message, why } of [pullProgress(), pullProgress({ done: 1, total: 2 }), HOST_SHUTDOWN])
    assert.deepEqual(olderStatusReason("taskMessage", message), why);
  assert.deepEqual(olderStatusReason("taskError", LOST_CONTAINER), because("container-lost"));
  assert.deepEqual(olderStatusReason("node", LEFT_MESSAGE), because("node-left"));
  assert.deepEqual(olderStatusReason("move", CANCELLED.error), CANCELLED.why);
  assert.deepEqual(olderStatusReason("webhook", URL_LOST), because("url-lost"));
});

test("older releases read the same reasons from the released wording of updates and pending tasks", () => {
  const fake = web();
  const service = fake.service("s1");
  fake.fate = ({ spec }) => (spec.forceUpdate === 1 ? TaskState.FAILED : undefined);
  fake.commit((tx) =>
    tx.services.update(withSpec(tx, service, { ...service.spec, task: { ...service.spec.task, forceUpdate: 1 } })),
  );
  while (fake.run() || fake.step());
  const codes = [fake.service("s1"), withCanaryHeld(service)].map(({ updateStatus }) => {
    assert.ok(updateStatus);
    const { text, why } = stopNote(updateStatus);
    assert.deepEqual(asMessage(noteOf(text, undefined)).why, why);
    return why?.code;
  });
  assert.deepEqual(codes, ["task-failed", "canary-held"]);

  const empty = new FakeCluster();
  empty.createService("s1", service.spec);
  empty.settle();
  const { error = "", why } = empty.wanted("s1")[0]?.status ?? {};
  assert.deepEqual([why?.code, olderStatusReason("placement", error)], ["no-suitable-node", why]);
});

test("the statuses that releases up to 0.3.0 stored have reasons", () => {
  for (const [kind, text, code] of [
    ["placement", "volume data on w1 is a replica", "volume-obstacle"],
    ["placement", "bind mount /srv may still be in use on w1", "volume-obstacle"],
    ["placement", "it is waiting for the move of volume data", undefined],
    ["copyJob", "rsync ran out of disk space", "no-space"],
    ["copyJob", "cannot receive volume data: its outdated copy is in use by db; stop that container", "volume-in-use"],
    ["copyJob", "rsync failed with status 12", undefined],
    ["progress", "cancelled by root", "cancelled"],
    ["progress", "ci (user) is removing the stack", "stack-removed"],
    ["progress", "service web: update paused due to failure or early termination of task abc1", "task-failed"],
    ["progress", "cancelled by ci\nrollback paused due to failure or early termination of task abc1", "cancelled"],
    [
      "progress",
      "service web: update paused after its canary of 1 task\nearly termination of task abc1",
      "canary-held",
    ],
    ["progress", 'update paused after its canary of 1 task: go on with "service promote web"', "canary-held"],
    ["progress", "rollback completed except for web.1, which cannot be updated now", "slots-skipped"],
    ["progress", "update completed", undefined],
    ["capsule", "unhealthy: exit status 1", "unhealthy"],
    ["taskError", "the container was lost: its shim is gone and left no exit record", "container-lost"],
    ["taskMessage", "the task ended after the restored backup was made", "ended-since-backup"],
  ] as const)
    assert.equal(olderStatusReason(kind, text)?.code, code, text);
});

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
