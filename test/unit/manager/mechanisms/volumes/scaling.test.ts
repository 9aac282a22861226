// Tests that no way to add replicas gives one another copy of a volume with a home, and that scaling down keeps the data.

import assert from "node:assert/strict";
import { test } from "node:test";
import { useVolume } from "../../../../../manager/lifecycle/volumes/use.ts";
import { storeReports } from "../../../../../manager/mechanisms/volumes/reports.ts";
import { Cluster, NodeStatus_State } from "../../../../../proto/gen/objects.ts";
import { NodeSpec_Availability, VolumePolicy } from "../../../../../proto/gen/specs.ts";
import { LEVEL } from "../../../../../proto/model/levels.ts";
import { normalizeCluster } from "../../../../../proto/model/objects.ts";
import { TaskState, wantsToRun } from "../../../../../proto/model/task/state.ts";
import { ServiceCluster } from "../../../../parity/support/service-front-ends.ts";
import { AutoscaleSimulation } from "../../../../support/clusters/autoscale-simulation.ts";
import { VolumeCluster, local } from "../../../../support/clusters/volume-cluster.ts";
import { shop } from "../../../deploy/docker/compose/support/project.ts";

const NAME = "shop_web";
const DATA = "src=data,dst=/data";
const REFUSED =
  /volume (shop_)?data has its data on host-n., and tasks of service \w+ on other nodes would start without/;

class ScalingCluster extends ServiceCluster {
  static async with(flags?: string): Promise<ScalingCluster> {
    const cluster = new ScalingCluster();
    const stored = { id: "c1", migratedLevel: LEVEL, spec: { onVolumeUnavailable: VolumePolicy.WAIT } };
    cluster.fake.commit((tx) => tx.clusters.create(normalizeCluster(Cluster.create(stored))));
    cluster.fake.createNetwork("front");
    if (flags !== undefined) await cluster.cli(`service create --name ${NAME} ${flags} web:1`);
    return cluster;
  }

  async cli(line: string): Promise<void> {
    await this.run(line.replace(/^service (create|update|scale|rollback)/, "$& -d").split(" "));
    this.fake.settle();
  }

  async refuses(line: string, reason: RegExp = REFUSED): Promise<void> {
    const { version } = this.fake.view;
    await assert.rejects(this.cli(line), reason);
    assert.equal(this.fake.view.version, version, "nothing has changed");
  }

  get nodeIds(): readonly string[] {
    return this.fake.running(this.service(NAME).id).map(({ nodeId }) => nodeId);
  }

  fill(nodeId: string): void {
    const report = { name: "data", removed: false, present: true, hasData: true, shared: false };
    this.fake.commit((tx) => storeReports(tx, nodeId, [report]));
  }
}

test("every command that would spread a volume with a home is refused", async () => {
  const cluster = await ScalingCluster.with(`--mount ${DATA}`);
  await cluster.refuses(`service scale ${NAME}=3`);
  await cluster.refuses(`service update --replicas 2 --plan ${NAME}`);
  await cluster.refuses(`service update --replicas 2 --mount-add ${DATA},ro ${NAME}`);
  await cluster.refuses(`service update --autoscale max=3,cpu=1 --mount-update dst=/data,multi-writer ${NAME}`);
  await cluster.cli(`service scale ${NAME}=0`);
  await cluster.refuses(`service scale ${NAME}=3`);
  await cluster.cli("service create --name other --replicas 2 web:1");
  await cluster.refuses(`service update --mount-add ${DATA} other`);
  await cluster.cli(`service rm ${NAME}`);
  for (const flags of [`--name ${NAME} --replicas 3`, `--name ${NAME} --mode global`, "--name renamed --replicas 3"])
    await cluster.refuses(`service create ${flags} --mount ${DATA} web:1`);
});

test("a volume that a job filled before the service's first task is not spread either", async () => {
  const cluster = await ScalingCluster.with(`--replicas 0 --mount ${DATA}`);
  cluster.fill("n2");
  await cluster.refuses(`service scale ${NAME}=3`);
  await cluster.cli(`service update --replicas 2 --mount-update dst=/data,single-copy ${NAME}`);
  assert.deepEqual(cluster.nodeIds, ["n2", "n2"]);
});

for (const [option, nodes] of Object.entries({ "single-copy": 1, "per-node": 3 }))
  test(`the command that the refusal gives for ${option} replaces no task, and outlasts Docker's API`, async () => {
    const cluster = await ScalingCluster.with(`--mount ${DATA} --network name=front,alias=web`);
    const running = cluster.running();
    const refusal = await cluster.cli(`service scale ${NAME}=3`).catch(String);
    await cluster.cli(new RegExp(`"tsswarm ([^"]*${option}[^"]*)"`).exec(refusal ?? "")?.[1] ?? "");
    assert.deepEqual(cluster.running(), running);
    const ContainerSpec = { Mounts: [{ Type: "volume", Source: "data", Target: "/data" }] };
    await cluster.updateThroughApi({ api: { TaskTemplate: { ContainerSpec }, Mode: { Replicated: { Replicas: 3 } } } });
    cluster.fake.settle();
    assert.deepEqual([cluster.nodeIds.length, new Set(cluster.nodeIds).size], [3, nodes]);
  });

test("a single copy cannot be given up by an option, a policy or a rollback while several replicas use it", async () => {
  const cluster = await ScalingCluster.with(`--mount ${DATA}`);
  await cluster.cli(`service update --mount-update dst=/data,single-copy ${NAME}`);
  await cluster.cli(`service scale ${NAME}=3`);
  await cluster.refuses(`service update --mount-update dst=/data,single-copy=false ${NAME}`);
  await cluster.refuses(`service update --on-volume-unavailable empty ${NAME}`);
  await cluster.refuses(`service update --mount-update dst=/other,per-node ${NAME}`, /has no mount at \/other/);
  await cluster.refuses(`service update --mount-update dst=/data,per-node,single-copy ${NAME}`, /choose either/);
  await cluster.refuses(`service update --mount-update dst=/data,ro ${NAME}`, /it must be dst=PATH and any of/);
  await cluster.cli(`service update --image crash:2 --update-failure-action rollback ${NAME}`);
  cluster.until(() => cluster.spec.task.container.image === "web:1" && cluster.nodeIds.length === 3);
  assert.equal(new Set(cluster.nodeIds).size, 1);
});

test("a rollback to several replicas needs the declaration too, and takes it from the current version", async () => {
  const cluster = await ScalingCluster.with(`--mount ${DATA} --replicas 3`);
  await cluster.cli(`service update --replicas 1 --mount-update dst=/data,single-copy ${NAME}`);
  await cluster.cli(`service rollback ${NAME}`);
  assert.deepEqual([cluster.nodeIds.length, new Set(cluster.nodeIds).size], [3, 1]);
  await cluster.cli(`service update --replicas 1 --mount-update dst=/data,single-copy=false ${NAME}`);
  await cluster.refuses(`service rollback --to 1 ${NAME}`);
});

test("a service that is created with several replicas says so once, and scales freely", async () => {
  const cluster = await ScalingCluster.with(`--mount ${DATA} --replicas 2`);
  assert.match(cluster.warnings, /replicas on different nodes get separate copies of volume data/);
  cluster.warnings = "";
  for (const count of [3, 1, 0, 1, 3]) await cluster.cli(`service scale ${NAME}=${count}`);
  assert.deepEqual([new Set(cluster.nodeIds).size, cluster.warnings], [3, ""]);
});

test("replicas that get no other copy need no declaration", async () => {
  const perSlot = await ScalingCluster.with("--mount src=data{{.Task.Slot}},dst=/data");
  await perSlot.cli(`service scale ${NAME}=3`);
  const pinned = await ScalingCluster.with(`--mount ${DATA} --constraint node.id==n2 --replicas 2`);
  for (const count of [1, 0, 1, 3]) await pinned.cli(`service scale ${NAME}=${count}`);
  assert.deepEqual(pinned.nodeIds, ["n2", "n2", "n2"]);
  await pinned.refuses(`service update --constraint-rm node.id==n2 ${NAME}`);
});

for (const mount of [DATA, "type=bind,src=/srv/db,dst=/data"])
  test(`a pinned replica gets no second writer until its mount allows that: ${mount}`, async () => {
    const flags = `--mount ${mount} --constraint node.id==n2`;
    const together = /replicas of service shop_web would all write to (volume data|host path \/srv\/db) on host-n2/;
    const cluster = await ScalingCluster.with(flags);
    await cluster.refuses(`service scale ${NAME}=3`, together);
    await cluster.cli(`service rm ${NAME}`);
    await cluster.refuses(`service create --name ${NAME} --replicas 3 ${flags} web:1`, together);
    await cluster.cli(`service create --name ${NAME} ${flags} web:1`);
    const refusal = await cluster.cli(`service scale ${NAME}=3`).catch(String);
    await cluster.cli(/"tsswarm ([^"]*)"/.exec(refusal ?? "")?.[1] ?? "");
    await cluster.cli(`service scale ${NAME}=3`);
    assert.deepEqual(cluster.nodeIds, ["n2", "n2", "n2"]);
  });

test("a pinned service that has never had a replica starts with several on existing data, as in a migration", async () => {
  const cluster = await ScalingCluster.with(`--replicas 0 --mount ${DATA} --constraint node.id==n2`);
  cluster.fill("n2");
  await cluster.cli(`service scale ${NAME}=2`);
  assert.deepEqual(cluster.nodeIds, ["n2", "n2"]);
});

test("a stack file declares it too, also after the stack was removed", async () => {
  const cluster = await ScalingCluster.with();
  const file = (replicas: number, extension = "", key = "web"): ReturnType<typeof shop>["spec"] =>
    shop(
      `services: {${key}: {image: "web:1", volumes: ["data:/data"], deploy: {replicas: ${replicas}}, x-tsswarm: {${extension}}}}\nvolumes: {data: {}}`,
    ).spec;
  await cluster.deploy(file(1));
  await assert.rejects(cluster.send(file(3)), /list \/data under x-tsswarm.single_copy_volumes/);
  await cluster.remove();
  for (const key of ["web", "renamed"]) await assert.rejects(cluster.send(file(3, "", key)), REFUSED);
  await cluster.deploy(file(3, "single_copy_volumes: [/data]"));
  assert.deepEqual([cluster.nodeIds.length, new Set(cluster.nodeIds).size], [3, 1]);
  const running = cluster.running();
  await cluster.deploy(file(3, "per_node_volumes: data"));
  const [mount] = cluster.spec.task.container.mounts;
  assert.deepEqual([mount?.volumeSingleCopy, mount?.volumePerNode, cluster.running()], [undefined, true, running]);
});

test("a stack whose replicas write to another service's home can be deployed again", async () => {
  const cluster = await ScalingCluster.with();
  const service = (replicas: number): string =>
    `{image: "web:1", volumes: ["data:/d"], deploy: {replicas: ${replicas}}}`;
  const { spec } = shop(`services: {web: ${service(3)}, worker: ${service(1)}}\nvolumes: {data: {}}`);
  await cluster.deploy(spec);
  await cluster.remove();
  await cluster.deploy(spec);
  assert.equal(cluster.nodeIds.length, 3);
});

test("several copies with data do not silently become one", async () => {
  const cluster = await ScalingCluster.with(`--mount ${DATA} --replicas 3`);
  for (const id of ["n1", "n2"]) cluster.fill(id);
  await cluster.refuses(`service update --mount-update dst=/data,single-copy ${NAME}`, /separate copies on host-n1, /);
  await cluster.cli(`service scale ${NAME}=1`);
  await cluster.cli(`service update --replicas 3 --mount-update dst=/data,single-copy ${NAME}`);
  assert.deepEqual(cluster.nodeIds, ["n1", "n1", "n1"]);
});

test("replicas without any data gather on one node when they declare a single copy", async () => {
  const cluster = await ScalingCluster.with(`--mount ${DATA} --replicas 3`);
  await cluster.cli(`service update --mount-update dst=/data,single-copy ${NAME}`);
  assert.deepEqual([cluster.nodeIds.length, new Set(cluster.nodeIds).size], [3, 1]);
});

test("scaling down to one is refused while the only data is on a down node, and the advice leads back to it", async () => {
  const cluster = await ScalingCluster.with(`--mount ${DATA} --replicas 3`);
  cluster.fill("n3");
  cluster.fake.setState("n3", NodeStatus_State.DOWN);
  cluster.fake.settle();
  await cluster.refuses(`service scale ${NAME}=1`, /has its data on host-n3, where no replica .* scale shop_web=0/);
  for (const count of [0, 1]) await cluster.cli(`service scale ${NAME}=${count}`);
  assert.deepEqual(cluster.nodeIds, []);
  cluster.fake.setState("n3", NodeStatus_State.READY);
  cluster.fake.settle();
  assert.deepEqual(cluster.nodeIds, ["n3"]);
});

test("replicas that have left a drained home are not reduced to one copy, whose writes would stay behind", async () => {
  const cluster = await ScalingCluster.with(`--mount ${DATA},per-node`);
  const [home = ""] = cluster.nodeIds;
  const setAvailability = (availability: NodeSpec_Availability): void => {
    cluster.fake.changeNode(home, (node) => ({ ...node, spec: { ...node.spec, availability } }));
    cluster.fake.settle();
  };
  await cluster.cli(`service scale ${NAME}=3`);
  setAvailability(NodeSpec_Availability.DRAIN);
  assert.ok(!cluster.nodeIds.includes(home));
  const stranded = /volume data has its home on host-n., which cannot take a task now/;
  await cluster.refuses(`service scale ${NAME}=1`, stranded);
  await cluster.refuses(`service update --mount-update dst=/data,single-copy ${NAME}`, stranded);
  setAvailability(NodeSpec_Availability.ACTIVE);
  await cluster.cli(`service scale ${NAME}=1`);
  assert.deepEqual(cluster.nodeIds, [home]);
  await cluster.cli(`service scale ${NAME}=3`);
  setAvailability(NodeSpec_Availability.DRAIN);
  const [other = ""] = cluster.nodeIds;
  cluster.fill(other);
  cluster.fake.commit((tx) => useVolume(tx, { name: "data", nodeRef: other, serviceRef: "", force: false }));
  await cluster.cli(`service scale ${NAME}=1`);
  setAvailability(NodeSpec_Availability.ACTIVE);
  assert.deepEqual(cluster.nodeIds, [other]);
});

test("scaling down keeps the replica with the data while that is restarting", () => {
  const cluster = new VolumeCluster();
  cluster.exempt.add("web");
  cluster.start("web", [local("data")], { replicas: 3 });
  cluster.addCopy("data", "c");
  cluster.fate = ({ nodeId, status }) =>
    nodeId === "c" && status.state === TaskState.PREPARING ? status.state : undefined;
  for (const task of cluster.running("web")) if (task.nodeId === "c") cluster.report(task, TaskState.FAILED);
  cluster.settle();
  cluster.scale("web", 1);
  cluster.settle();
  cluster.fate = () => undefined;
  cluster.nowMs += 60_000;
  cluster.settle();
  assert.deepEqual([cluster.first("web").nodeId, cluster.copies("data")], ["c", ["c: web"]]);
});

test("the autoscaler waits for the replica with the data before it scales down", async () => {
  const scaled = "--route shop.test:80 --autoscale max=3,requests=100 --replicas 2";
  const cluster = await ScalingCluster.with(`--mount ${DATA},multi-writer ${scaled}`);
  const { fake } = cluster;
  const [, task = assert.fail()] = fake.running(cluster.service(NAME).id);
  cluster.fill(task.nodeId);
  fake.fate = ({ status }) => (status.state === TaskState.PREPARING ? status.state : undefined);
  fake.report(task, TaskState.FAILED);
  fake.settle();
  const simulation = new AutoscaleSimulation(fake, task.serviceId);
  simulation.run(310);
  assert.equal(simulation.replicas, 2);
  assert.match(simulation.why, /not scaling down while the replica with the data is not running/);
  fake.fate = () => undefined;
  simulation.reconcile();
  simulation.run(310);
  assert.deepEqual(cluster.nodeIds, [task.nodeId]);
});

test("a host path scales once it is declared shared, which replaces no task and outlasts Docker's API", async () => {
  const cluster = await ScalingCluster.with("--mount type=bind,src=/srv/db,dst=/data --network name=front,alias=web");
  const running = cluster.running();
  const refusal = await cluster.cli(`service scale ${NAME}=3`).catch(String);
  assert.match(refusal ?? "", /host path \/srv\/db has its data on host-n/);
  await cluster.cli(/"tsswarm ([^"]*shared-storage[^"]*)"/.exec(refusal ?? "")?.[1] ?? "");
  assert.deepEqual(cluster.running(), running);
  const ContainerSpec = { Mounts: [{ Type: "bind", Source: "/srv/db", Target: "/data" }] };
  await cluster.updateThroughApi({ api: { TaskTemplate: { ContainerSpec }, Mode: { Replicated: { Replicas: 3 } } } });
  cluster.fake.settle();
  assert.equal(new Set(cluster.nodeIds).size, 3);
});

test("a stack's host path keeps its home through a removal, and the file can declare it shared", async () => {
  const cluster = await ScalingCluster.with();
  const file = (replicas: number, extension = ""): ReturnType<typeof shop>["spec"] =>
    shop(
      `services: {web: {image: "web:1", volumes: ["/srv/db:/data"], deploy: {replicas: ${replicas}}, x-tsswarm: {${extension}}}}`,
    ).spec;
  await cluster.deploy(file(1));
  const home = cluster.nodeIds;
  await cluster.remove();
  await assert.rejects(cluster.send(file(3)), /x-tsswarm.shared_storage/);
  await cluster.deploy(file(1));
  assert.deepEqual(cluster.nodeIds, home);
  await cluster.deploy(file(3, "shared_storage: /srv/db, shared_volumes: /srv/db"));
  assert.equal(new Set(cluster.nodeIds).size, 3);
});

test("readers that are created with several replicas are told of their separate copies too", async () => {
  const cluster = await ScalingCluster.with(`--mount ${DATA},readonly --replicas 2`);
  assert.match(cluster.warnings, /separate copies of volume data, as in Docker: .* single-copy/);
});

test("taking back a constraint that excluded the home replaces no task", async () => {
  const cluster = await ScalingCluster.with(`--mount ${DATA}`);
  const { id } = cluster.service(NAME);
  const running = (): readonly string[] => cluster.fake.running(id).map((task) => task.id);
  const before = running();
  await cluster.cli(`service update --constraint-add node.id!=${cluster.nodeIds[0]} ${NAME}`);
  assert.equal(cluster.fake.tasksOf(id).length, 2, "a standby waits for the data");
  await cluster.cli(`service rollback ${NAME}`);
  const desired = cluster.fake.tasksOf(id).filter(({ desiredState }) => wantsToRun(desiredState));
  assert.deepEqual([running(), desired.map((task) => task.id)], [before, before]);
});
