// Tests deploy validation before any change is made, and changes that need more than writing each service in turn.

import assert from "node:assert/strict";
import { test } from "node:test";
import { RestartPolicy_Condition, ServiceSpec, UpdateConfig_FailureAction } from "../../../../../proto/gen/specs.ts";
import { StackDependency_Condition, StackService, StackSpec } from "../../../../../proto/gen/stacks.ts";
import { Action, DeploymentState, STACK_LABEL } from "../../../../../proto/model/service/stack.ts";
import { isTerminal } from "../../../../../proto/model/task/state.ts";
import { addCluster } from "../../../../support/manager/cluster-state.ts";
import { LOCAL, make, spec as networkSpec } from "../../../../support/clusters/network-control.ts";
import { StackCluster } from "../../../../support/clusters/stack-cluster.ts";

interface Asked {
  readonly image?: string;
  readonly delayMs?: number;
  readonly port?: number;
  readonly after?: string;
  readonly condition?: StackDependency_Condition;
  readonly network?: string;
  readonly secret?: string;
  readonly folder?: string;
  readonly restart?: RestartPolicy_Condition;
  readonly failureAction?: UpdateConfig_FailureAction;
}

const some = <T, R>(value: T | undefined, make: (value: T) => R): readonly R[] =>
  value === undefined ? [] : [make(value)];

function service(name: string, asked: Asked = {}): StackService {
  const { image = "good:1", condition = 0, restart = 0, failureAction = 0 } = asked;
  return StackService.create({
    dependsOn: some(asked.after, (other) => ({ service: other, condition })),
    spec: {
      name,
      update: { failureAction },
      endpoint: { ports: some(asked.port, (publishedPort) => ({ publishedPort, targetPort: 80 })) },
      task: {
        restart: { condition: restart, delayMs: asked.delayMs },
        networks: some(asked.network, (target) => ({ target })),
        container: {
          image,
          secrets: some(asked.secret, (secret) => ({ name: secret })),
          mounts: some(asked.folder, (source) => ({ source, target: "/data" })),
        },
      },
    },
  });
}

const stack = (...services: readonly StackService[]): StackSpec => ({
  ...StackSpec.create({ name: "shop" }),
  services,
});
const file = (name: string, data: Uint8Array): StackSpec["secrets"][number] => ({
  name,
  data,
  labels: {},
  templateDriver: "",
});
const BROKEN = (after: string): StackService => service("broken", { image: "sick:1", after });

test("rejects an invalid stack by name and writes nothing", async () => {
  const cluster = new StackCluster();
  await cluster.control.createService(service("taken", { port: 99 }), LOCAL);
  await make(cluster.control, "theirs");
  const { version } = cluster.fake.view;
  const cases: readonly (readonly [StackSpec, RegExp])[] = [
    [
      stack(service("a", { after: "b" }), service("b", { after: "a" })),
      /dependency cycle between services: a -> b -> a/,
    ],
    [
      stack(service("a", { after: "b", condition: StackDependency_Condition.HEALTHY })),
      /a depends on b, which is not part of this deploy/,
    ],
    [
      stack(service("b"), service("a", { after: "b", condition: StackDependency_Condition.COMPLETED })),
      /b, which is not a one-off job/,
    ],
    [stack(service("a"), service("a")), /service a is declared twice/],
    [stack(service("a"), service("b", { image: "" })), /service b: .*image/],
    [
      stack(service("a", { port: 80 }), service("b", { port: 80 })),
      /service b: port '80' is already in use by service 'a'/,
    ],
    [stack(service("a", { port: 99 })), /service a: port '99' is already in use by service 'taken'/],
    [stack(service("taken")), /service taken: it already exists and belongs to no stack/],
    [stack(service("a", { network: "edge" })), /service a: network "edge" is declared as external/],
    [stack(service("a", { secret: "key" })), /service a: secret "key" is declared as external/],
    [{ ...stack(), networks: [networkSpec("theirs")] }, /network theirs: it already exists/],
    [{ ...stack(), secrets: [file("key", Buffer.alloc(600_000))] }, /secret key: .* at most 512000 bytes/],
    [{ ...stack(), secrets: Array.from({ length: 2_001 }, () => file("key", Buffer.alloc(1))) }, /at most 2000/],
    [{ ...stack(), name: "my shop" }, /stack name "my shop" is not valid/],
  ];
  for (const [asked, message] of cases) await assert.rejects(cluster.send(asked), message);
  await cluster.send(stack(service("a")), { dryRun: true });
  assert.equal(cluster.fake.view.version, version);
});

test("services that only have the stack's label are adopted, and pruned only on request and after success", async () => {
  const cluster = new StackCluster();
  for (const name of ["a", "b"])
    await cluster.control.createService(
      { spec: ServiceSpec.create({ ...service(name).spec, labels: { [STACK_LABEL]: "shop" } }) },
      LOCAL,
    );
  cluster.fake.settle();
  const before = cluster.running();
  const { steps } = await cluster.send(stack(service("a", { delayMs: 5_000 })), { dryRun: true, prune: true });
  assert.deepEqual(
    steps.map(({ action }) => action),
    [Action.KEEP, Action.REMOVE],
  );
  await cluster.deploy(stack(service("a")));
  await cluster.deploy(stack(service("a"), BROKEN("a")), { prune: true });
  assert.deepEqual(cluster.running(), before);
  await cluster.deploy(stack(service("a")), { prune: true });
  assert.deepEqual(cluster.running(), { a: before["a"] });
});

test("published ports move between services, and back", async () => {
  const cluster = new StackCluster();
  const ports = (): readonly string[] =>
    cluster.fake.view.services.all().map(({ endpoint, spec }) => `${spec.name}:${endpoint?.ports[0]?.publishedPort}`);
  await cluster.deploy(stack(service("a", { port: 80 }), service("b", { port: 81 }), service("old", { port: 82 })));
  const moved = [service("a", { port: 81 }), service("b", { port: 80 }), service("new", { port: 82 })];
  assert.equal(
    (await cluster.deploy(stack(...moved, BROKEN("new")), { prune: true })).state,
    DeploymentState.ROLLED_BACK,
  );
  assert.deepEqual(ports(), ["a:80", "b:81", "old:82"]);
  await cluster.deploy(stack(...moved), { prune: true });
  assert.deepEqual(ports(), ["a:81", "b:80", "new:82"]);
});

test("a renamed service never runs alongside the one whose data it uses, during deploy or rollback", async () => {
  const cluster = new StackCluster();
  cluster.fake.afterRun = (view) => {
    assert.ok(
      view.tasks.all().filter(({ spec, status }) => spec.container.mounts.length > 0 && !isTerminal(status.state))
        .length <= 1,
    );
  };
  await cluster.deploy(stack(service("db", { folder: "/srv/db" })));
  const renamed = service("postgres", { folder: "/srv/db" });
  assert.equal(
    (await cluster.deploy(stack(renamed, BROKEN("postgres")), { prune: true })).state,
    DeploymentState.ROLLED_BACK,
  );
  assert.equal(cluster.running()["db"]?.length, 1);
  await cluster.deploy(stack(renamed), { prune: true });
  assert.deepEqual(Object.keys(cluster.running()), ["postgres"]);
});

test("an unused secret is rolled back too, and services outside the stack get its new content", async () => {
  const cluster = new StackCluster();
  const secrets = (text: string): StackSpec["secrets"] => [file("key", Buffer.from(text))];
  await cluster.deploy({ ...stack(), secrets: secrets("one") });
  await cluster.deploy({ ...stack(BROKEN("nothing")), secrets: secrets("two") });
  cluster.fake.settle();
  assert.deepEqual(
    cluster.fake.view.fileVersions.all().map(({ data }) => Buffer.from(data).toString()),
    ["one"],
  );
  await cluster.control.createService(service("guest", { secret: "key" }), LOCAL);
  await cluster.deploy({ ...stack(), secrets: secrets("three") });
  assert.equal(cluster.fake.running(cluster.service("guest").id)[0]?.spec.container.secrets[0]?.version, 3);
});

test("a service that does its work and exits is deployed, and updated", async () => {
  const cluster = new StackCluster();
  for (const image of ["once:1", "once:2"]) {
    const asked = stack(service("init", { image, restart: RestartPolicy_Condition.ON_FAILURE }));
    assert.equal((await cluster.deploy(asked)).state, DeploymentState.COMPLETE);
    assert.equal((await cluster.send(asked, { dryRun: true })).steps[0]?.action, Action.KEEP);
  }
});

test("the stack rolls back regardless of a service's own failure action", async () => {
  for (const failureAction of Object.values(UpdateConfig_FailureAction)) {
    const cluster = new StackCluster();
    await cluster.deploy(stack(service("a"), service("b")));
    const { state } = await cluster.deploy(
      stack(service("a", { image: "good:2" }), service("b", { image: "crash:2", failureAction })),
    );
    assert.equal(state, DeploymentState.ROLLED_BACK);
    for (const name of ["a", "b"])
      assert.equal(cluster.fake.running(cluster.service(name).id)[0]?.spec.container.image, "good:1");
  }
});

test("detects a repeatedly failing service even if the cluster keeps no finished tasks", async () => {
  const cluster = new StackCluster();
  await addCluster(cluster.fake.store, { taskHistoryLimit: 1 });
  assert.match((await cluster.deploy(stack(service("a", { image: "crash:1" })))).reason, /^service a: task a.1/);
});

test("without rollback, a failed service stays, blocks no other service, and can be repaired", async () => {
  const cluster = new StackCluster();
  assert.equal(
    (await cluster.deploy(stack(service("a"), BROKEN("a")), { noRollback: true })).state,
    DeploymentState.FAILED,
  );
  for (let round = 0; round < 2; round += 1) {
    const { reason, state } = await cluster.deploy(stack(service("a", { image: "good:2" }), BROKEN("a")));
    assert.equal(state, DeploymentState.ROLLED_BACK);
    assert.match(reason, /^service broken is unchanged, and has 0\/1 running.*--ignore unavailable/s);
    assert.equal(cluster.fake.running(cluster.service("a").id)[0]?.spec.container.image, "good:1");
  }
  const beside = await cluster.deploy(stack(service("a", { image: "good:2" }), BROKEN("a")), {
    ignore: ["unavailable"],
  });
  assert.equal(beside.state, DeploymentState.COMPLETE);
  assert.equal(cluster.fake.running(cluster.service("a").id)[0]?.spec.container.image, "good:2");
  assert.equal((await cluster.deploy(stack(service("broken")))).state, DeploymentState.COMPLETE);
});

test("a deploy waits for an unchanged service that crashes until the changed one is up", async () => {
  const cluster = new StackCluster();
  const { fake } = cluster;
  const app = service("app", { image: "crash:1" });
  await cluster.deploy(stack(service("db"), app), { noRollback: true });
  await cluster.send(stack(service("db", { image: "stuck:2" }), app));
  const { createdAtMs } = cluster.deployment.meta ?? assert.fail();
  cluster.until(() => fake.tasksOf(cluster.service("app").id).some(({ endedAtMs }) => endedAtMs > createdAtMs + 5_000));
  fake.fate = () => undefined;
  const { reason, state } = cluster.finish();
  assert.equal(state, DeploymentState.COMPLETE, reason);
});

test("repeating a deploy does not hide a job that has failed", async () => {
  const cluster = new StackCluster();
  const mode = { $case: "replicatedJob", value: { maxConcurrent: 1, totalCompletions: 1 } } as const;
  const job = StackService.create({ spec: { name: "seed", mode, task: { container: { image: "sick:1" } } } });
  assert.equal((await cluster.deploy(stack(job), { noRollback: true })).state, DeploymentState.FAILED);
  const { reason, state } = await cluster.deploy(stack(job));
  assert.equal(state, DeploymentState.ROLLED_BACK);
  assert.match(reason, /^service seed is unchanged, and has 0\/1 completed.*update --force seed/);
});

test("deploys and removes a stack that is larger than any log entry or message", async () => {
  const cluster = new StackCluster();
  const configs = Array.from({ length: 6 }, (_, index) => file(`c${index}`, Buffer.alloc(1_024_000, index)));
  const services = Array.from({ length: 210 }, (_, index) => service(`s${index}`));
  assert.equal((await cluster.deploy({ ...stack(...services), configs })).state, DeploymentState.COMPLETE);
  assert.deepEqual([Object.values(cluster.running()).flat().length, cluster.fake.view.fileVersions.count()], [210, 6]);
  await cluster.remove();
  assert.deepEqual([cluster.running(), cluster.fake.view.configs.count()], [{}, 0]);
});

test("a partly stored deploy changes nothing and blocks nothing", async () => {
  const cluster = new StackCluster();
  const { fake } = cluster;
  const configs = ["a", "b"].map((name) => file(name, Buffer.alloc(1_000_000)));
  const unsubscribe = fake.store.subscribe(() => fake.store.attach(undefined));
  await assert.rejects(cluster.send({ ...stack(), configs }), /is not accepting changes/);
  unsubscribe();
  fake.store.attach(fake.proposer);
  assert.equal((await cluster.deploy(stack(service("a")))).state, DeploymentState.COMPLETE);
  fake.settle();
  assert.deepEqual(
    [fake.view.configs.count(), fake.view.fileVersions.count(), fake.view.deployments.count()],
    [0, 0, 1],
  );
});

test("a new server may fail for as long as another new service is coming up, and no longer", async () => {
  for (const recovers of [true, false]) {
    const cluster = new StackCluster();
    const { fake } = cluster;
    const { fate, nowMs } = fake;
    await cluster.send(stack(service("app", { image: "crash:1" }), service("db", { image: "stuck:1" })));
    cluster.until(() => fake.nowMs > nowMs + 240_000);
    assert.equal(cluster.deployment.state, DeploymentState.DEPLOYING);
    fake.fate = (task) => (recovers || task.spec.container.image === "stuck:1" ? undefined : fate(task));
    const { state, reason } = cluster.finish();
    assert.equal(state, recovers ? DeploymentState.COMPLETE : DeploymentState.ROLLED_BACK);
    assert.match(reason, recovers ? /^$/ : /^service app: task/);
  }
  const both = stack(service("a", { image: "crash:1" }), service("b", { image: "sick:1" }));
  assert.match((await new StackCluster().deploy(both)).reason, /^service .: task/);
});

test("managers that return after the deadline start nothing more", async () => {
  const cluster = new StackCluster();
  await cluster.deploy(stack(service("web")));
  await cluster.send(stack(service("web", { image: "good:2" })));
  cluster.fake.nowMs += 86_400_000;
  assert.equal(cluster.finish().reason, "not done after 10m0s: service web: it has not started");
  assert.equal(cluster.service("web").specVersion, 1);
});

test("a task's start and stop periods from the stack file are added to the deadline", async () => {
  const cluster = new StackCluster();
  const container = { stopGraceMs: 3_600_000, healthcheck: { startPeriodMs: 900_000 } };
  const minutes = async (image: string): Promise<number> => {
    const slow = StackService.create({ spec: { name: "slow", task: { container: { ...container, image } } } });
    return (await cluster.deploy(stack(slow))).timeoutMs / 60_000;
  };
  assert.deepEqual([await minutes("good:1"), await minutes("good:2")], [25, 85]);
});

test("a digest in the image name is equivalent to a separate digest field", async () => {
  const cluster = new StackCluster();
  const digest = (digit: string): string => `sha256:${digit.repeat(64)}`;
  const container = { image: "good:1", imageDigest: digest("a") };
  await cluster.deploy(stack(StackService.create({ spec: { name: "web", task: { container } } })));
  const action = async (digit: string): Promise<Action | undefined> =>
    (await cluster.send(stack(service("web", { image: `good:1@${digest(digit)}` })), { dryRun: true })).steps[0]
      ?.action;
  assert.deepEqual([await action("a"), await action("b")], [Action.KEEP, Action.UPDATE]);
});
