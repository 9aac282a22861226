// Tests that the images of retained releases count as needed and as a deployer's own, and where a build is sent.

import assert from "node:assert/strict";
import { test } from "node:test";
import { buildTransfers } from "../../../../../../manager/features/image-transfers/build-targets.ts";
import { isDeployed } from "../../../../../../manager/lifecycle/users/images/deployed.ts";
import { buildStates } from "../../../../../../manager/mechanisms/dispatcher/images/builds.ts";
import { ImageInventories } from "../../../../../../manager/mechanisms/dispatcher/images/inventories.ts";
import { InventoryTag } from "../../../../../../proto/gen/blobs.ts";
import { Cluster } from "../../../../../../proto/gen/objects.ts";
import { StackSpec } from "../../../../../../proto/gen/stacks.ts";
import { LEVEL } from "../../../../../../proto/model/levels.ts";
import { normalizeCluster } from "../../../../../../proto/model/objects.ts";
import { LOCAL } from "../../../../../support/clusters/network-control.ts";
import { BANK, Bench, assertDenied, service } from "../deployer/support/bench.ts";
import { openImages } from "./support.ts";

const digestOf = (build: number): string => `sha256:${String(build).padStart(64, "0")}`;
const imageOf = (build: number): { image: string; imageDigest: string } => ({
  image: "app:1",
  imageDigest: digestOf(build),
});

async function deploy(bench: Bench, builds: Readonly<Record<string, number>>): Promise<void> {
  const services = Object.entries(builds).map(([name, build]) => ({
    spec: service(imageOf(build), {}, { name: `shop_${name}` }),
  }));
  await bench.deploy(StackSpec.fromPartial({ name: "shop", services }), { prune: true });
  while (bench.fake.run() || bench.fake.step());
}

function needed({ fake }: Bench, ...builds: readonly number[]): readonly number[] {
  const images = builds.map((build) => ({ id: String(build), digests: [digestOf(build)], tags: [] }));
  const states = buildStates(fake.view, { isBuild: () => true }, { images, nodeId: "n1" }).images;
  return states.flatMap(({ id, isNeeded }) => (isNeeded ? Number(id) : []));
}

test("a removed service's image is needed, and its deployer's, for as long as its release is retained", async () => {
  const bench = await Bench.open();
  bench.fake.commit((tx) => tx.clusters.create(normalizeCluster(Cluster.create({ id: "c1", migratedLevel: LEVEL }))));
  await deploy(bench, { web: 1, old: 100 });
  for (let build = 2; build <= 10; build++) await deploy(bench, { web: build });
  assert.deepEqual(bench.fake.view.services.byName("shop_old"), []);
  assert.deepEqual(needed(bench, 1, 2, 10, 11, 100), [1, 2, 10, 100]);
  assert.ok(isDeployed(bench.fake.view, bench.user, imageOf(100)));
  const other = { ...bench.user, spec: { ...bench.user.spec, stacks: ["bank"] } };
  assert.ok(!isDeployed(bench.fake.view, other, imageOf(100)));

  await bench.createAsAdmin(service(imageOf(2), {}, { name: "bank_web", labels: BANK }));
  for (const build of [11, 12]) await deploy(bench, { web: build });
  assert.deepEqual(needed(bench, 1, 2, 3, 100), [2, 3]);
  assert.ok(!isDeployed(bench.fake.view, bench.user, imageOf(100)));
});

test("a build goes to the nodes of its service, and takes its name from earlier builds", async () => {
  const bench = await Bench.open();
  const { view } = bench.fake;
  const earlier = InventoryTag.create({ digest: digestOf(1) });
  const sent = (name: string): readonly string[] =>
    buildTransfers(
      view,
      { tagOn: (nodeId, tag) => (nodeId === "n3" && tag === "app:1" ? earlier : undefined) },
      { image: { name, digest: digestOf(2), isReplica: false }, nodes: view.nodes.all(), stack: "shop" },
    ).map(({ image, node }) => `${node.id} ${image.removal ? "untag" : "fetch"} ${image.name}`);
  assert.deepEqual(sent("app:1"), ["n3 untag app:1"]);
  await deploy(bench, { web: 1 });
  const fetch = `${bench.fake.running(bench.service("shop_web").id)[0]?.nodeId} fetch docker.io/library/app@${digestOf(2)}`;
  assert.deepEqual(new Set(sent("app:1")), new Set([fetch, "n3 untag app:1"]));
  assert.deepEqual(sent(`app@${digestOf(2)}`), [fetch]);
  await bench.createAsAdmin(service({ image: "app:1" }, {}, { name: "unpinned", labels: {} }));
  assert.deepEqual(sent("app:1").toSorted(), ["n1 fetch app:1", "n2 fetch app:1", "n3 fetch app:1"]);
});

test("a deployer sends a build only for their own stack", async (t) => {
  const { ci, tag } = await openImages(t);
  tag("shop-web:1", digestOf(1), ["shop"]);
  const request = { name: "shop-web:1", digest: digestOf(1), nodeRefs: [] };
  await Array.fromAsync(ci().sendImage({ ...request, forStack: "shop" }, LOCAL));
  await assertDenied(Array.fromAsync(ci().sendImage({ ...request, forStack: "bank" }, LOCAL)), /stack bank/);
});

test("a worker cannot declare an image a build", () => {
  const inventories = new ImageInventories();
  const images = [{ digest: digestOf(1), publishedIn: [], isLocal: true, isBuild: true }];
  for (const isManager of [false, true]) {
    inventories.replace("n1", { images, tags: [] }, { isManager });
    assert.equal(inventories.provenance(digestOf(1))?.isBuild, isManager);
  }
});
