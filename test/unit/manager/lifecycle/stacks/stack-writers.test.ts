// Tests that neither a deploy nor its rollback gives a volume a second writer, and that deliberate sharing works.

import assert from "node:assert/strict";
import { test } from "node:test";
import { type ContainerSpec, Mount, Mount_Type, UpdateConfig_FailureAction } from "../../../../../proto/gen/specs.ts";
import { StackService, StackSpec } from "../../../../../proto/gen/stacks.ts";
import { type NormalizedServiceSpec, normalizeServiceSpec } from "../../../../../proto/model/objects.ts";
import { DeploymentState, STACK_LABEL } from "../../../../../proto/model/service/stack.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { secondWriter } from "../../../../sim/updates/writer-checks.ts";
import { LOCAL, refusal } from "../../../../support/clusters/network-control.ts";
import { StackCluster } from "../../../../support/clusters/stack-cluster.ts";

const { COMPLETE, ROLLED_BACK } = DeploymentState;
const DATA = { type: Mount_Type.VOLUME, source: "data", target: "/data" };

function service(
  name: string,
  mount?: Partial<Mount>,
  { image = "good:1", after = "", node = "n1", replicas = 1 } = {},
): StackService {
  return StackService.create({
    dependsOn: after === "" ? [] : [{ service: after }],
    spec: {
      name,
      labels: { [STACK_LABEL]: "shop" },
      mode: { $case: "replicated", value: { replicas } },
      update: { failureAction: UpdateConfig_FailureAction.ROLLBACK },
      task: {
        container: { image, mounts: mount === undefined ? [] : [mount] },
        placement: { constraints: [`node.id==${node}`] },
      },
    },
  });
}

const stack = (...services: StackService[]): StackSpec => ({ ...StackSpec.create({ name: "shop" }), services });

/** Tasks take three seconds to stop, and any second writer fails the test. */
async function deployed(...services: StackService[]): Promise<StackCluster> {
  const cluster = new StackCluster();
  const { fake } = cluster;
  const { fate } = fake;
  await cluster.deploy(stack(...services));
  fake.fate = (task) =>
    task.desiredState > TaskState.RUNNING && fake.nowMs < task.meta.updatedAtMs + 3_000
      ? task.status.state
      : fate(task);
  fake.afterRun = (view) =>
    assert.equal(
      secondWriter(view, ({ status }) => status.state),
      undefined,
    );
  return cluster;
}

test("a rename is rejected without --prune, also in a plan, and works with it", async () => {
  for (const [mount, replicas] of [
    [DATA, 1],
    [{ ...DATA, source: "data-{{.Task.Slot}}" }, 2],
    [{ ...DATA, type: Mount_Type.BIND, source: "/srv" }, 1],
  ] as const) {
    const cluster = await deployed(service("db", mount, { replicas }));
    const renamed = stack(service("database", mount, { replicas, image: "good:2" }));
    const { version } = cluster.fake.view;
    for (const dryRun of [true, false])
      await assert.rejects(
        cluster.send(renamed, { dryRun }),
        refusal("FailedPrecondition", /^service database: service db also writes to .* --prune/),
      );
    assert.equal(cluster.fake.view.version, version);
    assert.equal((await cluster.deploy(renamed, { prune: true })).state, COMPLETE);
  }
});

test("deliberate sharing and separate data are accepted, with a warning if the file hides a writer", async () => {
  const db = service("db", DATA);
  for (const [before, after, isWarned] of [
    [[db], [db, service("b", DATA)], false],
    [[db], [service("b", { ...DATA, readOnly: true })], false],
    [[db], [service("b", { ...DATA, volumeShared: true })], false],
    [[db], [service("b", DATA, { node: "n2" })], false],
    [[service("db", DATA, { replicas: 0 })], [service("b", DATA)], false],
    [[service("db", DATA, { replicas: 2 })], [service("b", DATA, { replicas: 2 })], false],
    [[service("db", { ...DATA, volumeSubpath: "a" })], [service("b", { ...DATA, volumeSubpath: "ab" })], false],
    [[db], [db, service("b", { ...DATA, target: "/source" }, { image: "backup:1" })], false],
    [[db, service("b", DATA)], [service("b", DATA, { image: "good:2" })], true],
  ] as const) {
    const { warnings } = await (await deployed(...before)).send(stack(...after));
    assert.equal(
      warnings.some((warning) => warning.includes("service db also writes to volume data")),
      isWarned,
    );
  }
});

test("a volume that is handed over has one writer, whichever service fails", async () => {
  const [giver, taker] = [service("old"), service("new", DATA)];
  const broken = service("broken", undefined, { image: "sick:1", after: "new" });
  for (const existing of [[], [service("new")]])
    for (const [file, state] of [
      [stack(taker, giver), COMPLETE],
      [stack(taker, service("old", DATA, { replicas: 0 })), COMPLETE],
      [stack(taker, service("old", undefined, { image: "crash:1" })), ROLLED_BACK],
      [stack(taker, giver, broken), ROLLED_BACK],
      [stack(taker, broken), ROLLED_BACK],
    ] as const) {
      const cluster = await deployed(service("old", DATA), ...existing);
      assert.equal((await cluster.deploy(file, { prune: true })).state, state);
      const [task] = cluster.fake.running(cluster.service(state === COMPLETE ? "new" : "old").id);
      assert.equal(task?.spec.container.mounts.length, 1);
    }
});

test("a handover that has no safe order is rejected", async () => {
  const other = { ...DATA, source: "other" };
  const cluster = await deployed(service("a", DATA), service("b", other));
  for (const file of [
    stack(service("a", other), service("b", DATA)),
    stack(service("a", undefined, { after: "b" }), service("b", DATA)),
  ])
    await assert.rejects(
      cluster.send(file),
      refusal("FailedPrecondition", /^service b takes over volume data from service a, which waits for it/),
    );
});

test("a stack's service that is created or updated on its own gets a warning", async () => {
  const cluster = await deployed(service("db", DATA), service("web"));
  const { id, meta } = cluster.service("web");
  const updated = await cluster.control.updateService(
    { id, version: meta.version, spec: service("web", DATA).spec },
    LOCAL,
  );
  const created = await cluster.control.createService(service("backup", DATA, { image: "backup:1" }), LOCAL);
  for (const { warnings } of [updated, created]) assert.match(warnings.join(), /service db also writes to volume data/);
});

test("a stack's service that is created again under another name is rejected until the first is removed", async () => {
  const cluster = await deployed(service("db", DATA));
  const renamed = service("database", DATA, { image: "good:2" });
  await assert.rejects(
    cluster.control.createService(renamed, LOCAL),
    refusal("FailedPrecondition", /^service db also writes to volume data.* --prune/),
  );
  await cluster.control.removeService({ ref: "db" }, LOCAL);
  await cluster.control.createService(renamed, LOCAL);
  const spec = normalizeServiceSpec(service("cron", DATA).spec);
  const task = { ...spec.task, container: { ...spec.task.container, args: ["cron"] } };
  await cluster.control.createService({ spec: { ...spec, task } }, LOCAL);
});

test("a new writer beside a service that has left the file is rejected, whatever its image and path", async () => {
  for (const mount of [DATA, { ...DATA, type: Mount_Type.BIND, source: "/srv" }]) {
    const cluster = await deployed(service("db", mount));
    const fork = (more: Partial<Mount>): StackSpec =>
      stack(service("database", { ...mount, target: "/other", ...more }, { image: "fork:1" }));
    await assert.rejects(cluster.send(fork({})), /db also writes to (volume data|host path \/srv),.* --prune/);
    await cluster.send(fork({ volumeShared: true }), { dryRun: true });
  }
});

/** The same service outside any stack. */
function alone({ spec }: StackService): { readonly spec: NormalizedServiceSpec } {
  return { spec: { ...normalizeServiceSpec(spec), labels: {} } };
}

test("a stack that repeats a service outside any stack on a host path is rejected", async () => {
  const bind = { ...DATA, type: Mount_Type.BIND, source: "/srv" };
  const cluster = await deployed(service("web"));
  await cluster.control.createService(alone(service("db", bind)), LOCAL);
  await assert.rejects(cluster.send(stack(service("database", bind))), /db also writes .*"tsswarm service rm db"/);
  await cluster.send(stack(service("files", { ...bind, readOnly: true }, { image: "browser:1" })));
});

test("a second database server is rejected outside stacks, on an external volume, and in an update", async () => {
  const [mount, image] = [{ ...DATA, target: "/var/lib/mysql" }, "mysql:8"];
  const cluster = await deployed(service("web"));
  const { control } = cluster;
  const rejected = refusal("FailedPrecondition", /service db also writes to volume data.* both are database servers/);
  await control.createService(alone(service("db", mount, { image })), LOCAL);
  const second = service("second", mount, { image });
  await assert.rejects(control.createService(alone(second), LOCAL), rejected);
  await assert.rejects(cluster.send(stack(second)), rejected);
  await control.createService(alone(service("second", mount, { image, replicas: 0 })), LOCAL);
  const { id, meta } = cluster.service("second");
  await assert.rejects(control.updateService({ id, version: meta.version, ...alone(second) }, LOCAL), rejected);
  await control.createService(alone(service("dump", mount, { image: "backup:1" })), LOCAL);
  await control.createService(alone(service("third", { ...mount, volumeShared: true }, { image })), LOCAL);
});

function configured(name: string, mount: Partial<Mount>, settings: Partial<ContainerSpec>): StackService {
  const spec = normalizeServiceSpec(service(name, mount).spec);
  const container = { ...spec.task.container, ...settings };
  return StackService.create({ spec: { ...spec, task: { ...spec.task, container } } });
}

test("a second database server on one directory is rejected whatever else changed, but other sharing is not", async () => {
  const home = "/var/lib/postgresql";
  for (const [target, settings, isRejected] of [
    [`${home}/data`, { env: ["TZ=UTC"], args: ["-c", "work_mem=8MB"] }, true],
    [`${home}/data/`, { image: "pgvector/pgvector:pg18" }, true],
    [home, { image: "postgis/postgis:18-3.6" }, true],
    [home, { image: "postgis/postgis:19-3.6" }, false],
    [`${home}/data`, { args: ["sh", "/backup.sh"] }, false],
    [`${home}/data`, { image: "postgres-backup:1" }, false],
    [`${home}/data`, { env: [`PGDATA=${home}/data/second`] }, false],
    [`${home}/data`, { args: ["-D", "/second"] }, false],
    [home, { mounts: [Mount.create({ ...DATA, target: home, volumeSubpath: "second" })] }, false],
    ["/archive", { env: ["TZ=UTC"] }, false],
  ] as const) {
    const [mount, image] = [{ ...DATA, target }, "postgres:18"];
    const { control } = await deployed(service("db", mount, { image }));
    const created = control.createService(configured("database", mount, { image, ...settings }), LOCAL);
    await (isRejected ? assert.rejects(created, /service db also writes to volume data/) : created);
  }
});

test("database servers that may each have their own directory can share a mount", async () => {
  const [home, mysql] = ["/var/lib/postgresql", "/var/lib/mysql"];
  for (const [image, target, env, inner, isRejected] of [
    ["postgres:18", "/pg", ["PGDATA=/pg/{{.Service.Name}}"], undefined, false],
    ["postgres:18", "/pg", ["PGDATA=/pg/data"], "/pg/data", false],
    ["postgres:18", "/pg", ["PGDATA=/pg/data"], "/pg/logs", true],
    ["postgres:17", home, [], `${home}/data`, false],
    ["mysql:8", mysql, [], "/etc/mysql/conf.d", false],
    ["mysql:8", mysql, [], "/logs", true],
    ["app:1", "/files", ["DIR=/files/{{.Service.Name}}"], undefined, false],
    ["app:1", "/files", ["LOG_TAG={{.Service.Name}}"], undefined, true],
  ] as const) {
    const server = (name: string): StackService => {
      const own = inner === undefined ? [] : [{ source: name, target: inner }];
      const mounts = [{ target }, ...own].map((each) => Mount.create({ ...DATA, ...each }));
      return configured(name, DATA, { image, env, mounts });
    };
    const created = (await deployed(server("db"))).control.createService(server("second"), LOCAL);
    await (isRejected ? assert.rejects(created, /service db also writes to volume data/) : created);
  }
});

test("a renamed service is recognized despite a volume of its own elsewhere, or a longer name for its image", async () => {
  for (const target of ["/files-logs", "/files/data"]) {
    const mounts = [{ target: "/files" }, { target, source: "own-{{.Service.Name}}" }].map((each) =>
      Mount.create({ ...DATA, ...each }),
    );
    const { control } = await deployed(configured("db", DATA, { image: "app:1", mounts }));
    const created = control.createService(configured("new", DATA, { image: "docker.io/library/app:2", mounts }), LOCAL);
    await (target === "/files/data" ? created : assert.rejects(created, /service db also writes to volume data/));
  }
});

test("with a bind mount and another image, only a database counts as renamed", async () => {
  const bind = { type: Mount_Type.BIND, source: "/srv", target: "/var/lib/mysql" };
  const inUtc = (name: string, image: string): StackService => configured(name, bind, { image, env: ["TZ=UTC"] });
  const { control } = await deployed(inUtc("db", "mysql:8"));
  const renamed = configured("database", bind, { image: "mariadb:11" });
  await assert.rejects(control.createService(renamed, LOCAL), /host path \/srv.* --prune/);
  const { warnings } = await control.createService(inUtc("backup", "backup:1"), LOCAL);
  assert.doesNotMatch(warnings.join(), /also writes/);
});

test("deploying a release whose update has paused after a crash leaves the spared task running", async () => {
  const web = (image: string): StackService => {
    const spec = normalizeServiceSpec(service("web", undefined, { image, replicas: 2 }).spec);
    return StackService.create({ spec: { ...spec, update: {} } });
  };
  const cluster = await deployed(web("good:1"));
  const { id, meta } = cluster.service("web");
  const { fake } = cluster;
  const spared = fake.running(id)[1]?.id;
  await cluster.control.updateService({ id, version: meta.version, spec: web("crash:1").spec }, LOCAL);
  for (let left = 8; left > 0; left -= 1) {
    while (fake.step() || fake.run());
    fake.nowMs += 1_000;
  }
  assert.equal((await cluster.deploy(stack(web("crash:1")))).state, ROLLED_BACK);
  assert.ok(fake.running(id).some((task) => task.id === spared));
});

test("the default timeout includes the monitoring periods that a handover and a rolling update wait for", async () => {
  const cluster = await deployed(service("old", DATA), service("web", undefined, { replicas: 2 }));
  await cluster.send(
    stack(service("old"), service("new", DATA), service("web", undefined, { replicas: 2, image: "good:2" })),
  );
  assert.equal(cluster.deployment.timeoutMs, 11 * 60_000 + 2 * 5_000);
});
