// What managers decide about a service's mounts: which binds of Docker's paths are mapped, and mounted images' digests.

import assert from "node:assert/strict";
import { test } from "node:test";
import { imageNeeds } from "../../../../manager/persistence/store/image-needs.ts";
import { validateServiceSpec } from "../../../../manager/mechanisms/validation/service.ts";
import { CreateServiceRequest, UpdateServiceRequest } from "../../../../proto/gen/control.ts";
import { Mount, Mount_Type, ServiceSpec } from "../../../../proto/gen/specs.ts";
import { StackService, StackSpec } from "../../../../proto/gen/stacks.ts";
import { withMounts } from "../../../../proto/model/image/mounted-images.ts";
import { type NormalizedServiceSpec, normalizeServiceSpec } from "../../../../proto/model/objects.ts";
import { LOCAL } from "../../../support/clusters/network-control.ts";
import { StackCluster } from "../../../support/clusters/stack-cluster.ts";

const NAME = "shop_agent";
const [A, B] = [`sha256:${"a".repeat(64)}`, `sha256:${"b".repeat(64)}`];

function specOf(mounts: readonly Mount[], choice?: string): NormalizedServiceSpec {
  const labels = choice === undefined ? {} : { "tsswarm.docker-paths": choice };
  const mode = { $case: "replicated", value: { replicas: 1 } } as const;
  return normalizeServiceSpec(
    ServiceSpec.create({ name: NAME, mode, task: { container: { image: "web:1", labels, mounts } } }),
  );
}

function stackOf(spec: NormalizedServiceSpec): StackSpec {
  return { ...StackSpec.create({ name: "shop" }), services: [{ ...StackService.create(), spec }] };
}

function binds(...sources: readonly string[]): readonly Mount[] {
  return sources.map((source, index) => Mount.create({ source, target: `/${index}`, readOnly: true }));
}

function imageMount(source: string, digest = ""): Mount {
  return Mount.create({ type: Mount_Type.IMAGE, source, target: "/www", image: { digest } });
}

function mapped(cluster: StackCluster): readonly boolean[] {
  return cluster.service(NAME).spec.task.container.mounts.map(({ bindMapped }) => bindMapped);
}

async function update(cluster: StackCluster, spec: NormalizedServiceSpec): Promise<void> {
  const { id, meta } = cluster.service(NAME);
  await cluster.control.updateService({ ...UpdateServiceRequest.create({ id, version: meta.version }), spec }, LOCAL);
}

test("a new service's binds of Docker's volumes and logs are mapped, and each of Docker's paths is explained", async () => {
  const cluster = new StackCluster();
  const expected = {
    "/var/lib/docker/":
      /docker gets tsswarm's volumes and container logs \(read-only\), except on nodes that have dockerd/,
    "/var/lib/docker/volumes/a/_data": /_data gets tsswarm's volumes,/,
    "/var/lib/docker/containers": /containers gets tsswarm's container logs \(read-only\),/,
    "/var/lib/docker/swarm": /swarm is Docker's own directory/,
    "/var/run": /run has tsswarm's docker.sock only on nodes with the optional package tsswarm-docker/,
  };
  const spec = specOf(binds(...Object.keys(expected), "/var/lib/docker2", "/var/lib"));
  const { warnings } = await cluster.control.createService({ ...CreateServiceRequest.create(), spec }, LOCAL);
  assert.deepEqual(mapped(cluster), [true, true, true, false, false, false, false]);
  assert.equal(warnings.length, 5);
  for (const [index, pattern] of Object.values(expected).entries()) assert.match(warnings[index] ?? "", pattern);
  await update(cluster, spec);
  assert.equal(cluster.service(NAME).specVersion, 1, "a client that does not know the field changes nothing");
});

test("a bind from an earlier release stays literal through redeploys and updates, until the label maps it", async () => {
  const cluster = new StackCluster();
  const old = binds("/var/lib/docker/containers");
  await cluster.deploy(stackOf(specOf(old)));
  assert.deepEqual(mapped(cluster), [true]);
  cluster.fake.updateService(cluster.service(NAME).id, (spec) => withMounts(spec, old));
  cluster.fake.settle();
  const tasks = cluster.running();
  const { warnings } = await cluster.send(stackOf(specOf(old)));
  cluster.finish();
  assert.match(warnings.join(), /containers stays Docker's own directory.*tsswarm.docker-paths=mapped/);
  assert.deepEqual([mapped(cluster), cluster.running()], [[false], tasks]);
  const more = binds("/var/lib/docker/containers", "/var/lib/docker/volumes");
  await update(cluster, specOf(more));
  assert.deepEqual(mapped(cluster), [false, true]);
  for (const [choice, isMapped] of [
    ["mapped", true],
    [undefined, true],
    ["literal", false],
    [undefined, true],
  ] as const) {
    await update(cluster, specOf(more, choice));
    assert.deepEqual(mapped(cluster), [isMapped, isMapped], choice);
  }
});

test("a mounted image keeps its digest until a client resolves another, and the cluster needs it", async () => {
  const cluster = new StackCluster();
  const digestAfter = async (mount: Mount): Promise<string | undefined> => {
    await cluster.deploy(stackOf(specOf([mount])));
    return cluster.service(NAME).spec.task.container.mounts[0]?.image?.digest;
  };
  assert.equal(await digestAfter(imageMount("site:1", A)), A);
  assert.equal(await digestAfter(imageMount("site:1")), A);
  assert.ok(imageNeeds(cluster.fake.view).some(({ container }) => container.imageDigest === A));
  assert.equal(await digestAfter(imageMount("site:1", B)), B);
  assert.equal(await digestAfter(imageMount("site:2")), "");
});

test("invalid image mounts and tmpfs options are rejected", () => {
  const tmpfs = { type: Mount_Type.TMPFS, target: "/t" };
  for (const [mount, message] of [
    [imageMount("Not A Name"), /mount \/www: invalid/],
    [imageMount("site", "abc"), /image.digest/],
    [Mount.create({ ...imageMount("site"), image: { subpath: "a/../.." } }), /path in the image/],
    [{ ...imageMount("site"), image: undefined }, /an image mount needs this field/],
    [Mount.create({ ...tmpfs, image: {} }), /image options are for mounts of type image/],
    [{ ...Mount.create(tmpfs), tmpfsOptions: ["bind"] }, /must be a tmpfs option/],
  ] as const)
    assert.throws(() => validateServiceSpec(specOf([mount])), { code: "InvalidArgument", message });
});
