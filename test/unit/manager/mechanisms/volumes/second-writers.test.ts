// A service does not become the second writer of another's data by mistake, whatever program it runs.

import assert from "node:assert/strict";
import { test } from "node:test";
import { reportHostPaths } from "../../../../../manager/mechanisms/dispatcher/host-path-reports.ts";
import { addRevision } from "../../../../../manager/persistence/store/revisions.ts";
import { Service } from "../../../../../proto/gen/objects.ts";
import { type ContainerSpec, Mount, Mount_Type } from "../../../../../proto/gen/specs.ts";
import { StackService, StackSpec } from "../../../../../proto/gen/stacks.ts";
import { HostStorage } from "../../../../../proto/gen/volumes.ts";
import { withMounts } from "../../../../../proto/model/image/mounted-images.ts";
import { type NormalizedServiceSpec, normalizeService } from "../../../../../proto/model/objects.ts";
import { STACK_LABEL, hasEnded } from "../../../../../proto/model/service/stack.ts";
import { LOCAL, refusal } from "../../../../support/clusters/network-control.ts";
import { StackCluster } from "../../../../support/clusters/stack-cluster.ts";
import { local, specOf } from "../../../../support/clusters/volume-cluster.ts";

const VOLUME = local("data");
const PATH = Mount.create({ type: Mount_Type.BIND, source: "/srv/data", target: "/data" });
const WORKER = { args: ["worker"] };
const rejected = refusal("FailedPrecondition", /two writers can corrupt the data.*(multi-writer|shared_volumes)/);

function app(name: string, mount: Mount, more: Partial<ContainerSpec> = {}, replicas = 1): NormalizedServiceSpec {
  const [stack = "", rest] = name.split("_");
  const spec = specOf(name, [mount], { replicas, labels: rest === undefined ? {} : { [STACK_LABEL]: stack } });
  return { ...spec, task: { ...spec.task, container: { ...spec.task.container, image: "good:1", ...more } } };
}

class Cluster extends StackCluster {
  /** Deploys the service in its stack, if it has one. */
  async add(...specs: readonly [NormalizedServiceSpec, ...NormalizedServiceSpec[]]): Promise<void> {
    const name = specs[0].labels[STACK_LABEL];
    const services = specs.map((spec) => ({ ...StackService.create(), spec }));
    if (name === undefined) await this.control.createService({ spec: specs[0] }, LOCAL);
    else await this.send({ ...StackSpec.create({ name }), services });
    this.until(() => this.fake.view.deployments.all().every(hasEnded));
    this.#wait();
  }

  async down(stack: string): Promise<void> {
    await this.control.removeStack({ stack, requestId: "" }, LOCAL);
    this.until(() => this.fake.view.deployments.all().every(hasEnded));
    this.#wait();
  }

  /** Adds the service unchecked, as `migrate` and 0.4.0 do. */
  async inherit(spec: NormalizedServiceSpec): Promise<void> {
    const name = spec.labels[STACK_LABEL];
    if (name === undefined) {
      const service = normalizeService(Service.create({ id: spec.name, spec, specVersion: 1 }));
      this.fake.commit((tx) =>
        tx.services.create(addRevision(tx, service, { id: `r-${spec.name}`, author: "", action: "" })),
      );
    } else
      await this.send(
        { ...StackSpec.create({ name }), services: [{ ...StackService.create(), spec }] },
        { isTakeover: true },
      );
    this.until(() => this.fake.view.deployments.all().every(hasEnded));
    this.#wait();
  }

  #wait(): void {
    this.fake.settle();
    this.fake.nowMs += 1_000;
  }

  async change(spec: NormalizedServiceSpec): Promise<void> {
    const { id, meta } = this.service(spec.name);
    await this.control.updateService({ id, version: meta.version, spec }, LOCAL);
    this.#wait();
  }
}

async function running(spec: NormalizedServiceSpec): Promise<Cluster> {
  const cluster = new Cluster();
  await cluster.add(spec);
  return cluster;
}

test("a second service with the same program on the same data is rejected, also when it is scaled up", async () => {
  for (const mount of [VOLUME, PATH]) {
    const cluster = await running(app("wiki", mount));
    await assert.rejects(cluster.add(app("copy", mount, { image: "good:2", env: ["TZ=UTC"] })), rejected);
    await assert.rejects(cluster.add(app("shop_wiki", mount)), rejected);
    await cluster.add(app("copy", mount, {}, 0));
    await assert.rejects(cluster.change(app("copy", mount)), rejected);
    await cluster.change(app("copy", { ...mount, volumeShared: true }));
  }
});

test("another program, another directory and another node are no second writer", async () => {
  const cluster = await running(app("wiki", PATH));
  await cluster.add(app("worker", PATH, WORKER));
  await cluster.add(app("own", PATH, { env: ["DIR=/data/own"] }));
  await cluster.add(app("reader", { ...PATH, readOnly: true }));
  const peer = app("peer", PATH);
  const home = cluster.fake.running(cluster.service("wiki").id)[0]?.nodeId;
  const placement = { ...peer.task.placement, constraints: [`node.id!=${home}`] };
  await cluster.add({ ...peer, task: { ...peer.task, placement } });
});

test("only its own file or multi-writer lets another program write to a stack's data", async () => {
  const own = { ...VOLUME, volumeLabels: { [STACK_LABEL]: "shop" } };
  for (const [mount, named] of [
    [own, VOLUME],
    [PATH, PATH],
  ] as const) {
    const cluster = await running(app("shop_app", mount));
    await cluster.add(app("shop_app", mount), app("shop_worker", mount, WORKER));
    const other = { image: "other:1" };
    for (const replicas of [0, 1]) await assert.rejects(cluster.add(app("tool", named, other, replicas)), rejected);
    await cluster.add(app("tool", { ...named, volumeShared: true }, other));
  }
  for (const first of ["shop_app", "app"]) {
    const cluster = await running(app(first, PATH));
    await assert.rejects(cluster.add(app("blog_files", PATH, { image: "other:1" })), rejected);
    await cluster.add(app("blog_files", { ...PATH, volumeShared: true }, { image: "other:1" }));
  }
});

test("an external volume can be shared with another program", async () => {
  await (await running(app("shop_app", VOLUME))).add(app("tool", VOLUME, WORKER));
  await (await running(app("tool", VOLUME, WORKER))).add(app("shop_app", VOLUME));
});

test("services that already share data can be updated, and stopped and started", async () => {
  for (const [name, more] of [
    ["copy", {}],
    ["blog_files", WORKER],
  ] as const) {
    const cluster = await running(app("wiki", PATH));
    cluster.fake.createService(name, app(name, PATH, more));
    cluster.fake.settle();
    await cluster.change(app(name, PATH, { ...more, image: "good:2" }));
    if (more === WORKER) for (const replicas of [0, 1]) await cluster.change(app("wiki", PATH, {}, replicas));
  }
});

test("a rollback does not return a writer to data that its successor has taken", async () => {
  const cluster = await running(app("wiki", VOLUME));
  await cluster.change(app("wiki", local("other")));
  await cluster.add(app("copy", VOLUME));
  const { id, meta } = cluster.service("wiki");
  await assert.rejects(cluster.control.updateService({ id, version: meta.version, rollbackTo: 0 }, LOCAL), rejected);
});

test("identical services that have run together can each be scaled to 0 and back", async () => {
  const cluster = await running(app("wiki", PATH));
  await cluster.inherit(app("copy", PATH));
  for (const replicas of [0, 1]) await cluster.change(app("copy", PATH, {}, replicas));
  for (const replicas of [0, 1])
    for (const name of ["copy", "wiki"]) await cluster.change(app(name, PATH, {}, replicas));
});

test("a stopped service cannot return beside its successor", async () => {
  const cluster = await running(app("wiki", PATH));
  await cluster.change(app("wiki", PATH, {}, 0));
  await cluster.add(app("copy", PATH));
  await assert.rejects(cluster.change(app("wiki", PATH)), rejected);
});

test("a stack that shared data can be removed and deployed again, but not beside its successor", async () => {
  for (const [ours, theirs] of [
    [app("shop_app", PATH), app("blog_files", PATH, WORKER)],
    [app("shop_app", PATH), app("files", PATH, WORKER)],
    [app("shop_app", { ...VOLUME, volumeLabels: { [STACK_LABEL]: "shop" } }), app("backup", VOLUME, WORKER)],
  ] as const) {
    const cluster = await running(ours);
    await cluster.inherit(theirs);
    await cluster.down("shop");
    await cluster.add(ours);
    const other = await running(ours);
    await other.down("shop");
    await other.add(theirs);
    await assert.rejects(other.add(ours), rejected);
  }
});

test("stacks that shared a path can both be down, and return in either order", async () => {
  const [shop, blog] = [app("shop_app", PATH), app("blog_files", PATH, WORKER)];
  const cluster = await running(shop);
  await cluster.inherit(blog);
  for (const specs of [
    [shop, blog],
    [blog, shop],
  ]) {
    for (const stack of ["shop", "blog"]) await cluster.down(stack);
    for (const spec of specs) {
      await cluster.add(spec);
      // The record of the stack's removal is deleted meanwhile.
      cluster.fake.nowMs += 7_200_000;
      cluster.fake.settle();
    }
  }
});

test("stacks that are both down do not come to share a path that they had in turn, or that only one had", async () => {
  const [shop, blog] = [app("shop_app", PATH), app("blog_files", PATH, WORKER)];
  const inTurn = await running(shop);
  await inTurn.down("shop");
  await inTurn.add(blog);
  await inTurn.down("blog");
  await inTurn.add(shop);
  await assert.rejects(inTurn.add(blog), rejected);

  const OWN = { ...PATH, source: "/srv/own", target: "/own" };
  const cluster = await running(withMounts(shop, [PATH, OWN]));
  await cluster.inherit(blog);
  for (const stack of ["shop", "blog"]) await cluster.down(stack);
  await cluster.add(withMounts(blog, [PATH, OWN]));
  await assert.rejects(cluster.add(withMounts(shop, [PATH, OWN])), /writes to \S*\/srv\/own/);
});

test("a socket is no data, whatever its name", async () => {
  const cluster = await running(app("shop_app", PATH));
  const paths = [{ path: PATH.source, storage: HostStorage.SOCKET }];
  await reportHostPaths(cluster.fake.store, { sessionId: "", paths }, () => "n1");
  for (const name of ["blog_app", "tool"]) await cluster.add(app(name, PATH, WORKER));
});

test("a backup or log shipper beside a stack is told that it may read", async () => {
  const cluster = await running(app("shop_app", PATH));
  for (const name of ["backup", "logs_shipper"]) {
    await assert.rejects(cluster.add(app(name, PATH, WORKER)), /read-only/);
    await cluster.add(app(name, { ...PATH, readOnly: true }, WORKER));
  }
});
