// Tests the managers' rules for directory volumes: their list, their seeds in updates, and replacing one.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { createControl } from "../../../../../../manager/control/create-control.ts";
import { withEarlierSeeds } from "../../../../../../manager/lifecycle/services/mounts.ts";
import { ownBackups } from "../../../../../../manager/control/deployer/backups.ts";
import { VolumeRestore_Phase as Phase } from "../../../../../../proto/gen/backups.ts";
import { UpdateServiceRequest } from "../../../../../../proto/gen/control.ts";
import { type Mount, MountedImage } from "../../../../../../proto/gen/specs.ts";
import { User, UserRole } from "../../../../../../proto/gen/users.ts";
import { VolumeJobStatus_State as State } from "../../../../../../proto/gen/volume-jobs.ts";
import { VERSION } from "../../../../../../proto/model/levels.ts";
import { STACK_LABEL } from "../../../../../../proto/model/service/stack.ts";
import { normalizeUser } from "../../../../../../proto/model/users/user.ts";
import { BackupCluster } from "../../../../../support/clusters/backup-cluster.ts";
import { LOCAL } from "../../../../../support/clusters/network-control.ts";
import { local, specOf } from "../../../../../support/clusters/volume-cluster.ts";
import { reportData } from "./support/series.ts";
import { DirectoryQuery } from "../../../../../../proto/gen/volumes.ts";

const volume = "shop_dir.data";
const directory = { path: "./data", content: "a".repeat(64) };
const labels = { [STACK_LABEL]: "shop" };

function seedOf(digit: string, stack = "shop"): MountedImage {
  const files = { path: "./data", content: digit.repeat(64), stack };
  return MountedImage.create({ subpath: "files", digest: `sha256:${digit.repeat(64)}`, files });
}

const mountOf = (more: Partial<Mount> = {}): Mount =>
  local(volume, { volumeSeed: seedOf("a"), volumeCreateSubpath: true, ...more });

/** Service shop_db runs on node a, which lacks restic. */
async function open(t: TestContext): Promise<BackupCluster> {
  const cluster = await BackupCluster.open(t);
  for (const id of ["a", "b", "c"])
    cluster.changeNode(id, (node) => ({ ...node, description: { ...node.description, engineVersion: VERSION } }));
  cluster.setRestic("a", false);
  cluster.start("shop_db", [mountOf()], { labels });
  await cluster.pass();
  reportData(cluster, "a", { name: volume, stack: "shop", directory });
  return cluster;
}

function deployerOf({ deps }: BackupCluster, stack: string): ReturnType<typeof ownBackups> {
  const spec = { name: "ci", role: UserRole.DEPLOYER, stacks: [stack] };
  return ownBackups(deps, normalizeUser(User.fromPartial({ id: "u1", spec })));
}

test("a volume whose node is down is listed for its own deployer, and is not replaced", async (t) => {
  const cluster = await open(t);
  cluster.lose("a");
  const list = (stack: string): unknown => deployerOf(cluster, stack).listDirectoryVolumes({ ref: "shop" }, LOCAL);
  const rest = { files: [], kept: {}, nextChangeMs: cluster.deps.clock.now() };
  assert.deepEqual(await list("shop"), { volumes: [{ name: volume, ...directory, nodeIds: ["a"] }], ...rest });
  assert.deepEqual(await list("blog"), { volumes: [], ...rest });
  const request = { stack: "shop", nodeId: "a", query: DirectoryQuery.create({ volume }) };
  const compare = (stack: string) => Array.fromAsync(deployerOf(cluster, stack).compareDirectory(request, LOCAL));
  await assert.rejects(compare("shop"), { code: "Unavailable" });
  await assert.rejects(compare("blog"), { code: "NotFound" });
  await assert.rejects(createControl(cluster.deps).replaceVolume({ volume, seed: seedOf("b") }, LOCAL), /not ready/);
});

test("only the volume's deployer replaces it, and only with the stack's files", async (t) => {
  const cluster = await open(t);
  const replace = (stack: string, seed: MountedImage): Promise<unknown> =>
    deployerOf(cluster, stack).replaceVolume({ volume, seed }, LOCAL);
  await assert.rejects(replace("blog", seedOf("b")), { code: "PermissionDenied" });
  await assert.rejects(replace("shop", seedOf("b", "blog")), { code: "NotFound" });
  const { id } = cluster.first("shop_db");
  await replace("shop", seedOf("b"));
  await cluster.pass(60_000);
  assert.equal(cluster.view.volumeRestores.all()[0]?.phase, Phase.COMPLETE);
  assert.notEqual(cluster.first("shop_db").id, id);
});

test("a replacement whose files do not arrive stops no task", async (t) => {
  const cluster = await open(t);
  const { id } = cluster.first("shop_db");
  cluster.silent.add("a");
  await createControl(cluster.deps).replaceVolume({ volume, seed: seedOf("b") }, LOCAL);
  for (const outcome of [State.RUNNING, State.FAILED]) {
    await cluster.pass();
    for (const job of cluster.view.volumeJobs.byVolume(volume)) {
      const state = job.work?.$case === "reserve" ? State.RUNNING : outcome;
      cluster.commit((tx) => tx.volumeJobs.update({ ...job, status: { ...job.status, state, doneBytes: 1 } }));
    }
  }
  await cluster.pass();
  assert.deepEqual([cluster.view.volumeRestores.all()[0]?.phase, cluster.first("shop_db").id], [Phase.FAILED, id]);
});

test("neither another seed nor an update without the fields replaces the task", async (t) => {
  const cluster = await open(t);
  const { id } = cluster.first("shop_db");
  for (const mount of [mountOf({ volumeSeed: seedOf("b") }), mountOf({ volumeSeed: undefined }), local(volume)]) {
    const request = UpdateServiceRequest.create({ id: "shop_db", version: cluster.service("shop_db").meta.version });
    await createControl(cluster.deps).updateService(
      { ...request, spec: specOf("shop_db", [mount], { labels }) },
      LOCAL,
    );
    await cluster.pass(60_000);
    assert.deepEqual(cluster.service("shop_db").spec.task.container.mounts[0]?.volumeSeed, seedOf("b"));
    assert.equal(cluster.first("shop_db").id, id);
  }
});

test("a seed is dropped once both the volume and the directory are gone", async (t) => {
  const { view } = await BackupCluster.open(t);
  const spec = withEarlierSeeds(view, specOf("db", [mountOf({ volumeSeed: undefined })]), specOf("db", [mountOf()]));
  assert.equal(spec.task.container.mounts[0]?.volumeSeed, undefined);
});

test("copies on each node have no home to choose, so the error says how to fill them again", async (t) => {
  const cluster = await open(t);
  const name = "shop_dir.conf";
  for (const node of ["a", "b"]) reportData(cluster, node, { name, stack: "shop", directory });
  await assert.rejects(
    createControl(cluster.deps).replaceVolume({ volume: name, seed: seedOf("b") }, LOCAL),
    /fill every copy again, run "tsswarm down", "tsswarm volume rm --cluster shop_dir\.conf" and "tsswarm up"$/,
  );
});
