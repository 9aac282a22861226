// Tests that a volume has one writer at a time. The test cluster fails any run after which two tasks with the same data
// may be running.

import assert from "node:assert/strict";
import { test } from "node:test";
import { earlierWriters } from "../../../../../manager/mechanisms/volumes/writers.ts";
import {
  Mount,
  Mount_Type,
  NetworkAttachmentConfig,
  NodeSpec_Availability,
  UpdateConfig,
  UpdateConfig_Order,
} from "../../../../../proto/gen/specs.ts";
import { hasExclusiveData } from "../../../../../proto/model/volume/storage.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { NFS, VolumeCluster, local, specOf } from "../../../../support/clusters/volume-cluster.ts";

const { ACTIVE, DRAIN, PAUSE } = NodeSpec_Availability;
const bind = (source: string, readOnly = false): Mount =>
  Mount.create({ type: Mount_Type.BIND, source, target: "/x", readOnly });
const sharedBind = (source: string): Mount => ({ ...bind(source), sharedStorage: true });
const START_FIRST = { update: UpdateConfig.create({ order: UpdateConfig_Order.START_FIRST }) };

test("writable volumes and binds are data, but sockets, the time zone, memory and per-task directories are not", () => {
  const isData = (mount: Mount): boolean => hasExclusiveData(specOf("db", [mount]));
  for (const mount of [local("data"), NFS, { ...NFS, source: "" }, bind("/srv/db"), bind("/srv/web-socket")])
    assert.ok(isData(mount), mount.source);
  const tmpfs = local("cache", { volumeOptions: { type: "tmpfs", device: "tmpfs" } });
  const others = ["/var/run/docker.sock", "/run/dbus/system_bus_socket", "/etc/localtime", "/srv/{{.Task.ID}}"].map(
    (path) => bind(path),
  );
  for (const mount of [...others, bind("/srv/db", true), local(""), local("t-{{.Task.Name}}"), tmpfs])
    assert.ok(!isData(mount), mount.source);
  assert.ok(!hasExclusiveData(specOf("web", [NFS], { replicas: 2 })));
  assert.ok(hasExclusiveData(specOf("web", [bind("/srv/{{.Task.Slot}}")], { replicas: 2 })));
});

for (const [name, mount] of Object.entries({ "a file server": NFS, "a shared bind mount": sharedBind("/srv/db") }))
  test(`a drain stops a task on ${name} only once its successor is prepared, and starts that after its end`, () => {
    const cluster = new VolumeCluster();
    const task = cluster.start("db", [mount]);
    cluster.fate = ({ status }) => (status.state === TaskState.PREPARING ? status.state : undefined);
    cluster.setAvailability(task.nodeId, DRAIN);
    cluster.settle();
    assert.equal(cluster.first("db").id, task.id);
    cluster.fate = () => undefined;
    cluster.stubborn.add("db");
    cluster.settle();
    cluster.nowMs += 3_600_000;
    cluster.newLeader();
    cluster.settle();
    assert.deepEqual(
      cluster.wanted("db").map(({ desiredState, status }) => [desiredState, status.state]),
      [[TaskState.READY, TaskState.READY]],
    );
    cluster.stubborn.clear();
    cluster.settle();
    assert.notEqual(cluster.first("db").nodeId, task.nodeId);
  });

test("a pinned database keeps running through a drain and an update, even with an explicit stop-first", () => {
  const cluster = new VolumeCluster("upgraded");
  const update = UpdateConfig.create({ order: UpdateConfig_Order.STOP_FIRST });
  const task = cluster.start("db", [NFS], { constraints: ["node.id==a"], update });
  cluster.setAvailability("a", DRAIN);
  cluster.settle();
  cluster.forceUpdate("db");
  cluster.settle();
  assert.equal(cluster.first("db").id, task.id);
  assert.match(cluster.reasonOf("db"), /^no suitable node/);
});

test("a drain does not stop a pinned database that is still starting", () => {
  const cluster = new VolumeCluster();
  cluster.fate = ({ desiredState, status }) =>
    status.state === TaskState.STARTING && desiredState === TaskState.RUNNING ? status.state : undefined;
  cluster.createService("db", specOf("db", [NFS], { constraints: ["node.id==a"] }));
  cluster.settle();
  const [task] = cluster.wanted("db");
  cluster.setAvailability("a", DRAIN);
  cluster.settle();
  cluster.fate = () => undefined;
  cluster.settle();
  assert.equal(cluster.first("db").id, task?.id);
});

test("a task with a static address is drained too, and keeps running while no node can take it", () => {
  const cluster = new VolumeCluster();
  cluster.createNetwork("net", { ipam: [{ subnet: "10.9.0.0/24", ipRange: "", gateway: "" }] });
  const networks = [{ ...NetworkAttachmentConfig.create({ target: "net" }), addresses: ["10.9.0.9"] }];
  for (const id of ["b", "c"]) cluster.setAvailability(id, PAUSE);
  const task = cluster.start("db", [], { task: { ...specOf("db", [NFS]).task, networks } });
  cluster.setAvailability("a", DRAIN);
  cluster.settle();
  assert.equal(cluster.first("db").id, task.id);
  cluster.setAvailability("b", ACTIVE);
  cluster.settle();
  assert.equal(cluster.first("db").nodeId, "b");
});

test("a drain stops one slot with data at a time", () => {
  const cluster = new VolumeCluster();
  for (const id of ["b", "c"]) cluster.setAvailability(id, PAUSE);
  cluster.start("db", [sharedBind("/srv/{{.Task.Slot}}")], { replicas: 3 });
  const check = cluster.afterRun;
  cluster.afterRun = (view) => {
    check(view);
    assert.ok(cluster.running("db").length >= 2);
  };
  cluster.setAvailability("b", ACTIVE);
  cluster.setAvailability("a", DRAIN);
  cluster.settle();
  assert.deepEqual(
    cluster.running("db").map(({ nodeId }) => nodeId),
    ["b", "b", "b"],
  );
});

for (const [name, replace] of Object.entries({
  "a drain": (cluster: VolumeCluster) => cluster.setAvailability(cluster.first("db").nodeId, DRAIN),
  "an update": (cluster: VolumeCluster) => cluster.forceUpdate("db"),
}))
  test(`start-first overlaps two writers in ${name} only with multi-writer`, () => {
    const [single, multiple] = [new VolumeCluster(), new VolumeCluster()];
    const { id } = single.start("db", [NFS], START_FIRST);
    replace(single);
    single.settle();
    assert.notEqual(single.first("db").id, id);
    multiple.start("db", [{ ...NFS, volumeShared: true }], START_FIRST);
    replace(multiple);
    assert.throws(() => multiple.settle(), /two tasks of db run at once/);
  });

test("a successor that was made while two tasks could overlap does not start beside the task", () => {
  const cluster = new VolumeCluster();
  for (const id of ["b", "c"]) cluster.setAvailability(id, PAUSE);
  cluster.start("db", [{ ...NFS, volumeShared: true }], START_FIRST);
  cluster.setAvailability("a", DRAIN);
  cluster.settle();
  cluster.updateService("db", () => specOf("db", [NFS], START_FIRST));
  cluster.setAvailability("b", ACTIVE);
  cluster.settle();
  assert.equal(cluster.first("db").nodeId, "b");
});

for (const mount of [local("data"), NFS])
  test(`a recreated service waits for the removed one's task to leave volume ${mount.source}`, () => {
    const cluster = new VolumeCluster("upgraded");
    cluster.start("db", [mount]);
    cluster.stubborn.add("db");
    cluster.removeService("db");
    cluster.createService("again", specOf("db", [mount]));
    cluster.createService("renamed", specOf("renamed", [mount]));
    cluster.settle();
    assert.deepEqual([...cluster.running("again"), ...cluster.running("renamed")], []);
    cluster.stubborn.clear();
    cluster.settle();
    assert.equal(cluster.running("again").length, 1);
  });

for (const source of ["/srv/app/../db", "/srv//db/"])
  test(`a bind of ${source} waits for a removed service's task to leave /srv/db`, () => {
    const cluster = new VolumeCluster("upgraded");
    cluster.start("db", [bind("/srv/db")]);
    cluster.stubborn.add("db");
    cluster.removeService("db");
    cluster.createService("again", specOf("again", [bind(source)]));
    cluster.settle();
    assert.deepEqual(cluster.running("again"), []);
    cluster.stubborn.clear();
    cluster.settle();
    assert.equal(cluster.running("again").length, 1);
  });

test("a task that was told to stop while its home was down ends before the next one starts there", () => {
  const cluster = new VolumeCluster();
  const { nodeId } = cluster.start("db", [local("data")]);
  cluster.lose(nodeId, true);
  cluster.scale("db", 0);
  cluster.settle();
  cluster.scale("db", 1);
  cluster.settle();
  cluster.stubborn.add("db");
  cluster.bringBack(nodeId);
  cluster.settle();
  assert.deepEqual(cluster.running("db"), []);
  cluster.stubborn.clear();
  cluster.settle();
  assert.equal(cluster.first("db").nodeId, nodeId);
});

test("a task on shared storage whose host answers is not replaced when the host falls silent", () => {
  const cluster = new VolumeCluster();
  const task = cluster.start("db", [NFS]);
  cluster.lose(task.nodeId, true);
  cluster.settle();
  assert.match(cluster.reasonOf("db"), /^volume share may still be in use on host-., whose host responds/);
  cluster.lose(task.nodeId);
  cluster.settle();
  assert.equal(cluster.first("db").id, task.id);
  assert.match(cluster.reasonOf("db"), /^volume share may still be in use on host-., which is down or cut off/);
});

test("the reason for waiting does not claim that a host behind NAT responds", () => {
  const cluster = new VolumeCluster();
  const { nodeId } = cluster.start("db", [NFS]);
  cluster.lose(nodeId, true);
  cluster.moveBehindNat(nodeId);
  cluster.settle();
  assert.match(cluster.reasonOf("db"), /whose host may be up behind NAT .*"tsswarm node drain --force host-."/);
});

test("a task on shared storage is kept when its daemon returns", () => {
  const cluster = new VolumeCluster();
  const task = cluster.start("db", [NFS]);
  cluster.lose(task.nodeId, true);
  cluster.settle();
  cluster.bringBack(task.nodeId);
  cluster.settle();
  assert.deepEqual(
    cluster.wanted("db").map(({ id }) => id),
    [task.id],
  );
});

test("looking for earlier writers does not list all nodes", (t) => {
  const cluster = new VolumeCluster();
  const task = cluster.start("db", [NFS]);
  const all = t.mock.method(cluster.view.nodes, "all");
  assert.deepEqual([earlierWriters(cluster.view, cluster.service("db"), task), all.mock.callCount()], [[], 0]);
});
