// No time limit or automatic rollback stops a task that may be migrating its exclusive data.

import assert from "node:assert/strict";
import { test } from "node:test";
import { createDaemonClient } from "../../../../../deploy/client/client.ts";
import { followDeployment } from "../../../../../deploy/client/operations/stack/wait.ts";
import { PortWait } from "../../../../../deploy/client/operations/service/progress/port-wait.ts";
import { stallLimitMs } from "../../../../../deploy/client/operations/service/progress/stall.ts";
import { deploys } from "../../../../../manager/lifecycle/stacks/rollout/operations.ts";
import { updates } from "../../../../../manager/mechanisms/orchestrator/operations.ts";
import { systemClock } from "../../../../../proto/base/clock.ts";
import { because } from "../../../../../proto/base/reason.ts";
import { ContainerStatus, ContainerStatus_Health as Health, RouteTargets } from "../../../../../proto/gen/objects.ts";
import type { NormalizedTask } from "../../../../../proto/model/objects.ts";
import { closedPortsText } from "../../../../../proto/model/routes/closed-ports.ts";
import { DeploymentState } from "../../../../../proto/model/service/stack.ts";
import { mayBeMigrating } from "../../../../../proto/model/task/slow-start.ts";
import { TaskState, wantsToRun } from "../../../../../proto/model/task/state.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { StackCluster } from "../../../../support/clusters/stack-cluster.ts";
import { shop } from "../../../deploy/docker/compose/support/project.ts";

const { COMPLETE, DEPLOYING, ROLLED_BACK, ROLLING_BACK } = DeploymentState;
const DB = 'volumes: ["data:/data"]';

/** A task of the image "slow" keeps starting until the test reports otherwise. */
class Project extends StackCluster {
  constructor() {
    super();
    const { fate } = this.fake;
    this.fake.fate = (task) => (isSlow(task) && wantsToRun(task.desiredState) ? TaskState.STARTING : fate(task));
  }

  async begin(services: string, { isUp = true, timeoutMs = 0 } = {}): Promise<void> {
    await this.send(shop(`services: { ${services} }\nvolumes: { data: {}, files: {} }`, { isUp }).spec, { timeoutMs });
  }

  /** Returns the slow tasks, once their health checks have begun. */
  untilSlow(count = 1): readonly NormalizedTask[] {
    const slow = (): readonly NormalizedTask[] => this.fake.view.tasks.all().filter(isSlow);
    this.until(() => slow().length === count);
    const container = ContainerStatus.create({ health: Health.STARTING });
    for (const task of slow())
      this.fake.commit((tx) => tx.tasks.update({ ...task, status: { ...task.status, container } }));
    return slow();
  }

  task({ id }: NormalizedTask): NormalizedTask {
    return this.fake.view.tasks.get(id) ?? assert.fail("the task was deleted");
  }

  wait(minutes: number): void {
    for (let step = 0; step < 2 * minutes; step += 1) {
      this.fake.nowMs += 30_000;
      while (this.fake.run() || this.fake.step());
    }
  }

  image(key: string): string {
    return this.service(`shop_${key}`).spec.task.container.image;
  }

  follow(options: { readonly timeoutMs?: number; readonly leavesHeldRollback?: boolean }): Promise<unknown> {
    const { signal } = new AbortController();
    const client = createDaemonClient({
      control: () => Promise.resolve(this.client),
      local: () => assert.fail(),
      http: () => assert.fail(),
      signal,
    });
    return followDeployment(
      { ...client, signal, clock: systemClock, now: Date.now },
      { name: "shop", requestId: "", ...options },
      () => undefined,
    );
  }

  cancel(): Promise<unknown> {
    return Promise.resolve(this.control.cancelDeployment({ stack: "shop", requestId: "" }, LOCAL));
  }
}

function isSlow({ spec, status }: NormalizedTask): boolean {
  return spec.container.image.startsWith("slow") && status.state === TaskState.STARTING;
}

async function upgrading(
  { after = "", before = "", db = DB } = {},
  options: { readonly isUp?: boolean; readonly timeoutMs?: number } = {},
): Promise<{ readonly project: Project; readonly task: NormalizedTask }> {
  const project = new Project();
  await project.begin(`db: { image: "db:1", ${db} }, ${before}`, { ...options, timeoutMs: 0 });
  assert.equal(project.finish().state, COMPLETE);
  await project.begin(`db: { image: "slow:2", ${db} }, ${after}`, options);
  return { project, task: project.untilSlow()[0] ?? assert.fail() };
}

for (const isUp of [true, false])
  test(`${isUp ? "up" : "stack deploy"} outlasts its limits, says why, and then takes its remaining steps`, async () => {
    const after = `web: { image: "web:1", depends_on: ${isUp ? "{ db: { condition: service_healthy } }" : "[db]"} }`;
    const { project, task } = await upgrading({ after }, { isUp });
    project.wait(45);
    assert.deepEqual([project.deployment.state, project.task(task).desiredState], [DEPLOYING, TaskState.RUNNING]);
    const { view } = project.fake;
    assert.match(deploys.running(view)[0]?.waiting ?? "", /stack cancel shop.*shop_db\.1.*migrating.*stack wait shop/);
    assert.match(updates.running(view)[0]?.waiting ?? "", /service rollback shop_db.*shop_db\.1.*migrating/);
    project.fake.report(project.task(task), TaskState.RUNNING);
    assert.deepEqual([project.finish().state, project.image("web")], [COMPLETE, "web:1"]);
  });

test("a task without exclusive data is stopped at the limit", async () => {
  const { project } = await upgrading({ db: "init: true" });
  project.wait(15);
  assert.deepEqual([project.finish().state, project.image("db")], [ROLLED_BACK, "db:1"]);
});

test("a task that exits is rolled back at once", async () => {
  const { project, task } = await upgrading();
  project.fake.report(project.task(task), TaskState.FAILED, "exit 1", because("exited"));
  project.wait(1);
  assert.deepEqual([project.deployment.state, project.image("db")], [ROLLED_BACK, "db:1"]);
});

test("a timeout that passes is reported, and only a cancellation rolls back", async () => {
  const { project, task } = await upgrading({}, { timeoutMs: 100_000 });
  assert.equal(project.deployment.hasDefaultTimeout, undefined);
  project.wait(30);
  assert.deepEqual([project.deployment.hasDefaultTimeout, project.task(task).desiredState], [true, TaskState.RUNNING]);
  await assert.rejects(
    project.follow({ timeoutMs: 100_000 }),
    /stack shop is not deployed after 1m40s: .*migrating.*stack wait shop.*stack cancel shop/,
  );
  await project.cancel();
  assert.deepEqual([project.finish().state, project.image("db")], [ROLLED_BACK, "db:1"]);
});

for (const end of ["the task is ready", "a user cancels"])
  test(`another service's failure rolls the task and its dependencies back only when ${end}`, async () => {
    const { project, task } = await upgrading({
      db: `${DB}, depends_on: [cache]`,
      before: 'cache: { image: "cache:1" }, web: { image: "web:1" }',
      after: 'cache: { image: "cache:2" }, web: { image: "stuck:2" }',
    });
    project.wait(45);
    const images = (): readonly string[] => ["cache", "db", "web"].map((key) => project.image(key));
    assert.deepEqual([project.deployment.state, ...images()], [ROLLING_BACK, "cache:2", "slow:2", "web:1"]);
    assert.equal(project.task(task).desiredState, TaskState.RUNNING);
    if (end === "a user cancels") await project.cancel();
    else project.fake.report(project.task(task), TaskState.RUNNING);
    const { reason, state } = project.finish();
    assert.deepEqual([state, ...images()], [ROLLED_BACK, "cache:1", "db:1", "web:1"]);
    assert.match(reason, /shop_web/);
  });

for (const end of ["it is ready", "a user cancels"])
  test(`an update's rollback for one replica waits for another that is still starting, until ${end}`, async () => {
    const project = new Project();
    const rest = `${DB}, deploy: { mode: global, update_config: { parallelism: 3, failure_action: rollback } }`;
    await project.begin(`db: { image: "db:1", ${rest} }`);
    project.finish();
    await project.begin(`db: { image: "slow:2", ${rest} }`);
    const [failing = assert.fail(), ...others] = project.untilSlow(3);
    project.fake.report(failing, TaskState.FAILED, "exit 1", because("exited"));
    project.wait(30);
    assert.equal(project.image("db"), "db:1");
    assert.ok(others.every((task) => mayBeMigrating(project.task(task))));
    if (end === "a user cancels") await project.cancel();
    else for (const task of others) project.fake.report(project.task(task), TaskState.RUNNING);
    project.wait(2);
    assert.equal(project.deployment.state, ROLLED_BACK);
    assert.ok(others.every((task) => !wantsToRun(project.task(task).desiredState)));
  });

test("a service command does not give up on closed ports, unless the task is healthy and listens elsewhere", async () => {
  const { project, task } = await upgrading();
  const service = project.service("shop_db");
  for (const [health, address, givesUp] of [
    [Health.NONE, "127.0.0.1", false],
    [Health.NONE, "0.0.0.0", false],
    [Health.STARTING, "0.0.0.0", false],
    [Health.HEALTHY, "127.0.0.1", true],
    [Health.HEALTHY, "0.0.0.0", true],
  ] as const) {
    const closedPorts = { ports: [80], listeners: [{ address, port: 9000 }] };
    const status = { ...task.status, error: "closed", closedPorts, container: ContainerStatus.create({ health }) };
    const tasks = [{ ...task, status, routeTargets: RouteTargets.create() }];
    const ports = new PortWait();
    ports.check(service, tasks, 0);
    assert.equal(ports.check(service, tasks, 3_600_000) !== undefined, givesUp);
    assert.equal(stallLimitMs(service, tasks) < Infinity, givesUp);
  }
});

for (const isNew of [true, false])
  test(`a deploy waits for ${isNew ? "a new" : "an updated"} task that listens only on another port, and names both`, async () => {
    const project = new Project();
    const rest = `${DB}, x-tsswarm: { routes: ["db.test:80"] }`;
    if (!isNew) {
      await project.begin(`db: { image: "db:1", ${DB} }`);
      project.finish();
    }
    await project.begin(`db: { image: "slow:2", ${rest} }`, { timeoutMs: 100_000 });
    const [task = assert.fail()] = project.untilSlow();
    const closedPorts = { ports: [80], listeners: [{ address: "0.0.0.0", port: 9000 }] };
    const container = ContainerStatus.create({ health: Health.NONE });
    const error = closedPortsText(closedPorts);
    const status = { ...task.status, closedPorts, container, error, why: because("closed-ports") };
    project.fake.commit((tx) => tx.tasks.update({ ...project.task(task), status }));
    project.wait(30);
    assert.deepEqual([project.deployment.state, project.task(task).desiredState], [DEPLOYING, TaskState.RUNNING]);
    const ports = /port 80 refuses .* 0\.0\.0\.0:9000; .*correct the route's port/;
    assert.match(deploys.running(project.fake.view)[0]?.waiting ?? "", ports);
    await assert.rejects(project.follow({ timeoutMs: 100_000 }), ports);
    await project.cancel();
    assert.equal(project.finish().state, ROLLED_BACK);
  });

for (const [image, end] of [
  ["crash:1", "a user cancels"],
  ["sick:1", "it is ready"],
  ["sick:1", "it exits"],
])
  test(`a dependency that keeps failing (${image}) is removed, and the task runs until ${end}`, async () => {
    const project = new Project();
    await project.begin(`db: { image: "${image}" }, web: { image: "slow:1", ${DB}, depends_on: [db] }`);
    const [task = assert.fail()] = project.untilSlow();
    const names = (): readonly string[] => project.fake.view.services.all().map(({ spec }) => spec.name);
    project.wait(9);
    assert.deepEqual([project.deployment.state, names()], [ROLLING_BACK, ["shop_web"]]);
    await assert.rejects(
      project.follow({ leavesHeldRollback: true }),
      /has failed \(service shop_db: .*stack cancel shop.*depends on service shop_db, which is rolled back/s,
    );
    project.wait(45);
    assert.equal(project.task(task).desiredState, TaskState.RUNNING);
    if (end === "a user cancels") await project.cancel();
    else project.fake.report(project.task(task), end === "it exits" ? TaskState.FAILED : TaskState.RUNNING);
    assert.deepEqual([project.finish().state, names()], [ROLLED_BACK, []]);
    assert.match(project.deployment.reason, /service shop_db: task/);
  });

/** Makes the running tasks of this image, and their successors, fail until the test ends. */
function breakImage({ fake }: Project, image: string): void {
  const { fate } = fake;
  fake.fate = (task) =>
    task.spec.container.image === image && wantsToRun(task.desiredState) && task.status.state === TaskState.RUNNING
      ? TaskState.FAILED
      : fate(task);
}

test("an updated dependency that keeps failing is restored, while the working one that it needs is held", async () => {
  const { project, task } = await upgrading({
    db: `${DB}, depends_on: [api]`,
    before: 'cache: { image: "cache:1" }, api: { image: "api:1", depends_on: [cache] }',
    after: 'cache: { image: "cache:2" }, api: { image: "api:2", depends_on: [cache] }',
  });
  breakImage(project, "api:2");
  project.wait(45);
  const images = (): readonly string[] => ["cache", "api", "db"].map((key) => project.image(key));
  assert.deepEqual([project.deployment.state, ...images()], [ROLLING_BACK, "cache:2", "api:1", "slow:2"]);
  assert.deepEqual([project.running()["shop_api"]?.length, project.task(task).desiredState], [1, TaskState.RUNNING]);
  project.fake.report(project.task(task), TaskState.RUNNING);
  assert.deepEqual([project.finish().state, ...images()], [ROLLED_BACK, "cache:1", "api:1", "db:1"]);
});

test("an unchanged dependency that keeps failing ends the deploy at its limit, and is named", async () => {
  const api = 'api: { image: "api:1" }';
  const { project, task } = await upgrading({ db: `${DB}, depends_on: [api]`, before: api, after: api });
  breakImage(project, "api:1");
  project.wait(15);
  assert.deepEqual([project.deployment.state, project.task(task).desiredState], [ROLLING_BACK, TaskState.RUNNING]);
  await assert.rejects(
    project.follow({ leavesHeldRollback: true }),
    /has failed \(not done after .*depends on service shop_api, which keeps failing\).*stack cancel shop/,
  );
});

test("a failing dependency does not take back the data that it has handed to the task", async () => {
  const project = new Project();
  await project.begin(`old: { image: "old:1", ${DB} }`);
  project.finish();
  await project.begin(`old: { image: "old:2" }, db: { image: "slow:1", ${DB}, depends_on: [old] }`);
  const [task = assert.fail()] = project.untilSlow();
  breakImage(project, "old:2");
  project.wait(45);
  assert.deepEqual([project.deployment.state, project.task(task).desiredState], [ROLLING_BACK, TaskState.RUNNING]);
  await project.cancel();
  assert.deepEqual([project.finish().state, project.image("old")], [ROLLED_BACK, "old:1"]);
});

test("a service that keeps failing ends the deploy at its limit, and the command reports the held rollback", async () => {
  const project = new Project();
  await project.begin(`db: { image: "crash:1" }, web: { image: "slow:1", ${DB} }`);
  const [task = assert.fail()] = project.untilSlow();
  project.wait(9);
  assert.equal(project.deployment.state, DEPLOYING);
  project.wait(4);
  assert.deepEqual([project.deployment.state, project.task(task).desiredState], [ROLLING_BACK, TaskState.RUNNING]);
  await assert.rejects(
    project.follow({ leavesHeldRollback: true }),
    /has failed \(service shop_db: .*migrating.*stack wait shop.*stack cancel shop/s,
  );
});

test("a service may keep failing for as long as its dependency is starting", async () => {
  const project = new Project();
  await project.begin(`db: { image: "slow:1", ${DB} }, web: { image: "crash:1", depends_on: [db] }`);
  project.untilSlow();
  project.wait(30);
  assert.equal(project.deployment.state, DEPLOYING);
});

test("a service between two slow starts may keep failing too", async () => {
  const project = new Project();
  const web = 'web: { image: "slow:1", volumes: ["files:/files"], depends_on: [api] }';
  await project.begin(`db: { image: "slow:1", ${DB} }, api: { image: "crash:1", depends_on: [db] }, ${web}`);
  assert.ok(project.untilSlow(2).every((task) => mayBeMigrating(project.task(task))));
  project.wait(30);
  assert.equal(project.deployment.state, DEPLOYING);
});
