// A request for volume replicas that the volume could not get is rejected, unless the service already had it.

import assert from "node:assert/strict";
import { test } from "node:test";
import { storeReports } from "../../../../../manager/mechanisms/volumes/reports.ts";
import { VolumeSupport } from "../../../../../proto/gen/objects.ts";
import { NodeRole } from "../../../../../proto/gen/specs.ts";
import { StackService, StackSpec } from "../../../../../proto/gen/stacks.ts";
import type { NormalizedServiceSpec } from "../../../../../proto/model/objects.ts";
import { STACK_LABEL } from "../../../../../proto/model/service/stack.ts";
import { replicated } from "../../../../support/clusters/epoch-cluster.ts";
import { LOCAL, refusal } from "../../../../support/clusters/network-control.ts";
import { StackCluster } from "../../../../support/clusters/stack-cluster.ts";
import { JOB, local, specOf } from "../../../../support/clusters/volume-cluster.ts";

const DATA = replicated("data");
const TOO_FEW = refusal("FailedPrecondition", /volume data needs \d nodes for its replicas, but only \d can store it/);
const NO_HOME = refusal("FailedPrecondition", /would get no replicas, because service \w+ gives it no home/);

class RequestCluster extends StackCluster {
  constructor(withBtrfs = ["n1", "n2", "n3"]) {
    super();
    const volumeSupport = VolumeSupport.create({ btrfs: true });
    for (const id of withBtrfs)
      this.fake.changeNode(id, (node) => ({ ...node, description: { ...node.description, volumeSupport } }));
  }

  create(spec: NormalizedServiceSpec): Promise<unknown> {
    return this.control.createService({ spec }, LOCAL);
  }

  update(spec: NormalizedServiceSpec): Promise<unknown> {
    const { id, meta } = this.service(spec.name);
    return this.control.updateService({ id, version: meta.version, spec }, LOCAL);
  }

  plan(...specs: readonly NormalizedServiceSpec[]): Promise<{ readonly warnings: readonly string[] }> {
    const services = specs.map((spec) => ({ ...StackService.create(), spec }));
    return this.send({ ...StackSpec.create({ name: "shop" }), services }, { dryRun: true });
  }
}

test("constraints or missing btrfs that leave too few nodes are rejected", async () => {
  const cluster = new RequestCluster();
  const pinned = specOf("db", [DATA], { constraints: ["node.id==n1"] });
  await assert.rejects(cluster.create(pinned), TOO_FEW);
  await assert.rejects(cluster.plan(pinned), TOO_FEW);
  await assert.rejects(new RequestCluster(["n1"]).create(specOf("db", [DATA])), TOO_FEW);
  const constraints = ["node.id!=n3"];
  await cluster.create(specOf("db", [DATA], { constraints }));
  await assert.rejects(cluster.update(pinned), TOO_FEW);
  await assert.rejects(cluster.update(specOf("db", [replicated("data", { replicas: "3" })], { constraints })), TOO_FEW);
  await assert.rejects(
    cluster.create(specOf("cron", [local("data", { volumeShared: true })], { constraints: ["node.id!=n2"] })),
    TOO_FEW,
  );
});

test("a mount without a home cannot request replicas", async () => {
  const cluster = new RequestCluster();
  for (const spec of [
    specOf("web", [DATA], { replicas: 2 }),
    specOf("web", [DATA], { mode: { $case: "global", value: {} } }),
    specOf("web", [DATA], JOB),
    specOf("web", [{ ...DATA, source: "" }]),
  ]) {
    await assert.rejects(cluster.create(spec), NO_HOME);
    await assert.rejects(cluster.plan(spec), NO_HOME);
  }
  await cluster.create(specOf("db", [DATA], { replicas: 0 }));
  await assert.rejects(cluster.update(specOf("db", [{ ...DATA, volumePerNode: true }], { replicas: 2 })), NO_HOME);
  await cluster.update(specOf("db", [{ ...DATA, volumeSingleCopy: true }], { replicas: 2 }));
});

test("a stack's jobs and readers get the options of the volume's owner, in any order", async () => {
  const cluster = new RequestCluster();
  const reader = specOf("web", [{ ...DATA, readOnly: true }], { replicas: 2 });
  const { warnings } = await cluster.plan(specOf("setup", [DATA], JOB), reader, specOf("db", [DATA]));
  assert.doesNotMatch(warnings.join(), /no replicas/);
  await cluster.create(specOf("setup", [DATA], { ...JOB, labels: { [STACK_LABEL]: "shop" } }));
});

test("a reader or a guest cannot request options that no service gives the plain volume", async () => {
  const cluster = new RequestCluster();
  await cluster.create(specOf("db", [local("data")]));
  cluster.fake.settle();
  const { nodeId = "" } = cluster.fake.view.volumes.byName("data")[0] ?? {};
  const report = { name: "data", removed: false, present: true, hasData: true, shared: false };
  cluster.fake.commit((tx) => storeReports(tx, nodeId, [report]));
  const sized = local("data", { volumeOptions: { size: "1G" } });
  for (const spec of [specOf("web", [{ ...DATA, readOnly: true }], { replicas: 2 }), specOf("job", [sized], JOB)])
    await assert.rejects(cluster.create(spec), /volume data on host-n. cannot get a size from service/);
});

test("a service that already lacks its replicas can be updated", async () => {
  for (const options of [{ constraints: ["node.id==n1"] }, { replicas: 2 }]) {
    const cluster = new RequestCluster();
    cluster.fake.createService("db", specOf("db", [DATA], options));
    await cluster.update(specOf("db", [DATA], { ...options, labels: { new: "" } }));
    assert.deepEqual(cluster.service("db").spec.labels, { new: "" });
  }
});

test("a new service with automatic failover is accepted without a node for its standby, but cannot lose one", async () => {
  const cluster = new RequestCluster();
  for (const id of ["n1", "n2", "n3"])
    cluster.fake.changeNode(id, (node) => ({ ...node, spec: { ...node.spec, role: NodeRole.MANAGER } }));
  const guarded = (name: string, constraints: readonly string[]) =>
    specOf(name, [replicated(name, { "failover-max-loss": "1m" })], { constraints: [...constraints] });
  await cluster.create(guarded("pinned", ["node.id==n1"]));
  await cluster.create(guarded("data", []));
  await assert.rejects(cluster.update(guarded("data", ["node.id==n1"])), TOO_FEW);
});
