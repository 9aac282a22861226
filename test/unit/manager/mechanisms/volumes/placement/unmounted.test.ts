// No task starts on the bare mount point of a disk that had its files, whether it reads or writes.

import assert from "node:assert/strict";
import { test } from "node:test";
import { forgetVolume } from "../../../../../../manager/lifecycle/volumes/forget.ts";
import { recordPath } from "../../../../../../manager/lifecycle/volumes/use-path.ts";
import { reportHostPaths } from "../../../../../../manager/mechanisms/dispatcher/host-path-reports.ts";
import { storeReports } from "../../../../../../manager/mechanisms/volumes/reports.ts";
import { Mount, Mount_Type, VolumePolicy } from "../../../../../../proto/gen/specs.ts";
import { HostStorage, UseVolumeRequest, VolumeReport } from "../../../../../../proto/gen/volumes.ts";
import { TaskState } from "../../../../../../proto/model/task/state.ts";
import { VolumeCluster, local, specOf } from "../../../../../support/clusters/volume-cluster.ts";

const { ABSENT, FILE_SERVER, LOCAL } = HostStorage;
const PATH = "/mnt/disk";
const WRITER = Mount.create({ type: Mount_Type.BIND, source: PATH, target: "/data" });
const READER = { ...WRITER, readOnly: true };
const ON_A = { constraints: ["node.id==a"] };
const GLOBAL = { ...ON_A, mode: { $case: "global", value: {} } } as const;
const MOUNTED = { storage: LOCAL, mountPoint: PATH };
const BARE = { storage: LOCAL, mountPoint: "/", empty: true };

class DiskCluster extends VolumeCluster {
  constructor() {
    super();
    this.exempt.add("app");
  }

  async find(finding: { readonly storage: HostStorage; readonly mountPoint: string }): Promise<void> {
    const requested = await reportHostPaths(this.store, { sessionId: "", paths: [] }, () => "a");
    const paths = requested.paths.map((path) => ({ path, ...finding }));
    await reportHostPaths(this.store, { sessionId: "", paths }, () => "a");
    this.settle();
  }

  /** Returns the number of tasks that run afterwards. */
  restart(): number {
    for (const task of this.running("app")) this.report(task, TaskState.FAILED);
    this.settle();
    return this.running("app").length;
  }
}

for (const [what, mount, options] of [
  ["a writer", WRITER, ON_A],
  ["a global writer", WRITER, GLOBAL],
  ["a writer with replicas", WRITER, { ...ON_A, replicas: 2 }],
  ["a writer of shared storage", { ...WRITER, sharedStorage: true }, ON_A],
  ["a reader", READER, ON_A],
  ["a global reader", READER, GLOBAL],
  ["a reader that would create its source", { ...READER, bindCreateSrc: true }, { ...ON_A, replicas: 2 }],
] as const)
  test(`${what} waits until its disk is mounted again, or given up`, async () => {
    const cluster = new DiskCluster();
    cluster.start("app", [mount], options);
    await cluster.find(MOUNTED);
    const replicas = cluster.restart();
    for (const bare of [BARE, { storage: LOCAL, mountPoint: "/mnt" }, { storage: ABSENT, mountPoint: "/" }]) {
      await cluster.find(bare);
      assert.equal(cluster.restart(), 0);
      assert.match(cluster.reasonOf("app"), /mount .*"tsswarm volume forget \/mnt\/disk"/);
      await cluster.find(MOUNTED);
      assert.equal(cluster.running("app").length, replicas);
      // After a reboot, the task can reach the node before its report reaches the leader.
      assert.deepEqual(cluster.first("app").volumes?.pathMounts, [{ path: PATH, mountPoint: PATH, unmounted: false }]);
    }
    await cluster.find(BARE);
    cluster.restart();
    cluster.commit((tx) => void forgetVolume(tx, { name: PATH, nodeRef: "", dryRun: false }));
    await cluster.find(BARE);
    assert.equal(cluster.restart(), replicas);
  });

test("a task that was assigned before the first report gets the mount, in case its node reboots before it starts", async () => {
  const cluster = new DiskCluster();
  cluster.fate = () => TaskState.PREPARING;
  cluster.createService("app", specOf("app", [WRITER], ON_A));
  cluster.settle();
  await cluster.find(MOUNTED);
  const [task] = cluster.wanted("app");
  assert.equal(task?.status.state, TaskState.PREPARING);
  assert.deepEqual(task.volumes?.pathMounts, [{ path: PATH, mountPoint: PATH, unmounted: false }]);
});

test("a reader waits for a file server that only it uses", async () => {
  const cluster = new DiskCluster();
  cluster.start("app", [READER], ON_A);
  await cluster.find({ storage: FILE_SERVER, mountPoint: PATH });
  await cluster.find(BARE);
  assert.equal(cluster.restart(), 0);
});

test("volume use accepts files that were copied off a disk", async () => {
  const cluster = new DiskCluster();
  cluster.start("app", [WRITER], ON_A);
  await cluster.find(MOUNTED);
  await cluster.find({ storage: LOCAL, mountPoint: "/" });
  assert.equal(cluster.restart(), 0);
  cluster.commit((tx) => void recordPath(tx, UseVolumeRequest.create({ name: PATH, nodeRef: "a" })));
  await cluster.find({ storage: LOCAL, mountPoint: "/" });
  assert.equal(cluster.restart(), 1);
});

test("an emptied directory, a new disk and the policy empty stop no task", async () => {
  const cluster = new DiskCluster();
  cluster.start("app", [WRITER], ON_A);
  for (const finding of [{ storage: LOCAL, mountPoint: "/" }, BARE, MOUNTED, { ...MOUNTED, mountPoint: "/other" }]) {
    await cluster.find(finding);
    assert.equal(cluster.restart(), 1);
  }
  await cluster.find(BARE);
  cluster.updateService("app", (spec) => ({ ...spec, onVolumeUnavailable: VolumePolicy.EMPTY }));
  assert.equal(cluster.restart(), 1);
  assert.deepEqual(cluster.first("app").volumes?.pathMounts ?? [], []);
});

test("a global reader waits for the missing home of a host path or a volume", async () => {
  for (const mount of [WRITER, local("data")]) {
    const cluster = new DiskCluster();
    const find = async (present: boolean): Promise<void> => {
      const report = VolumeReport.create({ name: "data", present, hasData: present });
      if (mount !== WRITER) cluster.commit((tx) => void storeReports(tx, "a", [report]));
      await cluster.find({ storage: present ? LOCAL : ABSENT, mountPoint: "/" });
    };
    cluster.start("db", [mount], ON_A);
    await find(true);
    const { volumes } = cluster.start("app", [{ ...mount, readOnly: true }], GLOBAL);
    await find(false);
    assert.equal(cluster.restart(), 0);
    assert.match(cluster.reasonOf("app"), /(host path \/mnt\/disk|volume data) missing on 1 node/);
    await find(true);
    assert.equal(cluster.running("app").length, 1);
    assert.deepEqual([...(volumes?.required ?? []), ...(volumes?.requiredPaths ?? [])], [mount.source]);
  }
});
