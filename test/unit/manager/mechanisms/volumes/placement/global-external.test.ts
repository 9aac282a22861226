// A global service that only names a volume gets no empty local one on the nodes that lack it.

import assert from "node:assert/strict";
import { test } from "node:test";
import { storeReports } from "../../../../../../manager/mechanisms/volumes/reports.ts";
import type { Mount } from "../../../../../../proto/gen/specs.ts";
import { StackService, StackSpec } from "../../../../../../proto/gen/stacks.ts";
import { VolumeReport } from "../../../../../../proto/gen/volumes.ts";
import type { NormalizedServiceSpec } from "../../../../../../proto/model/objects.ts";
import { STACK_LABEL } from "../../../../../../proto/model/service/stack.ts";
import { TaskState } from "../../../../../../proto/model/task/state.ts";
import { LOCAL, refusal } from "../../../../../support/clusters/network-control.ts";
import { StackCluster } from "../../../../../support/clusters/stack-cluster.ts";
import { local, specOf } from "../../../../../support/clusters/volume-cluster.ts";

const DATA = local("data");
const NFS = { shared: true, fileExport: { path: "/one", servers: ["nas"] } };
const IN_STACK = { [STACK_LABEL]: "shop" };

class Cluster extends StackCluster {
  has(nodeId: string, storage: Partial<VolumeReport> = {}): void {
    this.fake.commit(
      (tx) => void storeReports(tx, nodeId, [VolumeReport.create({ name: "data", present: true, ...storage })]),
    );
  }

  nodes(): readonly string[] {
    this.fake.settle();
    return this.fake
      .running(this.service("agent").id)
      .map(({ nodeId }) => nodeId)
      .sort();
  }
}

function agent(mounts: readonly Mount[], labels = {}, constraints: readonly string[] = []): NormalizedServiceSpec {
  return specOf("agent", mounts, { mode: { $case: "global", value: {} }, labels, constraints });
}

for (const [what, storage, labels] of [
  ["a file server's volume", NFS, {}],
  ["a plugin's volume", { shared: true, driver: "rclone" }, {}],
  ["a stack's external volume", { hasData: true }, IN_STACK],
] as const)
  test(`${what} must be on every node of a global service, and a later node waits for it`, async () => {
    const cluster = new Cluster();
    const { control, fake } = cluster;
    const rejected = refusal("FailedPrecondition", /volume data is not on host-n2, host-n3.*per.node/);
    cluster.has("n1", storage);
    const spec = agent([DATA], labels);
    const services = [{ ...StackService.create(), spec }];
    await assert.rejects(control.createService({ spec }, LOCAL), rejected);
    if (labels === IN_STACK)
      await assert.rejects(cluster.send({ ...StackSpec.create({ name: "shop" }), services }), rejected);
    await control.createService({ spec: agent([], labels) }, LOCAL);
    const update = (to: NormalizedServiceSpec): Promise<unknown> => {
      const { id, meta } = cluster.service("agent");
      return control.updateService({ id, version: meta.version, spec: to }, LOCAL);
    };
    await assert.rejects(update(spec), rejected);
    for (const nodeId of ["n2", "n3"]) cluster.has(nodeId, storage);
    await update(spec);
    fake.addNode("n4");
    assert.deepEqual(cluster.nodes(), ["n1", "n2", "n3"]);
    const errors = fake.wanted(cluster.service("agent").id).map(({ status }) => status.error);
    assert.match(errors.join(), /volume data is not on host-n4/);
    cluster.has("n4", storage);
    assert.deepEqual(cluster.nodes(), ["n1", "n2", "n3", "n4"]);
  });

test("per-node, a constraint, a plain volume and a stack's own volume need nothing", async () => {
  for (const [storage, spec, count] of [
    [NFS, agent([{ ...DATA, volumePerNode: true }]), 3],
    [{}, agent([{ ...DATA, volumePerNode: true }], IN_STACK), 3],
    [NFS, agent([DATA], {}, ["node.id==n1"]), 1],
    [{ hasData: true }, agent([DATA]), 3],
    [{}, agent([{ ...DATA, volumeLabels: IN_STACK }], IN_STACK), 3],
  ] as const) {
    const cluster = new Cluster();
    cluster.has("n1", storage);
    await cluster.control.createService({ spec }, LOCAL);
    assert.equal(cluster.nodes().length, count);
  }
});

test("a service that already has local volumes on other nodes restarts there and can be updated", async () => {
  const cluster = new Cluster();
  const { control, fake } = cluster;
  await control.createService({ spec: agent([DATA]) }, LOCAL);
  fake.settle();
  cluster.has("n1", NFS);
  for (const nodeId of ["n2", "n3"]) cluster.has(nodeId);
  const { id, meta } = cluster.service("agent");
  await control.updateService({ id, version: meta.version, spec: agent([DATA], { team: "a" }) }, LOCAL);
  for (const task of fake.running(id)) fake.report(task, TaskState.FAILED);
  assert.deepEqual(cluster.nodes(), ["n1", "n2", "n3"]);
});
