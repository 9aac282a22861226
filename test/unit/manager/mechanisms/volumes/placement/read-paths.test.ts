// A task that reads a host path, or is the first to write to it, which a node would create, runs on a node that has files there.

import assert from "node:assert/strict";
import { test } from "node:test";
import { reportHostPaths } from "../../../../../../manager/mechanisms/dispatcher/host-path-reports.ts";
import { whyCannotTakeOver } from "../../../../../../manager/mechanisms/volumes/placement/rule.ts";
import { defined } from "../../../../../../proto/base/assert.ts";
import { Mount, Mount_Type, VolumePolicy } from "../../../../../../proto/gen/specs.ts";
import { StackService, StackSpec } from "../../../../../../proto/gen/stacks.ts";
import { HostStorage } from "../../../../../../proto/gen/volumes.ts";
import type { NormalizedServiceSpec } from "../../../../../../proto/model/objects.ts";
import { hasEnded } from "../../../../../../proto/model/service/stack.ts";
import { TaskState } from "../../../../../../proto/model/task/state.ts";
import { NodeStatus_State } from "../../../../../../proto/gen/objects.ts";
import { runCommand } from "../../../../../support/cli/run-command.ts";
import { StackCluster } from "../../../../../support/clusters/stack-cluster.ts";
import { local, specOf } from "../../../../../support/clusters/volume-cluster.ts";

const MEDIA = Mount.create({
  type: Mount_Type.BIND,
  source: "/srv/m",
  target: "/m",
  readOnly: true,
  bindCreateSrc: true,
});
const FINDINGS = {
  files: { storage: HostStorage.LOCAL },
  empty: { storage: HostStorage.LOCAL, empty: true },
  absent: { storage: HostStorage.ABSENT },
  disk: { storage: HostStorage.LOCAL, mountPoint: "/srv/m" },
  bare: { storage: HostStorage.LOCAL, mountPoint: "/", empty: true },
};

type Found = Readonly<Record<string, keyof typeof FINDINGS>>;

async function report({ fake }: StackCluster, found: Found): Promise<void> {
  for (const [id, finding] of Object.entries(found)) {
    const requested = await reportHostPaths(fake.store, { sessionId: "", paths: [] }, () => id);
    const paths = requested.paths.map((path) => ({ path, ...FINDINGS[finding] }));
    await reportHostPaths(fake.store, { sessionId: "", paths }, () => id);
  }
}

/** Each service waits for the one before. The scheduler runs before the first report arrives. */
async function deployed(found: Found, ...specs: readonly NormalizedServiceSpec[]): Promise<StackCluster> {
  const cluster = new StackCluster();
  const services = specs.map((spec, at) => ({
    ...StackService.create({ dependsOn: specs.slice(0, at).map(({ name }) => ({ service: name })) }),
    spec,
  }));
  await cluster.send({ ...StackSpec.create({ name: "shop" }), services });
  while (cluster.fake.run() || cluster.fake.step());
  await report(cluster, found);
  cluster.until(() => hasEnded(cluster.deployment));
  return cluster;
}

function nodesOf(cluster: StackCluster, name = "web"): readonly string[] {
  cluster.fake.settle();
  return [...new Set(cluster.fake.running(cluster.service(name).id).map(({ nodeId }) => nodeId))].sort();
}

const ON_N3: Found = { n1: "absent", n2: "empty", n3: "files" };

test("tasks start on the node with the files, wait for it, and follow a copy of them", async () => {
  const cluster = await deployed(ON_N3, specOf("web", [MEDIA], { replicas: 2 }));
  assert.deepEqual(nodesOf(cluster), ["n3"]);
  cluster.fake.setState("n3", NodeStatus_State.DOWN);
  assert.deepEqual(nodesOf(cluster), []);
  const errors = cluster.fake.wanted(cluster.service("web").id).map(({ status }) => status.error);
  assert.match(errors.join(), /host path \/srv\/m missing or empty on 2 nodes/);
  await report(cluster, { n2: "files" });
  assert.deepEqual(nodesOf(cluster), ["n2"]);
});

test("a task whose disk is unmounted waits for it, and does not move to another node's empty directory", async () => {
  for (const bindCreateSrc of [true, false]) {
    const web = { ...specOf("web", [{ ...MEDIA, bindCreateSrc }]), onVolumeUnavailable: VolumePolicy.WAIT };
    const cluster = await deployed({ n1: "disk", n2: "bare", n3: "bare" }, web);
    assert.deepEqual(nodesOf(cluster), ["n1"]);
    await report(cluster, { n1: "bare" });
    for (const task of cluster.fake.running(cluster.service("web").id)) cluster.fake.report(task, TaskState.FAILED);
    assert.deepEqual(nodesOf(cluster), []);
    await report(cluster, { n1: "disk" });
    assert.deepEqual(nodesOf(cluster), ["n1"]);
  }
});

test("a plain bind waits for the first reports, and starts on the node that mounts a disk for it", async () => {
  for (const readOnly of [true, false]) {
    const web = specOf("web", [{ ...MEDIA, bindCreateSrc: false, readOnly }]);
    assert.deepEqual(nodesOf(await deployed({ n1: "bare", n2: "bare", n3: "disk" }, web)), ["n3"]);
  }
});

test("tasks run anywhere if no node has files, no node reports, or the mount is per-node or global", async () => {
  for (const [found, mount, options] of [
    [{ n1: "absent", n2: "empty", n3: "absent" }, MEDIA, { replicas: 3 }],
    [{}, MEDIA, { replicas: 3 }],
    [{ n1: "empty", n2: "empty", n3: "files" }, { ...MEDIA, bindCreateSrc: false }, { replicas: 3 }],
    [ON_N3, { ...MEDIA, volumePerNode: true }, { replicas: 3 }],
    [ON_N3, MEDIA, { mode: { $case: "global", value: {} } }],
  ] as const)
    assert.deepEqual(nodesOf(await deployed(found, specOf("web", [mount], options))), ["n1", "n2", "n3"]);
});

test("the first writer starts on the node with the files, and leaves them once that home is given up", async () => {
  const writable = { ...MEDIA, readOnly: false };
  const cluster = await deployed(ON_N3, specOf("web", [writable], { onVolumeUnavailable: VolumePolicy.WAIT }));
  assert.deepEqual(nodesOf(cluster), ["n3"]);
  cluster.fake.setState("n3", NodeStatus_State.DOWN);
  assert.deepEqual(nodesOf(cluster), ["n3"]);
  const forgotten = await runCommand(["volume", "forget", "--force", "/srv/m"], { control: cluster.client });
  assert.equal(forgotten.code, 0, forgotten.err);
  assert.match(nodesOf(cluster).join(), /^n[12]$/);

  const together = await deployed(ON_N3, specOf("web", [{ ...writable, volumeSingleCopy: true }], { replicas: 3 }));
  assert.deepEqual(nodesOf(together), ["n3"]);
  assert.deepEqual(nodesOf(await deployed(ON_N3, specOf("web", [writable], { replicas: 3 }))), ["n1", "n2", "n3"]);
});

test("a volume starts where a later service that shares it has its files, and cannot move away from them", async () => {
  const cluster = await deployed(ON_N3, specOf("php", [local("site")]), specOf("web", [local("site"), MEDIA]));
  assert.deepEqual([nodesOf(cluster, "php"), nodesOf(cluster)], [["n3"], ["n3"]]);
  const { view } = cluster.fake;
  const why = whyCannotTakeOver(view, view.volumes.byName("site"), defined(view.nodes.get("n1"), "the node"));
  assert.match(why ?? "", /cannot run service web \(host path \/srv\/m has files only on host-n3\): copy them/);
});

test("a task whose home never had the files restarts there after another node gets some", async () => {
  const cluster = await deployed({ n1: "empty", n2: "empty", n3: "empty" }, specOf("web", [local("site"), MEDIA]));
  const [home] = nodesOf(cluster);
  await report(cluster, { [home === "n3" ? "n2" : "n3"]: "files" });
  for (const task of cluster.fake.running(cluster.service("web").id)) cluster.fake.report(task, TaskState.FAILED);
  assert.deepEqual(nodesOf(cluster), [home]);
});

test("a node that never reports the path does not delay a replacement", async () => {
  const cluster = await deployed({ n1: "files", n2: "files" }, specOf("web", [local("site"), MEDIA]));
  const { fake } = cluster;
  fake.settle();
  fake.nowMs += 60_000;
  const [task] = fake.running(cluster.service("web").id);
  fake.report(defined(task, "the task"), TaskState.FAILED);
  while (fake.run());
  assert.deepEqual(
    fake.wanted(cluster.service("web").id).map(({ nodeId }) => nodeId),
    [task?.nodeId],
  );
});
