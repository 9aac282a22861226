// The job of a `service run`: what it inherits, its volumes, its keep-alive, and the changes that happen around it.

import assert from "node:assert/strict";
import { test } from "node:test";
import { runService, watchRun } from "../../../../manager/features/one-off/handlers.ts";
import { removeAbandonedRuns } from "../../../../manager/features/one-off/keep-alive.ts";
import { dataChanges } from "../../../../manager/lifecycle/services/data-changes.ts";
import { useVolume } from "../../../../manager/lifecycle/volumes/use.ts";
import { isAwaitedWriter } from "../../../../manager/mechanisms/volumes/writers.ts";
import { seededRandom } from "../../../../proto/base/random.ts";
import { FileKind } from "../../../../proto/gen/files.ts";
import { RunServiceRequest } from "../../../../proto/gen/one-off.ts";
import { type Mount, Mount_Type, NodeSpec_Availability, RegistryLogin } from "../../../../proto/gen/specs.ts";
import { credentialsForPull } from "../../../../proto/model/image/registry-credentials.ts";
import { STACK_LABEL, UP_LABEL } from "../../../../proto/model/service/stack.ts";
import { TaskState } from "../../../../proto/model/task/state.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import { MoveCluster } from "../../../support/clusters/move-cluster.ts";
import { LOCAL } from "../../../support/clusters/network-control.ts";
import { StackCluster } from "../../../support/clusters/stack-cluster.ts";
import { NFS, VolumeCluster, local, specOf } from "../../../support/clusters/volume-cluster.ts";
import { shop } from "../../../support/fixtures/shop.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";
import { Bench, HOST_BIND, SHOP, assertDenied, replicas, service } from "./users/deployer/support/bench.ts";
import { StallClock } from "../../../../manager/operations/stall-clock.ts";
import { TermState } from "../../../../manager/mechanisms/registration/term-state.ts";

async function run(cluster: StackCluster, more: Partial<RunServiceRequest> = {}, as = cluster.control) {
  const { fake } = cluster;
  fake.jobEnd = ({ spec }) => (spec.oneOff === undefined ? TaskState.COMPLETE : undefined);
  const { jobId, notes } = await as.runService({ ...RunServiceRequest.create({ ref: "shop_web" }), ...more }, LOCAL);
  fake.settle();
  return { ...fake.service(jobId), notes, task: fake.running(jobId)[0] };
}

async function benchWith(...fields: Parameters<typeof service>) {
  const bench = await Bench.open();
  await bench.createAsAdmin(service(...fields));
  bench.fake.settle();
  return bench;
}

test("the job has nothing that attracts traffic, and cannot be changed", async () => {
  const labels = { ...SHOP, "traefik.enable": "true" };
  const bench = await benchWith(
    { hostname: "web", labels },
    { networks: [{ target: "shop_net", aliases: ["web"] }], placement: { affinities: ["service!=shop_web"] } },
    { ...replicas(3), labels, endpoint: { ports: [{ targetPort: 80, publishedPort: 8080 }] } },
  );
  const { endpoint, spec, task } = await run(bench);
  assert.equal(task?.networks.length, 1);
  assert.deepEqual([spec.labels, task.spec.container.labels, task.spec.container.hostname], [SHOP, SHOP, ""]);
  assert.deepEqual(
    [endpoint?.virtualAddresses ?? [], spec.endpoint.ports, task.spec.networks[0]?.aliases],
    [[], [], []],
  );
  await assert.rejects(bench.update(spec, {}, bench.control), /can be removed but not changed/);
});

test("deploys and new secrets leave the jobs of every mode alone, and stack rm removes them", async () => {
  const cluster = new StackCluster();
  await cluster.deploy(shop(1));
  const jobs = [];
  for (const ref of ["shop_web", "shop_agent", "shop_migrate"]) jobs.push(await run(cluster, { ref }));
  assert.equal((await cluster.deploy(shop(2), { prune: true })).reason, "");
  await cluster.control.setFile({ kind: FileKind.SECRET, ref: "shop_password", data: Buffer.from("3") }, LOCAL);
  cluster.fake.settle();
  for (const { id, spec, task } of jobs)
    assert.deepEqual([cluster.service(id).spec, cluster.fake.tasksOf(id)], [spec, [task]]);
  const listed = cluster.control.listServices({ filters: [{ key: "label", values: [`${STACK_LABEL}=shop`] }] }, LOCAL);
  assert.equal((await collectPages(listed)).services.length, shop(1).services.length);
  assert.equal((await cluster.remove()).reason, "");
  assert.deepEqual(cluster.running(), {});
});

test("a sidecar's job joins its target, which must be running, and a target's job has its own network", async () => {
  const bench = await benchWith();
  const shares = { networkOf: { service: "shop_web" }, placement: { follows: ["shop_web"] } };
  await bench.createAsAdmin(service({}, shares, { name: "shop_side" }));
  const { id } = bench.service("shop_web");
  assert.equal((await run(bench, { ref: "shop_side" })).task?.nodeId, bench.fake.running(id)[0]?.nodeId);
  const { warnings } = await bench.update(service({ env: ["A=1"] }), {}, bench.control);
  assert.match(warnings.join(), /shop_side-run-\w+ shares its networks and ports, and its one-off command is stopped/);
  bench.fake.scale(id, 0);
  assert.ok((await run(bench)).task);
  await assert.rejects(run(bench, { ref: "shop_side" }), /shares the network of shop_web: start/);
});

for (const [source, count] of [
  ["shop_data", 1],
  ["shop_data", 3],
  ["{{.Service.Name}}-{{.Task.Slot}}", 1],
] as const)
  test(`volume ${source} has one writer while its service is scaled to ${count}`, async () => {
    const bench = await benchWith({
      mounts: [{ type: Mount_Type.VOLUME, source, target: "/data", volumeSingleCopy: count > 1 || undefined }],
    });
    const { fake } = bench;
    const { id } = bench.service("shop_web");
    const homes = () => fake.view.volumes.all().map(({ homeOf, name, nodeId }) => ({ homeOf, name, nodeId }));
    const before = homes();
    const without = await run(bench);
    assert.deepEqual(
      [without.task?.nodeId, without.task?.spec.container.mounts.map((mount) => [mount.source, mount.readOnly])],
      [before[0]?.nodeId, [[before[0]?.name, true]]],
    );
    assert.match(without.notes.join(), /volume shop_(data|web-1) is read-only/);
    await assert.rejects(run(bench, { withVolumes: true }), /in use by task shop_web.1: .*scale shop_web=0/);
    fake.scale(id, 0);
    fake.settle();
    const job = await run(bench, { withVolumes: true });
    assert.deepEqual(
      [job.task?.nodeId, job.task?.spec.container.mounts[0]?.source],
      [before[0]?.nodeId, before[0]?.name],
    );
    await assert.rejects(run(bench, { withVolumes: true }), /in use by task shop_web-run-/);
    fake.scale(id, count);
    fake.newLeader();
    fake.settle();
    assert.deepEqual([fake.running(id), homes()], [[], before]);
    fake.stubborn.add(job.id);
    fake.removeService(job.id);
    fake.settle();
    assert.deepEqual(fake.running(id), []);
    fake.stubborn.clear();
    fake.settle();
    assert.equal(fake.running(id).length, count);
  });

test("a block device is replaced by a read-only directory, because a second mount would corrupt it", async () => {
  const volumeOptions = { type: "ext4", device: "/dev/sdb" };
  const job = await run(await benchWith({ mounts: [local("shop_data", { volumeOptions })] }));
  const mounts = job.spec.task.container.mounts.map(({ readOnly, target, type }) => [type, target, readOnly]);
  assert.deepEqual(mounts, [[Mount_Type.TMPFS, "/shop_data", true]]);
  assert.match(job.notes.join(), /is left out.* --with-volumes/);
});

test("of a service and two jobs that want a volume at once, one runs at a time, on the same node", async () => {
  const bench = await benchWith({ mounts: [{ type: Mount_Type.VOLUME, source: "shop_data", target: "/data" }] });
  bench.fake.scale(bench.service("shop_web").id, 0);
  bench.fake.settle();
  bench.fake.scale(bench.service("shop_web").id, 1);
  await bench.control.runService(RunServiceRequest.create({ ref: "shop_web", withVolumes: true }), LOCAL);
  await run(bench, { withVolumes: true });
  const nodes = [1, 2, 3].map(() => {
    const [task, ...others] = bench.fake.view.tasks
      .all()
      .filter((each) => each.serviceName !== "bank_db" && each.status.state === TaskState.RUNNING);
    assert.ok(task !== undefined && others.length === 0);
    bench.fake.removeService(task.serviceId);
    bench.fake.settle();
    return task.nodeId;
  });
  assert.equal(new Set(nodes).size, 1);
});

/** Stops the service `db`, and runs a command with its volume. */
async function runOn(mount: Mount) {
  const cluster = new MoveCluster();
  cluster.jobEnd = () => undefined;
  cluster.start("db", [mount]);
  cluster.scale("db", 0);
  cluster.settle();
  const deps = { clock: new ManualClock(), store: cluster.store, random: seededRandom(1) };
  const { jobId } = await runService(deps, RunServiceRequest.create({ ref: "db", withVolumes: true }), LOCAL);
  cluster.settle();
  return { cluster, task: cluster.first(jobId) };
}

test("a command writes to one of several copies only if that is its service's home", async () => {
  const cluster = new VolumeCluster();
  cluster.jobEnd = () => undefined;
  for (const nodeId of ["a", "b"]) cluster.addCopy("data", nodeId);
  for (const name of ["db", "cache"]) cluster.createService(name, specOf(name, [local("data")], { replicas: 0 }));
  const deps = { clock: new ManualClock(), store: cluster.store, random: seededRandom(1) };
  const nodeOfRun = async (ref: string, withVolumes: boolean): Promise<string> => {
    const { jobId } = await runService(deps, RunServiceRequest.create({ ref, withVolumes }), LOCAL);
    cluster.settle();
    const { nodeId } = cluster.first(jobId);
    cluster.removeService(jobId);
    cluster.settle();
    return nodeId;
  };
  await assert.rejects(nodeOfRun("db", true), /volume data has data on .*tsswarm volume use data/);
  assert.equal(await nodeOfRun("db", false), "a");
  for (const [serviceRef, nodeRef] of Object.entries({ cache: "a", db: "b" }))
    cluster.commit((tx) => useVolume(tx, { name: "data", nodeRef, serviceRef, force: false }));
  for (const withVolumes of [true, false])
    assert.deepEqual([await nodeOfRun("cache", withVolumes), await nodeOfRun("db", withVolumes)], ["a", "b"]);
});

for (const volumePerNode of [undefined, true])
  test(`a command uses a copy that a replica uses, and --with-volumes needs a single one (per-node: ${volumePerNode})`, async () => {
    const cluster = new VolumeCluster();
    cluster.jobEnd = () => undefined;
    for (const nodeId of ["a", "b", "c"]) cluster.addCopy("data", nodeId);
    cluster.exempt.add("web");
    cluster.createService("web", specOf("web", [local("data", { volumePerNode })], { replicas: 2 }));
    cluster.settle();
    const deps = { clock: new ManualClock(), store: cluster.store, random: seededRandom(1) };
    const start = (withVolumes: boolean) =>
      runService(deps, RunServiceRequest.create({ ref: "web", withVolumes }), LOCAL);
    cluster.setAvailability("a", NodeSpec_Availability.DRAIN);
    cluster.settle();
    cluster.setAvailability("a", NodeSpec_Availability.ACTIVE);
    cluster.settle();
    assert.deepEqual(
      cluster
        .running("web")
        .map(({ nodeId }) => nodeId)
        .sort(),
      ["b", "c"],
    );
    await assert.rejects(start(true), /separate copies of volume data on host-b.*host-c: use "tsswarm exec"/);
    const { jobId } = await start(false);
    cluster.settle();
    assert.match(cluster.first(jobId).nodeId, /^[bc]$/);
  });

test("a volume can be moved only after the command", async () => {
  const { cluster, task } = await runOn(local("data"));
  assert.throws(() => cluster.move("data", "c"), /would stop a one-off command: .*service rm db-run-/);
  cluster.removeService(task.serviceId);
  cluster.move("data", "c");
  cluster.settle();
  assert.deepEqual(cluster.copies("data"), ["a: stale", "c: db"]);
});

test("a command on shared storage that outlives its daemon keeps the service waiting, and is not orphaned", async () => {
  const { cluster, task } = await runOn(NFS);
  cluster.lose(task.nodeId, true);
  cluster.removeService(task.serviceId);
  cluster.scale("db", 1);
  cluster.settle();
  assert.match(cluster.reasonOf("db"), /volume share may still be in use/);
  assert.ok(cluster.tasksOf(task.serviceId).some((each) => isAwaitedWriter(cluster.view, each)));
});

test("after down, up does not take a new service for a renamed job", async () => {
  const labels = { ...SHOP, [UP_LABEL]: "" };
  const bench = await benchWith({ mounts: [local("shop_data", { volumeShared: true })] }, {}, { labels });
  const specs = [bench.service("shop_web").spec, service({}, {}, { name: "shop_worker", labels })];
  await run(bench);
  await bench.remove();
  assert.deepEqual(dataChanges(bench.fake.view, "shop", specs), []);
});

test("a deployer's job needs the stack and the grants, and obeys the limits", async () => {
  const bench = await benchWith(HOST_BIND, {}, replicas(2));
  const foreign = await run(bench, { ref: "bank_db" });
  await assert.rejects(run(bench, { ref: "bank_db" }, bench.ci), { code: "NotFound" });
  await assert.rejects(Array.fromAsync(bench.ci.watchRun({ ref: foreign.id }, LOCAL)), { code: "NotFound" });
  bench.allow("service=bank_*");
  await assertDenied(run(bench, { ref: "bank_db" }, bench.ci), /bank/);
  await assertDenied(Array.fromAsync(bench.ci.watchRun({ ref: foreign.id }, LOCAL)), /bank/);
  await assertDenied(run(bench, {}, bench.ci), /bind=\/srv/);
  bench.allow("bind=/srv");
  bench.limit({ replicas: 3, excludeManagers: true, requireUserns: true });
  const { container, placement } = (await run(bench, {}, bench.ci)).spec.task;
  assert.deepEqual([container.usernsMode, placement.constraints], ["private", ["node.role!=manager"]]);
  await assertDenied(run(bench, {}, bench.ci), /limit/);
});

test("the job pulls with its service's credentials", async () => {
  const bench = await Bench.open();
  const login = RegistryLogin.create({ registry: "r.example", username: "ci", password: "p" });
  const spec = service({ image: "r.example/web:1" });
  await bench.ci.createService(
    { spec, logins: { logins: [login] } },
    { ...LOCAL, caller: { kind: "user", name: "ci", keyHash: "", addr: "" }, user: bench.user },
  );
  const { id } = await run(bench, {}, bench.ci);
  const logins = () => credentialsForPull(bench.fake.view.registryCredentials.all(), { ...login, serviceId: id });
  assert.deepEqual(logins(), [login]);
  bench.fake.removeService(id);
  bench.fake.settle();
  assert.deepEqual(logins(), []);
});

test("a job is removed soon after its client disconnects, later if it is silent, and with its service", async (t) => {
  const bench = await benchWith();
  const [killed, silent, inherited, alive] = [await run(bench), await run(bench), await run(bench), await run(bench)];
  const deps = { clock: new ManualClock(), store: bench.fake.store, random: seededRandom(1) };
  const termState = new TermState();
  void removeAbandonedRuns({ ...deps, termState, stallClock: new StallClock() }, t.signal);
  const watch = (ref: string, signal = t.signal) =>
    Array.fromAsync(watchRun({ ...deps, termState }, { ref }, { ...LOCAL, signal }));
  const leftAfter = async (seconds: number) => {
    for (let at = 0; at < seconds; at += 1) await deps.clock.advance(1_000);
    return [killed, silent, inherited, alive].filter(({ id }) => !bench.fake.service(id).pendingDelete);
  };
  for (const { id } of [killed, alive]) await assert.rejects(watch(id, AbortSignal.abort()));
  for (const { id } of [silent, alive]) void watch(id);
  assert.deepEqual(await leftAfter(12), [silent, inherited, alive]);
  void watch(alive.id);
  assert.deepEqual(await leftAfter(36), [alive]);
  await bench.control.removeService({ ref: "shop_web" }, LOCAL);
  assert.deepEqual(await leftAfter(1), []);
});
