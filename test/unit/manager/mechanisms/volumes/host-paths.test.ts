// Host paths and local devices have a home as volumes do, unless they are on a file server or declared shared.

import assert from "node:assert/strict";
import { test } from "node:test";
import { checkNotSplit } from "../../../../../manager/lifecycle/services/split-data.ts";
import { forgetVolume } from "../../../../../manager/lifecycle/volumes/forget.ts";
import { recordPath } from "../../../../../manager/lifecycle/volumes/use-path.ts";
import {
  pathChanges,
  pathsToExamine,
  storePathChanges,
} from "../../../../../manager/mechanisms/volumes/host-paths/reports.ts";
import { storeReports, withAbsent } from "../../../../../manager/mechanisms/volumes/reports.ts";
import { drainWarnings } from "../../../../../manager/mechanisms/volumes/warnings.ts";
import { VolumeSupport } from "../../../../../proto/gen/objects.ts";
import { Mount, Mount_Type, NodeSpec_Availability } from "../../../../../proto/gen/specs.ts";
import { HostStorage, UseVolumeRequest, VolumeReport } from "../../../../../proto/gen/volumes.ts";
import { withMounts } from "../../../../../proto/model/image/mounted-images.ts";
import { storageKindOf } from "../../../../../proto/model/volume/storage.ts";
import { JOB, VolumeCluster, local, specOf } from "../../../../support/clusters/volume-cluster.ts";

const { ABSENT, FILE_SERVER, LOCAL, SOCKET } = HostStorage;
const PATH = "/srv/db";

const bind = (source = PATH, more: Partial<Mount> = {}): Mount => ({
  ...Mount.create({ type: Mount_Type.BIND, source, target: "/data" }),
  ...more,
});
const on = (nodeId: string): { readonly constraints: readonly string[] } => ({ constraints: [`node.id==${nodeId}`] });
const other = (nodeId: string): string => (nodeId === "a" ? "b" : "a");

class PathCluster extends VolumeCluster {
  find(nodeId: string, storage: HostStorage, exported?: string): void {
    const exports = new Map([[PATH, exported === undefined ? undefined : { path: exported, servers: ["nas"] }]]);
    const found = new Map(pathsToExamine(this.view, nodeId).map((path) => [path, storage]));
    this.commit((tx) => storePathChanges(tx, pathChanges(tx, nodeId, found, exports)));
    this.settle();
  }

  use(nodeRef: string): void {
    this.commit((tx) => void recordPath(tx, UseVolumeRequest.create({ name: PATH, nodeRef })));
    this.settle();
  }

  forget(): void {
    this.commit((tx) => void forgetVolume(tx, { name: `${PATH}/`, nodeRef: "", dryRun: false }));
    this.settle();
  }

  setAvailable(nodeId: string, availability: NodeSpec_Availability): void {
    this.changeNode(nodeId, (node) => ({ ...node, spec: { ...node.spec, availability } }));
    this.settle();
  }

  remount(mounts: readonly Mount[]): void {
    this.updateService("db", (spec) => withMounts(spec, mounts));
    this.settle();
  }

  resize(replicas: number): void {
    this.updateService("db", (spec) => ({ ...spec, mode: { $case: "replicated", value: { replicas } } }));
    this.settle();
  }
}

const HOMED = {
  "a bind mount": bind("/srv//db/"),
  "a volume that binds a directory": local("data", { volumeOptions: { type: "none", o: "bind", device: PATH } }),
  "a volume on a block device": local("data", { volumeOptions: { type: "ext4", device: PATH } }),
};

for (const [what, mount] of Object.entries(HOMED))
  test(`the task of ${what} stays with its data, or waits for it`, () => {
    const cluster = new PathCluster();
    const { id, nodeId } = cluster.start("db", [mount]);
    assert.deepEqual(cluster.copies(PATH), [`${nodeId}: db`]);
    const [warning = ""] = drainWarnings(cluster.view, cluster.view.nodes.get(nodeId) ?? assert.fail());
    assert.match(warning, /keeps running on .*host path \/srv\/db.*"tsswarm volume use \/srv\/db .*shared-storage/);
    cluster.setAvailable(nodeId, NodeSpec_Availability.DRAIN);
    assert.equal(cluster.first("db").id, id);

    cluster.resize(0);
    cluster.resize(1);
    assert.match(cluster.reasonOf("db"), /^host path \/srv\/db is on .*, which is drained: activate/);
    cluster.setAvailable(nodeId, NodeSpec_Availability.ACTIVE);
    assert.equal(cluster.first("db").nodeId, nodeId);
    assert.deepEqual(cluster.first("db").volumes?.requiredPaths, [PATH]);

    const before = cluster.view.services.get("db");
    const spec = specOf("db", [mount], { replicas: 2 });
    assert.throws(() => checkNotSplit(cluster.view, { before, spec }), /has its data on .*shared-storage/);
    cluster.lose(nodeId);
    cluster.settle();
    assert.match(cluster.reasonOf("db"), /which is down: bring .* back.*"tsswarm volume forget \/srv\/db"/);
  });

test("sockets and the host's own files are not data", () => {
  const paths = ["/run/app.sock", "/proc", "/sys/fs", "/dev/dri", "/etc/localtime", "/etc/ssl/certs/ca.crt", "/"];
  for (const path of paths) assert.equal(storageKindOf(bind(path)), "none", path);
  for (const path of ["/dev/../srv", "/system", "/var/lib/docker/volumes/db/_data"])
    assert.equal(storageKindOf(bind(path)), "host", path);

  const cluster = new PathCluster();
  const { nodeId } = cluster.start("db", [bind("/srv/agent")]);
  cluster.find(nodeId, SOCKET);
  cluster.lose(nodeId);
  cluster.settle();
  assert.ok(cluster.running("db").some((task) => task.nodeId !== nodeId));
});

test("volume use records a copy once the task has stopped, and the old directory is stale until it is deleted", () => {
  const cluster = new PathCluster();
  const { nodeId } = cluster.start("db", [bind()]);
  assert.throws(() => cluster.use(other(nodeId)), /still writes to host path \/srv\/db/);
  cluster.resize(0);
  cluster.use(other(nodeId));
  cluster.resize(1);
  assert.equal(cluster.first("db").nodeId, other(nodeId));
  assert.ok(cluster.copies(PATH).includes(`${nodeId}: stale`));
  cluster.find(nodeId, ABSENT);
  assert.deepEqual(cluster.copies(PATH), [`${other(nodeId)}: db`]);
});

test("a task waits for a directory that has vanished, until it is back or given up", () => {
  const cluster = new PathCluster();
  const { nodeId } = cluster.start("db", [bind()]);
  cluster.find(nodeId, LOCAL);
  cluster.commit(
    (tx) =>
      void storeReports(tx, nodeId, withAbsent(tx, nodeId, { volumes: [], complete: { after: "", through: "" } })),
  );
  assert.equal(cluster.view.volumes.byName(PATH)[0]?.missing, false);
  for (const isBack of [true, false]) {
    cluster.resize(0);
    cluster.find(nodeId, ABSENT);
    cluster.resize(1);
    assert.match(cluster.reasonOf("db"), /^host path \/srv\/db is missing on /);
    if (isBack) cluster.find(nodeId, LOCAL);
    else cluster.forget();
    assert.deepEqual(cluster.first("db").volumes?.requiredPaths ?? [], isBack ? [PATH] : []);
  }
});

test("a path on a file server has no home, and its tasks use only nodes that mount it", () => {
  const cluster = new PathCluster();
  cluster.start("db", [bind()], on("a"));
  cluster.updateService("db", () => specOf("db", [bind()]));
  cluster.find("a", FILE_SERVER);
  cluster.find("b", LOCAL);
  cluster.setAvailable("a", NodeSpec_Availability.DRAIN);
  assert.equal(cluster.first("db").nodeId, "a");
  cluster.find("c", FILE_SERVER);
  assert.equal(cluster.first("db").nodeId, "c");
  assert.deepEqual(cluster.first("db").volumes?.servedPaths, [PATH]);

  cluster.exempt.add("db");
  cluster.resize(3);
  assert.deepEqual(
    cluster.running("db").map(({ nodeId }) => nodeId),
    ["c", "c", "c"],
  );
  cluster.resize(0);
  cluster.find("c", LOCAL);
  cluster.resize(1);
  assert.deepEqual(cluster.running("db"), []);
});

function onExports(): PathCluster {
  const cluster = new PathCluster();
  cluster.start("db", [bind()], on("a"));
  cluster.updateService("db", () => specOf("db", [bind()]));
  cluster.find("a", FILE_SERVER, "nfs:/one");
  cluster.find("b", FILE_SERVER, "nfs:/two");
  return cluster;
}

test("a task moves only to a node that mounts the same export at its path", () => {
  const cluster = onExports();
  cluster.setAvailable("a", NodeSpec_Availability.DRAIN);
  assert.equal(cluster.first("db").nodeId, "a");
  cluster.resize(0);
  cluster.resize(1);
  assert.match(cluster.reasonOf("db"), /mount the same export/);
  cluster.find("c", FILE_SERVER, "nfs:/one");
  assert.equal(cluster.first("db").nodeId, "c");
  assert.equal(cluster.start("other", [bind()], on("b")).nodeId, "b");
});

test("removing the last node with an export does not start its task on other files", () => {
  for (const remedy of ["mount", "forget"]) {
    const cluster = onExports();
    cluster.resize(0);
    cluster.commit((tx) => tx.nodes.remove("a"));
    cluster.resize(1);
    assert.match(cluster.reasonOf("db"), /was removed.*mount the same export.*volume forget/);
    if (remedy === "mount") cluster.find("c", FILE_SERVER, "nfs:/one");
    else cluster.forget();
    assert.equal(cluster.first("db").nodeId, remedy === "mount" ? "c" : "b");
    assert.deepEqual(cluster.view.volumes.byNode("a"), []);
  }
});

test("a volume that names different exports on two nodes keeps its task on the first", () => {
  const cluster = new PathCluster();
  const report = (nodeId: string, path: string): void => {
    const volume = VolumeReport.create({ name: "data", present: true, shared: true, fileExport: { path } });
    cluster.commit((tx) => void storeReports(tx, nodeId, [volume]));
    cluster.settle();
  };
  report("a", "nfs:/one");
  cluster.start("db", [local("data")]);
  report("b", "nfs:/two");
  cluster.setAvailable("a", NodeSpec_Availability.DRAIN);
  assert.equal(cluster.first("db").nodeId, "a");
  report("c", "nfs:/one");
  assert.equal(cluster.first("db").nodeId, "c");
});

test("tasks that only name a volume of a file server or a plugin stay off nodes that would create an empty one", () => {
  for (const storage of [{ fileExport: { path: "nfs:/one" } }, { driver: "rclone" }]) {
    const cluster = new PathCluster();
    const volumeSupport = VolumeSupport.create({ drivers: ["rclone"] });
    cluster.changeNode("c", (node) => ({ ...node, description: { ...node.description, volumeSupport } }));
    const volume = VolumeReport.create({ name: "data", present: true, shared: true, ...storage });
    cluster.commit((tx) => void storeReports(tx, "a", [volume]));
    cluster.exempt.add("web");
    cluster.start("web", [local("data")], { mode: { $case: "replicated", value: { replicas: 3 } } });
    const nodes = new Set(cluster.running("web").map(({ nodeId }) => nodeId));
    assert.deepEqual([...nodes].sort(), "driver" in storage ? ["a", "c"] : ["a"]);

    cluster.start("db", [local("data")], on("a"));
    cluster.updateService("db", () => specOf("db", [local("data")], on("b")));
    cluster.settle();
    assert.ok(cluster.running("db").every(({ nodeId }) => nodeId !== "b"));
  }
});

test("shared-storage ends the home without replacing the task, and removing it gives a home where the task runs", () => {
  const cluster = new PathCluster();
  const { id, nodeId } = cluster.start("db", [bind()]);
  cluster.remount([bind(PATH, { sharedStorage: true })]);
  assert.equal(cluster.first("db").id, id);
  cluster.setAvailable(nodeId, NodeSpec_Availability.DRAIN);
  const moved = cluster.first("db");
  assert.notEqual(moved.nodeId, nodeId);
  cluster.remount([bind()]);
  assert.equal(cluster.first("db").id, moved.id);
  assert.ok(cluster.copies(PATH).includes(`${moved.nodeId}: db`));
});

test("services that share a path run together, unless they are pinned apart or only read it", () => {
  const cluster = new PathCluster();
  const { nodeId } = cluster.start("db", [bind()]);
  assert.equal(cluster.start("reader", [bind(PATH, { readOnly: true })]).nodeId, nodeId);
  assert.equal(cluster.start("peer", [bind()], on(other(nodeId))).nodeId, other(nodeId));
  assert.throws(() => cluster.use("c"), /choose one with --service/);
  const readers = ["x", "y", "z"].map((name) => cluster.start(name, [bind("/etc/app", { readOnly: true })]).nodeId);
  assert.ok(new Set(readers).size > 1);
});

test("a mount that widens to the parent directory keeps its home", () => {
  const cluster = new PathCluster();
  const { nodeId } = cluster.start("db", [bind()]);
  cluster.resize(0);
  cluster.remount([bind("/srv")]);
  cluster.setAvailable(nodeId, NodeSpec_Availability.DRAIN);
  cluster.resize(1);
  assert.match(cluster.reasonOf("db"), /^host path \/srv\/db is on /);
});

test("a service starts where a job has prepared its path, and a global service needs no records", () => {
  const cluster = new PathCluster();
  cluster.createService("init", specOf("init", [bind()], { ...JOB, ...on("c") }));
  cluster.settle();
  assert.equal(cluster.start("db", [bind()]).nodeId, "c");
  cluster.exempt.add("agent");
  cluster.start("agent", [bind("/srv/agent")], { mode: { $case: "global", value: {} } });
  assert.equal(cluster.running("agent").length, 3);
  assert.deepEqual(cluster.copies("/srv/agent"), []);
});

test("a volume that was created on a device gets its home once its node says so", () => {
  const cluster = new PathCluster();
  const report = (hostStorage?: HostStorage): void => {
    const volume = VolumeReport.create({ name: "data", present: true, shared: true, hostStorage });
    for (const nodeId of ["a", "b"]) cluster.commit((tx) => void storeReports(tx, nodeId, [volume]));
    cluster.settle();
  };
  report();
  const { id, nodeId } = cluster.start("db", [local("data")]);
  report(LOCAL);
  assert.ok(cluster.copies("data").includes(`${nodeId}: db`));
  cluster.setAvailable(nodeId, NodeSpec_Availability.DRAIN);
  assert.equal(cluster.first("db").id, id);
});
