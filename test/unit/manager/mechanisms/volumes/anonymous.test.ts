// A service's anonymous volumes get a name and a home once a node reports them.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Mount, Mount_Type, ServiceSpec } from "../../../../../proto/gen/specs.ts";
import { VolumeReport } from "../../../../../proto/gen/volumes.ts";
import { storeReports } from "../../../../../manager/mechanisms/volumes/reports.ts";
import { RunServiceRequest } from "../../../../../proto/gen/one-off.ts";
import { effectivePolicy } from "../../../../../proto/model/service/effective-policy.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { READ_ONLY_LABEL, followsImage, isKeptVolume } from "../../../../../proto/model/volume/anonymous.ts";
import { runCommand } from "../../../../support/cli/run-command.ts";
import { reportAnonymousVolumes } from "../../../../support/clusters/anonymous-volumes.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { StackCluster } from "../../../../support/clusters/stack-cluster.ts";
import { COPYING, MoveCluster } from "../../../../support/clusters/move-cluster.ts";
import { VolumeCluster, local } from "../../../../support/clusters/volume-cluster.ts";
import { Bench, service } from "../../control/users/deployer/support/bench.ts";
import { resumed } from "../../../../../manager/lifecycle/services/steer-update.ts";

/** Creates the service `db`, whose image has the VOLUME /data. */
async function created(flags = "") {
  const cluster = new StackCluster();
  const { fake } = cluster;
  const run = async (line: string) => {
    const words = ["service", ...line.split(" ").filter(Boolean)];
    const outcome = await runCommand(words, { control: cluster.client, env: { DOCKER_CONFIG: "/nowhere" } });
    fake.settle();
    reportAnonymousVolumes(fake, "/data");
    return outcome;
  };
  const ok = async (line: string): Promise<void> => {
    const { code, err } = await run(line);
    assert.equal(code, 0, err);
  };
  await ok(`create -d --no-resolve-image --name db ${flags} db:1`);
  const tasks = () => fake.running(cluster.service("db").id);
  const places = () =>
    tasks().map(({ nodeId, spec }) => [nodeId, ...spec.container.mounts.map(({ source }) => source)]);
  return { cluster, fake, run, ok, tasks, places };
}

for (const flags of ["", "--mount dst=/data", "--mode global", "--replicas 2 --anonymous-volumes keep"])
  test(`each successor gets its slot's volume, and naming it replaces no task: ${flags}`, async () => {
    const { cluster, fake, ok, places, tasks } = await created(flags);
    const first = places().sort();
    assert.match(first.join(), /db_anon\.data\.m?[\da-f]{12}\.\{\{\.Task\.Slot\}\}/);
    await ok("update -d --constraint-add node.role!=nothing --label-add a=b db");
    assert.equal(fake.tasksOf(cluster.service("db").id).length, first.length);
    for (const line of [
      "update -d --force db",
      "update -d --no-resolve-image --image db:2 db",
      "rollback -d db",
      "rollback -d --to 1 db",
    ]) {
      await ok(line);
      assert.deepEqual(places().sort(), first, line);
    }
    for (const task of tasks()) fake.report(task, TaskState.FAILED);
    fake.settle();
    assert.deepEqual(places().sort(), first);
  });

test("several replicas, and data that is declared disposable, stay free to move", async () => {
  for (const flags of ["--replicas 2", "--anonymous-volumes discard"]) {
    const { cluster } = await created(flags);
    assert.deepEqual(cluster.service("db").spec.task.container.mounts, [], flags);
  }
});

test("scaling needs a choice, and a choice can be taken back while the task runs", async () => {
  const { cluster, ok, places, run } = await created();
  const [first] = places();
  assert.match((await run("scale -d db=3")).err, /keeps data in \/data.* --anonymous-volumes keep db/);
  await ok("update -d --anonymous-volumes discard db");
  assert.deepEqual(cluster.service("db").spec.task.container.mounts, []);
  await ok("update -d --anonymous-volumes keep --replicas 2 db");
  await ok("update -d --force db");
  assert.deepEqual([places()[0], places().length], [first, 2]);
});

for (const flags of ["", "--mount dst=/data", "--mode global", "--replicas 2 --anonymous-volumes keep"])
  test(`a service that is created again continues with its data, and says so: ${flags}`, async () => {
    const { fake, ok, places, run } = await created(flags);
    const first = places().sort();
    // Only the nodes' reports record the volumes of a global service.
    for (const [id = "", source = ""] of flags === "--mode global" ? first : []) {
      const volume = { name: source.replace("{{.Task.Slot}}", id), present: true, hasData: true };
      fake.commit((tx) => storeReports(tx, id, [VolumeReport.create(volume)]));
    }
    await ok("rm db");
    const { err } = await run(`create -d --no-resolve-image --name db ${flags} db:2`);
    assert.match(err, /\/data has the data of the earlier service db, .*"tsswarm volume rm --cluster db_anon\.data\./);
    assert.deepEqual(places().sort(), first);
  });

for (const flags of ["", "--mount dst=/data"]) {
  test(`several replicas return from 0, and are still free to move: ${flags}`, async () => {
    const { cluster, ok, tasks } = await created(`--replicas 2 ${flags}`);
    const { spec } = cluster.service("db");
    for (const count of [0, 2, 0, 2]) await ok(`scale -d db=${count}`);
    assert.deepEqual([cluster.service("db").spec, tasks().length], [spec, 2]);
  });

  test(`several replicas return from 1, and from their removal, with the data kept meanwhile: ${flags}`, async () => {
    const { ok, places } = await created(`--replicas 2 ${flags}`);
    await ok("scale -d db=1");
    const [single = []] = places();
    assert.match(single.join(), /db_anon\.data/);
    for (const count of [0, 2]) await ok(`scale -d db=${count}`);
    const both = places().sort();
    assert.deepEqual([both.length, both.some((place) => place.join() === single.join())], [2, true]);
    await ok("rm db");
    await ok(`create -d --no-resolve-image --name db --replicas 2 ${flags} db:1`);
    assert.deepEqual(places().sort(), both);
  });
}

test("scaling needs a choice after 0, or if the earlier replicas had another program, mount or setting", async () => {
  for (const [flags, change] of [
    ["", "--replicas 0"],
    ["--replicas 2", "--replicas 1 --no-resolve-image --image other:1"],
    ["--replicas 2 --mount type=tmpfs,dst=/data", "--replicas 1 --mount-rm /data"],
    ["--replicas 2 --anonymous-volumes discard", "--replicas 1 --anonymous-volumes default"],
  ]) {
    const { ok, run } = await created(flags);
    await ok(`update -d ${change} db`);
    assert.match((await run("scale -d db=2")).err, /keeps data in \/data/, change);
  }
});

test("it is not created again in a way that would leave the data behind, unless that was given up", async () => {
  const { cluster, fake, ok, places, run } = await created();
  const first = places();
  await ok("rm db");
  const create = (flags: string): string => `create -d --no-resolve-image --name db ${flags} db:1`;
  assert.match((await run(create("--replicas 2"))).err, /kept data in \/data.*--anonymous-volumes keep.*volume rm/);
  assert.match((await run(create("--mode global"))).err, /without in another mode: mount volume db_anon/);
  const spec = ServiceSpec.create({ name: "db", task: { container: { image: "other:1" } } });
  const { service: other } = await cluster.control.createService({ spec, imageVolumes: { paths: [] } }, LOCAL);
  assert.deepEqual(other?.spec?.task?.container?.mounts, [], "another program has no use for it");
  await ok("rm db");
  fake.commit((tx) => tx.volumes.all().forEach((copy) => tx.volumes.update({ ...copy, homeOf: [], stale: true })));
  await ok(create(""));
  assert.notEqual(places()[0]?.[1], first[0]?.[1]);
});

test("scaling needs a choice before the first task has reported a mount without a source", async () => {
  const { client: control } = new StackCluster();
  const run = (line: string) => runCommand(line.split(" "), { control, env: { DOCKER_CONFIG: "/nowhere" } });
  await run("service create -d --no-resolve-image --name db --mount dst=/data db:1");
  assert.match((await run("service scale -d db=3")).err, /keeps data in \/data/);
});

test("the mount that stops a volume from following its image keeps the volume", async () => {
  const { ok, places, tasks } = await created();
  const first = places();
  await ok("update -d --mount-add dst=/data,volume-nocopy db");
  assert.deepEqual([places(), tasks()[0]?.spec.container.mounts.map(followsImage)], [first, [false]]);
});

test("start-first does not put two writers on it", async () => {
  const { cluster } = await created("--update-order start-first");
  assert.equal(effectivePolicy(cluster.service("db").spec, undefined).updateOrder, "stop-first");
});

test("a task of 0.4.0 keeps its volume once the upgrade is finished, and then waits for its node", () => {
  const cluster = new VolumeCluster();
  const migrate = (migratedLevel: number): void => {
    cluster.commit((tx) => tx.clusters.all().map((each) => tx.clusters.update({ ...each, migratedLevel })));
    cluster.settle();
  };
  migrate(4);
  const { id, nodeId } = cluster.start("db", []);
  reportAnonymousVolumes(cluster, "/data");
  assert.deepEqual(cluster.first("db").spec.container.mounts, []);
  migrate(5);
  assert.deepEqual([cluster.first("db").id, cluster.first("db").spec.container.mounts.map(isKeptVolume)], [id, [true]]);
  cluster.lose(nodeId);
  cluster.settle();
  assert.match(cluster.reasonOf("db"), /db_anon\.data/);
});

test("a task that outlived a failed update keeps its volume too", () => {
  const cluster = new VolumeCluster();
  const { id } = cluster.start("db", []);
  cluster.forceUpdate("db");
  cluster.run();
  for (const task of cluster.wanted("db")) if (task.id !== id) cluster.report(task, TaskState.REJECTED);
  cluster.settle();
  reportAnonymousVolumes(cluster, "/data");
  assert.deepEqual([cluster.first("db").id, cluster.first("db").spec.container.mounts.map(isKeptVolume)], [id, [true]]);
  const { nodeId, spec } = cluster.first("db");
  const paused = cluster.service("db");
  assert.ok(paused.updateStatus);
  const updateStatus = resumed(paused.updateStatus);
  cluster.commit((tx) => tx.services.update({ ...paused, updateStatus }));
  cluster.settle();
  const next = cluster.first("db");
  assert.deepEqual([next.id === id, next.nodeId, next.spec.container.mounts], [false, nodeId, spec.container.mounts]);
});

test("a deployer can update and run such a service, but cannot choose the volume through its label", async () => {
  const bench = await Bench.open();
  await bench.createAsAdmin(service({}));
  bench.fake.settle();
  const run = async () => {
    const { jobId } = await bench.ci.runService(RunServiceRequest.create({ ref: "shop_web" }), LOCAL);
    return bench.fake.service(jobId).spec.task.container;
  };
  assert.ok(READ_ONLY_LABEL in (await run()).labels);
  reportAnonymousVolumes(bench.fake, "/data");
  const { id, meta, spec } = bench.service("shop_web");
  const { container } = spec.task;
  const [kept = Mount.create({ type: Mount_Type.VOLUME })] = container.mounts;
  const forged = { ...container, mounts: [{ ...kept, source: "bank_data" }] };
  await bench.ci.updateService(
    { id, version: meta.version, spec: { ...spec, task: { ...spec.task, container: forged } } },
    LOCAL,
  );
  assert.deepEqual(bench.service("shop_web").spec.task.container.mounts, [kept]);
  const mounts = (await run()).mounts.map(({ readOnly, source }) => [source, readOnly]);
  assert.deepEqual(mounts, [[kept.source.replace("{{.Task.Slot}}", "1"), true]]);
});

test("a move that began before the volume had a name fails instead of leaving it behind", () => {
  const cluster = new MoveCluster();
  const { id } = cluster.start("db", [local("wal")]);
  cluster.jobFate = () => "hang";
  const move = cluster.move("wal", "b");
  cluster.reach(move, COPYING);
  for (let round = 0; round < 10; round += 1) cluster.run();
  assert.equal(cluster.wanted("db").length, 2, "the move has a placeholder");
  reportAnonymousVolumes(cluster, "/data");
  assert.match(cluster.moveOf(move).error, /also uses volume db_anon\.data.*start the move again/);
  assert.deepEqual(
    cluster.wanted("db").map((task) => [task.id, task.spec.container.mounts.map(isKeptVolume)]),
    [[id, [false, true]]],
  );
});

for (const mount of ["src=named,dst=/data", "type=bind,src=/srv/db,dst=/data", "type=tmpfs,dst=/data"])
  test(`an update asks before another mount hides it, and a rollback returns to it: ${mount}`, async () => {
    const { ok, places, run } = await created();
    const first = places();
    const { code, err, out } = await run(`update -d --mount-add ${mount} db`);
    assert.match(`${code} ${out}${err}`, /^1 .*\/data changes from volume db_anon.* its data stays behind.*--yes/s);
    assert.deepEqual(places(), first);
    await ok(`update -d --yes --mount-add ${mount} db`);
    assert.notDeepEqual(places(), first);
    await ok("rollback -d db");
    assert.deepEqual(places(), first);
  });

test("data that is declared disposable is hidden without a question", async () => {
  const { ok } = await created();
  await ok("update -d --anonymous-volumes discard --mount-add src=named,dst=/data db");
});

for (const flags of ["", "--mount dst=/data"])
  for (const change of ["--yes --mount-add src=named,dst=/data", "--anonymous-volumes discard --force"])
    test(`a revision from before it had a name gets it back: ${flags} ${change}`, async () => {
      const { ok, places } = await created(flags);
      const first = places();
      await ok(`update -d ${change} db`);
      assert.notDeepEqual(places(), first);
      await ok("rollback -d --to 1 db");
      assert.deepEqual(places(), first);
    });

test("it returns when the mount that hid it is removed", async () => {
  const { ok, places } = await created();
  const first = places();
  await ok("update -d --yes --mount-add src=named,dst=/data db");
  await ok("update -d --mount-rm /data db");
  assert.deepEqual(places(), first);
});

test("the previous spec retains a hidden volume while the service keeps another", async () => {
  const { cluster, fake, ok } = await created();
  reportAnonymousVolumes(fake, "/logs");
  const { mounts } = cluster.service("db").spec.task.container;
  assert.equal(mounts.filter(isKeptVolume).length, 2);
  await ok("update -d --yes --mount-add src=named,dst=/data db");
  assert.deepEqual(cluster.service("db").previousSpec?.task.container.mounts, mounts);
});
