// Tests how services start and end under `up`: dependencies, slow starts, setup scripts and stopped servers.

import assert from "node:assert/strict";
import { test } from "node:test";
import { because } from "../../../../../proto/base/reason.ts";
import { NodeStatus_State } from "../../../../../proto/gen/objects.ts";
import { NodeSpec_Availability } from "../../../../../proto/gen/specs.ts";
import type { NormalizedTask } from "../../../../../proto/model/objects.ts";
import { DeploymentState } from "../../../../../proto/model/service/stack.ts";
import { TaskState, wantsToRun } from "../../../../../proto/model/task/state.ts";
import { StackCluster } from "../../../../support/clusters/stack-cluster.ts";
import { shop } from "../../../deploy/docker/compose/support/project.ts";

const { COMPLETE, ROLLED_BACK } = DeploymentState;

/** The image "needy" becomes healthy only while a "peer" runs. "setup" exits with 0 before it is healthy. */
class Project extends StackCluster {
  constructor() {
    super();
    const { fake } = this;
    const { fate } = fake;
    fake.fate = (task) => {
      if (task.status.state !== TaskState.STARTING || !wantsToRun(task.desiredState)) return fate(task);
      if (runs(task, "setup")) return TaskState.COMPLETE;
      const hasPeer = fake.view.tasks
        .all()
        .some((each) => runs(each, "peer") && each.status.state === TaskState.RUNNING);
      return runs(task, "needy") && !hasPeer ? TaskState.STARTING : fate(task);
    };
  }

  async begin(services: string): Promise<void> {
    const { warnings } = await this.send(shop(`services: { ${services} }`, { isUp: true }).spec, {
      timeoutMs: 200_000,
    });
    assert.deepEqual(warnings, []);
  }

  async up(services: string, expected: DeploymentState = COMPLETE): Promise<string> {
    await this.begin(services);
    const { reason, state } = this.finish();
    assert.equal(state, expected, reason);
    return reason;
  }

  report(key: string, change: Partial<NormalizedTask["status"]>): void {
    const task = this.task(key);
    this.fake.commit((tx) => tx.tasks.update({ ...task, status: { ...task.status, ...change } }));
  }

  task(key: string): NormalizedTask {
    const tasks = this.fake.tasksOf(this.service(`shop_${key}`).id);
    return tasks.toSorted((a, b) => a.generation - b.generation).at(-1) ?? assert.fail("no task");
  }
}

function runs({ spec }: NormalizedTask, kind: string): boolean {
  return spec.container.image.startsWith(kind);
}

function pair(a: string, b: string, link = "depends_on: [a]"): string {
  return `a: { image: "${a}" }, b: { image: "${b}", ${link} }`;
}

test("a health check may need a dependent, also in a rollback", async () => {
  for (const link of ["depends_on: [a]", "links: [a]"]) {
    const project = new Project();
    await project.up(pair("needy:1", "peer:1", link));
    const { id } = project.task("b");
    await project.up(pair("sick:2", "peer:2", link), ROLLED_BACK);
    assert.equal(project.task("b").id, id);
    await project.up(pair("needy:3", "sick:3", link), ROLLED_BACK);
    assert.equal(project.task("a").status.state, TaskState.RUNNING);
  }
});

test("service_healthy and stack deploy wait for the health check", async () => {
  const project = new Project();
  await project.up(pair("needy", "peer", "depends_on: { a: { condition: service_healthy } }"), ROLLED_BACK);
  const { spec } = shop(`services: { ${pair("needy", "peer")} }`);
  assert.equal((await project.deploy(spec, { timeoutMs: 30_000 })).state, ROLLED_BACK);
});

test("a slow start lets a running dependent update, and explains a timeout", async () => {
  for (const [image, reason] of [
    ["peer", /^$/],
    ["web:2", /not done after.*shop_a.*no peer/],
  ] as const) {
    const project = new Project();
    await project.up("b: { image: web }");
    await project.begin(pair("needy", image));
    project.until(() => project.fake.view.tasks.all().some(({ status }) => status.state === TaskState.STARTING));
    project.report("a", { error: "task: unhealthy container: no peer", why: because("unhealthy") });
    assert.match(project.finish().reason, reason);
  }
});

test("a setup script runs again only when it or its dependent changes", async () => {
  for (const [image, condition] of [
    ["once", "started"],
    ["setup", "started"],
    ["once", "completed_successfully"],
  ]) {
    const project = new Project();
    const link = `depends_on: { a: { condition: service_${condition} } }`;
    const ids = new Set<string>();
    for (const [a, b, count] of [
      [1, 1, 1],
      [1, 1, 1],
      [2, 1, 2],
      [2, 1, 2],
      [2, 2, 3],
      [2, 2, 3],
    ]) {
      await project.up(pair(`${image}:${a}`, `web:${b}`, link));
      for (const { id } of project.fake.tasksOf(project.service("shop_a").id)) ids.add(id);
      assert.equal(ids.size, count, `${image} ${condition} ${a} ${b}`);
    }
    const { id, nodeId } = project.task("a");
    project.fake.setAvailability(nodeId, NodeSpec_Availability.DRAIN);
    project.fake.setState(nodeId, NodeStatus_State.DOWN);
    await project.up(pair(`${image}:2`, "web:2", link));
    assert.equal(project.task("a").id, id);
    await project.up(pair("sick", "web:2", link), ROLLED_BACK);
  }
});

test("a server that exits with 0 at once fails if it publishes a port", async () => {
  await new Project().up('a: { image: once, ports: ["80:80"] }', ROLLED_BACK);
});

test('a server with restart "no" survives all but its own exit, after which up starts it', async () => {
  const project = new Project();
  const { fake } = project;
  const file = 'a: { image: web, restart: "no" }';
  await project.up(file);
  for (const disturb of [
    (task: NormalizedTask) => fake.setAvailability(task.nodeId, NodeSpec_Availability.DRAIN),
    (task: NormalizedTask) => fake.setState(task.nodeId, NodeStatus_State.DOWN),
    (task: NormalizedTask) => fake.report(task, TaskState.FAILED, "unhealthy", because("unhealthy")),
  ]) {
    const task = project.task("a");
    disturb(task);
    project.until(() => project.task("a").id !== task.id && project.task("a").status.state === TaskState.RUNNING);
  }
  for (const state of [TaskState.FAILED, TaskState.COMPLETE]) {
    fake.nowMs += 120_000;
    fake.report(project.task("a"), state);
    fake.settle();
    assert.equal(project.task("a").status.state, state);
    await project.up(file);
    assert.equal(project.task("a").status.state, TaskState.RUNNING);
  }
});

test("up restarts a service that keeps failing, and reports the result", async () => {
  const project = new Project();
  const { fake } = project;
  const { fate } = fake;
  await project.up("a: { image: web }");
  fake.fate = ({ status }) => (status.state === TaskState.RUNNING ? TaskState.FAILED : undefined);
  project.until(() => project.task("a").quickFailures > 5);
  await project.up("a: { image: web }", ROLLED_BACK);
  project.until(() => project.task("a").quickFailures > 5);
  fake.fate = fate;
  await project.up("a: { image: web }");
});

test("an unchanged service without a node fails up, which changes nothing", async () => {
  const project = new Project();
  const pinned = "deploy: { placement: { constraints: [node.id==n3] } }";
  await project.up(pair("web:1", "web", pinned));
  project.fake.setState("n3", NodeStatus_State.DOWN);
  await assert.rejects(project.up(pair("web:2", "web", pinned)), /shop_b is unchanged, and has 0\/1 running/);
  assert.equal(project.task("a").spec.container.image, "web:1");
});

test("depends_on.restart restarts the dependent with its dependency", async () => {
  const project = new Project();
  for (const [image, generation] of [
    ["db:1", 1],
    ["db:2", 2],
    ["db:2", 2],
  ] as const) {
    await project.up(pair(image, "web", "depends_on: { a: { condition: service_started, restart: true } }"));
    assert.equal(project.task("b").generation, generation);
  }
});

test("up waits until an unchanged sidecar has rejoined its target", async () => {
  const project = new Project();
  const link = 'network_mode: "service:a"';
  await project.up(pair("peer", "needy", link));
  await project.begin(pair("vpn", "needy", link));
  project.until(() => runs(project.task("a"), "vpn") && project.task("a").status.state === TaskState.RUNNING);
  project.report("b", { state: TaskState.SHUTDOWN, message: "gone", why: because("network-lost") });
  assert.match(project.finish().reason, /shop_b is unchanged/);
});
