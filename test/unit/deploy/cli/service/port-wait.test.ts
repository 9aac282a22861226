// Tests how long commands wait for a task's routed ports, and what they and viewers are told.

import assert from "node:assert/strict";
import { test } from "node:test";
import { PortWait } from "../../../../../deploy/client/operations/service/progress/port-wait.ts";
import { taskError } from "../../../../../manager/control/view/text.ts";
import { ContainerStatus, Service } from "../../../../../proto/gen/objects.ts";
import { type ClosedPorts_Listener, RouteTarget } from "../../../../../proto/gen/route-specs.ts";
import { type NormalizedTask, normalizeService } from "../../../../../proto/model/objects.ts";
import { closedPortsText, summarized } from "../../../../../proto/model/routes/closed-ports.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { errorOfTask } from "../../../../../proto/model/task/status.ts";
import { because } from "../../../../../proto/base/reason.ts";
import { makeTask } from "../../../../support/fixtures/tasks.ts";

const ELSEWHERE = [{ address: "::", port: 80 }];

function listening(listeners: readonly ClosedPorts_Listener[]): NormalizedTask {
  const task = makeTask("t1", { state: TaskState.STARTING });
  const closedPorts = summarized({ ports: [3000], listeners });
  const report = {
    container: ContainerStatus.create(),
    closedPorts,
    why: because("closed-ports"),
    error: closedPortsText(closedPorts),
  };
  return { ...task, status: { ...task.status, ...report }, routeTargets: { targets: [] } };
}

function minutesUntilFailure(tasks: readonly NormalizedTask[], progressDeadlineMs?: number): number | undefined {
  const plain = normalizeService(Service.create());
  const service = { ...plain, spec: { ...plain.spec, update: { ...plain.spec.update, progressDeadlineMs } } };
  const wait = new PortWait();
  const minutes = Array.from({ length: 60 }, (_, minute) => minute);
  return minutes.find((minute) => wait.check(service, tasks, minute * 60_000) !== undefined);
}

test("a task has its progress deadline, unless it listens elsewhere and the port never worked", () => {
  const routeTargets = { targets: [RouteTarget.create({ port: 3000 })] };
  assert.equal(minutesUntilFailure([listening([])]), 10);
  assert.equal(minutesUntilFailure([listening(ELSEWHERE)]), 1);
  assert.equal(minutesUntilFailure([listening(ELSEWHERE), { ...makeTask("t2"), runningAtMs: 1, routeTargets }]), 10);
  assert.equal(minutesUntilFailure([listening(ELSEWHERE)], 1_200_000), 20);
  assert.equal(minutesUntilFailure([listening(ELSEWHERE)], 0), undefined);
});

test("a slow task that then opens another port has a minute from that change, as in an update", () => {
  const [service, wait, opened] = [normalizeService(Service.create()), new PortWait(), listening(ELSEWHERE)];
  const changed = [{ ...opened, meta: { ...opened.meta, updatedAtMs: opened.meta.updatedAtMs + 1 } }];
  assert.equal(wait.check(service, [listening([])], 0), undefined);
  assert.equal(wait.check(service, changed, 120_000), undefined);
  assert.match(wait.check(service, changed, 180_000) ?? "", /did not converge within 1m/);
});

test("the error names the fix, also among many listeners, and viewers see it", () => {
  const many = Array.from({ length: 50 }, (_, index) => ({ address: "0.0.0.0", port: index + 1 }));
  for (const [listeners, expected] of [
    [[], /listens on no port; .* check its logs$/],
    [[...ELSEWHERE, ...ELSEWHERE], /listens on \[::\]:80; .* correct the route's port$/],
    [[...many, { address: "::1", port: 3000 }], /listens on \[::1\]:3000, .*:9; make the program listen on 0.0.0.0$/],
  ] as const) {
    const { status } = listening(listeners);
    assert.match(taskError(errorOfTask(status), status), expected);
  }
});
