// Tests how the leader handles images that are in no registry: which ones services need, keeping a second copy, and
// reporting unreachable ones.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import type { TaskStreams } from "../../../../../manager/mechanisms/calls/query-nodes.ts";
import { newStep } from "../../../../../manager/lifecycle/stacks/deployments.ts";
import { updateService } from "../../../../../manager/lifecycle/services/update-service.ts";
import { ImageSources } from "../../../../../manager/mechanisms/dispatcher/images/sources.ts";
import { deployerImageHandlers } from "../../../../../manager/features/image-transfers/deployer-calls.ts";
import { ImageCopier, type ImageCopierOptions } from "../../../../../manager/features/image-transfers/image-copier.ts";
import { ACCESS } from "../../../../../manager/app/rpc/access.ts";
import { neededAmong } from "../../../../../manager/persistence/store/image-needs.ts";
import type { Store } from "../../../../../manager/persistence/store/store.ts";
import { silentLogger } from "../../../../../proto/base/log.ts";
import { systemRandom } from "../../../../../proto/base/random.ts";
import {
  BuildSlotRequest,
  type InventoryImage,
  InventoryTag,
  TellImagesRequest,
} from "../../../../../proto/gen/blobs.ts";
import { UpdateServiceRequest } from "../../../../../proto/gen/control.ts";
import { NodeStatus, NodeStatus_State } from "../../../../../proto/gen/objects.ts";
import { Mount, Mount_Type, NodeRole, NodeSpec } from "../../../../../proto/gen/specs.ts";
import { Deployment } from "../../../../../proto/gen/stacks.ts";
import { VolumeCopy } from "../../../../../proto/gen/volumes.ts";
import { User, UserRole } from "../../../../../proto/gen/users.ts";
import { normalizeUser } from "../../../../../proto/model/users/user.ts";
import { DeploymentState, STACK_LABEL, withMeta } from "../../../../../proto/model/service/stack.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import type { CallContext } from "../../../../../proto/rpc/caller.ts";
import { FILES_REPOSITORY } from "../../../../../proto/model/image/project-files.ts";
import {
  addCluster,
  addNode,
  addService,
  addTask,
  memoryStore,
  webSpec,
} from "../../../../support/manager/cluster-state.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";
import { replicateFiles, awaitFileCopies } from "../../../../../manager/features/image-transfers/project-files.ts";
import { sendImage } from "../../../../../manager/features/image-transfers/send-image.ts";
import { checkRollbackImage } from "../../../../../manager/lifecycle/services/image.ts";

const [OLD = "", NEW = ""] = ["a", "b"].map((hex) => `sha256:${hex.repeat(64)}`);
const signal = new AbortController().signal;
const built = (digest: string): InventoryImage => ({ digest, publishedIn: [], isLocal: true });
const received = (digest: string): InventoryImage => ({ digest, publishedIn: [], isLocal: false });
const pulled = (digest: string, from = "docker.io/library/web"): InventoryImage => ({
  digest,
  publishedIn: [from],
  isLocal: false,
});
const FILES: InventoryImage = { ...built(`sha256:${"f".repeat(64)}`), filesStack: "shop" };

function withFiles(stack = "shop"): ReturnType<typeof webSpec> {
  const image = { digest: FILES.digest, files: { path: "./conf", stack } };
  return webSpec({ mounts: [Mount.create({ type: Mount_Type.IMAGE, source: "./conf", target: "/conf", image })] });
}

function as(nodeId: string): CallContext {
  return { caller: { kind: "node", role: "worker", clusterId: "c1", addr: "10.0.0.9:5000", nodeId }, signal };
}

class Leader {
  readonly clock = new ManualClock();
  readonly store: Store = memoryStore(this.clock);
  readonly sources: ImageSources = new ImageSources({ store: this.store });
  /** Nodes that were sent an image, in order. */
  readonly sent: string[] = [];
  failing: readonly string[] = [];
  readonly deps: ImageCopierOptions = {
    store: this.store,
    sources: this.sources,
    clock: this.clock,
    random: systemRandom,
    logger: silentLogger,
    streams: { connect: (target, request) => this.#receive(target, request) },
  };
  readonly #copier = new ImageCopier(this.deps);

  constructor(t: TestContext) {
    this.sources.subscribe(() => this.#copier.wake());
    const over = new AbortController();
    const running = this.#copier.run(over.signal);
    t.after(() => {
      over.abort();
      return running;
    });
  }

  /** Ids that begin with "m" are managers. */
  async add(...ids: readonly string[]): Promise<void> {
    const status = { ...NodeStatus.create(), state: NodeStatus_State.READY, addr: "10.0.0.1" };
    for (const id of ids)
      await addNode(this.store, id, { status, role: id.startsWith("m") ? NodeRole.MANAGER : NodeRole.WORKER });
  }

  async join(...ids: readonly string[]): Promise<void> {
    await this.add(...ids);
    for (const id of ids) await this.report(id);
  }

  async report(nodeId: string, ...images: readonly InventoryImage[]): Promise<void> {
    const has = images.map(({ digest }) => digest);
    const request = {
      ...TellImagesRequest.create({ complete: true, port: 7_946 }),
      has,
      inventory: { images, tags: [] },
    };
    await this.sources.handlers.tell(request, as(nodeId));
  }

  async down(id: string): Promise<void> {
    await this.store.update((tx) => {
      const node = tx.nodes.get(id) ?? assert.fail(id);
      tx.nodes.update({ ...node, status: { ...node.status, state: NodeStatus_State.DOWN } });
    });
  }

  async sentWithin(seconds: number): Promise<readonly string[]> {
    for (let second = 0; second < seconds; second++) await this.clock.advance(1_000);
    return this.sent.splice(0);
  }

  async *#receive(
    ...[{ nodeId }, { open }]: [Parameters<TaskStreams["connect"]>[0], Parameters<TaskStreams["connect"]>[1]]
  ): ReturnType<TaskStreams["connect"]> {
    assert.ok(open.kind?.$case === "image");
    const { digest } = open.kind.value;
    assert.deepEqual(open.kind.value, {
      digest,
      name: `${digest === FILES.digest ? FILES_REPOSITORY : "docker.io/library/web"}@${digest}`,
      isReplica: true,
    });
    assert.ok((await this.sources.handlers.mayRead({ digest, nodeId }, as(nodeId))).allowed);
    this.sent.push(nodeId);
    if (this.failing.includes(nodeId)) {
      yield { frame: { $case: "error", value: { code: "ResourceExhausted", message: "the disk is full" } } };
      return;
    }
    await this.report(nodeId, digest === FILES.digest ? FILES : received(digest));
    yield { frame: { $case: "exit", value: { code: 0 } } };
  }
}

test("services need their current and previous image until they are removed, a stack its old one until the deploy ends", async () => {
  const store = memoryStore(new ManualClock());
  const held = [OLD, NEW].map((digest, at) => ({ id: `image${at}`, digests: [digest], tags: [] }));
  const needed = (): readonly unknown[] =>
    neededAmong(store.view(), held).map(({ id, forRollback }) => [id, forRollback]);
  await addService(store, "s1", {
    spec: webSpec({ imageDigest: NEW }),
    previousSpec: webSpec({ image: `web@${OLD}` }),
  });
  assert.deepEqual(needed(), [
    ["image1", false],
    ["image0", true],
  ]);
  await store.update((tx) => tx.services.update({ ...(tx.services.get("s1") ?? assert.fail()), pendingDelete: true }));
  assert.deepEqual(needed(), []);
  await store.update((tx) => {
    tx.deployments.create(withMeta(Deployment.create({ id: "d1", stack: "shop", state: DeploymentState.DEPLOYING })));
    tx.deploymentSteps.create(newStep("d1", 0, { specBefore: webSpec({ imageDigest: OLD }) }));
    tx.deploymentSteps.create(newStep("d1", 1, { service: webSpec({ imageDigest: NEW }) }));
  });
  assert.deepEqual(needed().toSorted(), [
    ["image0", true],
    ["image1", false],
  ]);
  await store.update((tx) =>
    tx.deployments.update({ ...(tx.deployments.get("d1") ?? assert.fail()), state: DeploymentState.COMPLETE }),
  );
  assert.deepEqual(needed(), []);
});

test("an image is copied when its service changes between unrelated services", async (t) => {
  const leader = new Leader(t);
  await leader.join("m1", "m2");
  await leader.report("m1", built(NEW));
  assert.deepEqual(await leader.sentWithin(120), []);
  const specs = [webSpec(), webSpec({ imageDigest: NEW }), webSpec()];
  await Promise.all(specs.map((spec, at) => addService(leader.store, `s${at}`, { spec: { ...spec, name: `s${at}` } })));
  assert.deepEqual(await leader.sentWithin(30), ["m2"]);
});

test("a deployer's builds, pushes and their copies mark the disks that they reach, and an admin's do not", async (t) => {
  const leader = new Leader(t);
  const { deps, store } = leader;
  const marked = (): readonly string[] =>
    store
      .view()
      .nodes.all()
      .flatMap(({ id, usedByDeployer }) => (usedByDeployer === true ? id : []))
      .sort();
  await leader.join("m1", "w1");
  await leader.report("m1", built(NEW));
  const spec = { name: "ci", role: UserRole.DEPLOYER, stacks: ["shop"] };
  await store.update((tx) => tx.users.create(normalizeUser(User.fromPartial({ id: "u1", spec }))));
  await addService(store, "s1", { spec: { ...webSpec({ imageDigest: NEW }), labels: { [STACK_LABEL]: "shop" } } });
  assert.deepEqual([await leader.sentWithin(30), marked()], [["w1"], ["w1"]]);
  await leader.add("w2");
  const push = { digest: NEW, name: "web", nodeRefs: ["w2"] };
  await Array.fromAsync(sendImage(deps, push, as("m1")));
  assert.deepEqual(marked(), ["w1"]);
  await Array.fromAsync(sendImage({ ...deps, isForDeployer: true }, push, as("m1")));
  assert.deepEqual(marked(), ["w1", "w2"]);
  await deployerImageHandlers(deps).leaseBuildSlot(BuildSlotRequest.create({ limit: 1 }), as("m1"));
  assert.deepEqual(marked(), ["m1", "w1", "w2"]);
});

test("a pinned image gets one more copy, on a manager first, and another when a holder goes down", async (t) => {
  const leader = new Leader(t);
  await leader.join("m1", "w1", "m2");
  await leader.report("m1", built(NEW));
  assert.deepEqual(await leader.sentWithin(2), [], "no service needs it");
  await addService(leader.store, "s1", { spec: webSpec({ imageDigest: NEW }) });
  assert.deepEqual(await leader.sentWithin(30), ["m2"]);
  await leader.down("m1");
  assert.deepEqual(await leader.sentWithin(30), ["w1"]);
});

test("the image of a rollback is copied when a second node joins", async (t) => {
  const leader = new Leader(t);
  await leader.join("m1");
  await leader.report("m1", built(OLD));
  await addService(leader.store, "s1", { previousSpec: webSpec({ imageDigest: OLD }) });
  assert.deepEqual(await leader.sentWithin(30), []);
  await leader.join("w1");
  assert.deepEqual(await leader.sentWithin(2), ["w1"]);
});

test("an image is not copied if it came from the registry that the service names", async (t) => {
  const leader = new Leader(t);
  await leader.join("m1", "w1");
  await leader.report("m1", pulled(NEW), pulled(OLD, "docker.io/library/nginx"));
  await addService(leader.store, "s1", { spec: webSpec({ imageDigest: NEW }) });
  assert.deepEqual(await leader.sentWithin(30), []);
  await addService(leader.store, "s2", { spec: webSpec({ imageDigest: OLD }) });
  assert.deepEqual(await leader.sentWithin(30), ["w1"]);
});

test("retries a failed copy on other nodes with backoff", async (t) => {
  const leader = new Leader(t);
  await leader.join("m1", "m2", "w1");
  leader.failing = ["m2", "w1"];
  await leader.report("m1", built(NEW));
  await addService(leader.store, "s1", { spec: webSpec({ imageDigest: NEW }) });
  const tried = await leader.sentWithin(600);
  assert.deepEqual(tried.slice(0, 4), ["m2", "w1", "m2", "w1"]);
  assert.ok(tried.length <= 11, `${tried.length} attempts in ten minutes`);
  leader.failing = ["m2"];
  assert.equal((await leader.sentWithin(700)).at(-1), "w1");
  assert.deepEqual(await leader.sentWithin(400), []);
});

test("a new leader waits for the nodes' reports, but not for a node that is too old to send one", async (t) => {
  const leader = new Leader(t);
  await leader.add("old");
  await leader.join("m1", "w1");
  await addService(leader.store, "s1", { spec: webSpec({ imageDigest: NEW }) });
  await leader.report("m1", received(NEW));
  assert.deepEqual(await leader.sentWithin(10), []);
  assert.deepEqual(await leader.sentWithin(10), ["w1"]);
});

test("a node that finds no source learns which node has the image, even one that went down under an earlier leader", async (t) => {
  const leader = new Leader(t);
  const { task: spec } = webSpec({ imageDigest: NEW });
  const reason = async (): Promise<string> =>
    (await leader.sources.handlers.find({ digest: NEW, failed: [] }, as("w1"))).unavailable;
  await leader.join("w1");
  await addTask(leader.store, "t2", { nodeId: "w1", spec, state: TaskState.PREPARING });
  assert.equal(await reason(), "");
  await leader.add("m1");
  await addTask(leader.store, "t1", { nodeId: "m1", spec });
  assert.equal(await reason(), "");
  await leader.down("m1");
  assert.equal(await reason(), "only host-m1 has it, and host-m1 is down");
  await leader.join("m2");
  await leader.report("m2", built(NEW));
  await leader.down("m2");
  assert.equal(await reason(), "only host-m1, host-m2 have it, and they are down");
  await leader.report("m2", pulled(NEW));
  assert.equal(await reason(), "", "the registry is to blame");
});

test("a rollback is rejected only if its image is certainly unreachable", async (t) => {
  const leader = new Leader(t);
  const { sources, store } = leader;
  const previousSpec = webSpec({ imageDigest: OLD });
  const whyLost = (): string | undefined => sources.locations.whyLost(previousSpec.task.container);
  const rollBack = (): Promise<unknown> =>
    updateService(
      {
        store,
        random: systemRandom,
        members: () => [],
        whyImageIsLost: (container) => sources.locations.whyLost(container),
      },
      UpdateServiceRequest.create({
        id: "s1",
        rollbackTo: 0,
        version: store.view().services.get("s1")?.meta.version ?? 0,
      }),
      { caller: { kind: "local" }, signal },
    );
  await addCluster(store);
  await addService(store, "s1", { spec: webSpec({ imageDigest: NEW }), previousSpec });
  await leader.join("m1", "w1");
  await leader.report("w1", received(OLD));
  await leader.report("w1");
  assert.equal(whyLost(), undefined, "a registry may have it");
  await leader.report("m1", built(OLD));
  assert.equal(whyLost(), undefined);
  await leader.down("m1");
  await assert.rejects(rollBack(), { code: "FailedPrecondition", message: /only host-m1 has it, and host-m1 is down/ });
  await leader.report("m1");
  await assert.rejects(rollBack(), {
    message: /service web cannot roll back to image web:1@sha256:a+: .* no running node has it/,
  });
  assert.equal(store.view().services.get("s1")?.spec.task.container.imageDigest, NEW);
  await leader.add("silent");
  await rollBack();
  assert.equal(store.view().services.get("s1")?.spec.task.container.imageDigest, OLD);
});

test("limits the size of inventories and queries", async (t) => {
  const leader = new Leader(t);
  await leader.join("w1");
  const refused = { code: "InvalidArgument" };
  await assert.rejects(leader.report("w1", pulled(OLD, "x".repeat(256))), refused);
  const images = Array.from({ length: 1_001 }, () => ({ id: OLD, digests: [], tags: [] }));
  await assert.rejects(leader.sources.handlers.needed({ images }, as("w1")), refused);
  await assert.rejects(leader.sources.handlers.needed({ images: [] }, as("stranger")), { code: "PermissionDenied" });
});

test("managers learn each other's tags, and workers are excluded", async (t) => {
  const leader = new Leader(t);
  await leader.add("m1", "m2", "w1");
  const { findTag, tell } = leader.sources.handlers;
  const tag = InventoryTag.create({ tag: "web:1", digest: OLD, isLocal: true, os: "linux", architecture: "amd64" });
  const report = (nodeId: string, tags: readonly (typeof tag)[]): Promise<unknown> =>
    tell({ ...TellImagesRequest.create({ complete: true }), inventory: { images: [], tags } }, as(nodeId));
  const digests = async (asker: string): Promise<readonly unknown[]> =>
    (await findTag({ tag: "web:1" }, as(asker))).found.map((each) => each.tag?.digest);
  await report("m1", [tag]);
  await report("w1", [{ ...tag, digest: NEW }]);
  assert.deepEqual([await digests("m2"), await digests("m1"), await digests("w1")], [[OLD], [], []]);
  // The stored role decides, because a promoted node calls with its worker certificate.
  const calls = deployerImageHandlers({
    store: leader.store,
    sources: leader.sources,
    // A new leader answers only once every manager has reported.
    clock: { monotonicMs: () => 0, sleep: () => report("m2", [{ ...tag, digest: NEW }]) },
  } as never);
  assert.equal((await calls.listTags({ tag: "" }, as("m1"))).found[0]?.tag?.digest, NEW);
  assert.equal((await calls.listTags({ tag: "" }, as("m2"))).found.length, 1);
  for (const name of ["listTags", "remove", "leaseBuildSlot"] as const) {
    assert.ok(ACCESS.imageSources[name].includes("worker"));
    await assert.rejects(async () => calls[name]({} as never, as("w1")), { code: "PermissionDenied" });
  }
  await report("m1", []);
  assert.deepEqual(await digests("m2"), []);
  await assert.rejects(report("m1", [{ ...tag, tag: "x".repeat(513) }]), { code: "InvalidArgument" });
});

test("project files go to every manager, and to a worker only for a task of their stack", async (t) => {
  const leader = new Leader(t);
  const { digest } = FILES;
  await leader.join("m1", "w1", "w2");
  await leader.report("m1", FILES);
  await addService(leader.store, "s1", { spec: withFiles() });
  assert.deepEqual(await leader.sentWithin(30), []);
  await leader.join("m2", "m3");
  assert.deepEqual(await leader.sentWithin(30), ["m2", "m3"]);
  for (const [nodeId, stack] of Object.entries({ w1: "shop", w2: "bank" })) {
    await addTask(leader.store, stack, {
      nodeId,
      serviceId: "s1",
      spec: withFiles(stack).task,
      desiredState: TaskState.RUNNING,
    });
    assert.equal((await leader.sources.handlers.mayRead({ digest, nodeId }, as("m1"))).allowed, stack === "shop");
  }
  const push = sendImage(
    { ...leader.deps, imageRights: leader.sources },
    { digest, name: "a", nodeRefs: [] },
    as("m1"),
  );
  await assert.rejects(Array.fromAsync(push), /only to the nodes of its tasks/);
});

test("new project files count as stored once a majority of the managers has them", async (t) => {
  const leader = new Leader(t);
  const replicate = (stack: string, dryRun: boolean): Promise<boolean> =>
    replicateFiles(leader.deps, { digest: FILES.digest, stack, dryRun }, signal);
  await leader.join("m1", "m2", "m3", "w1");
  await leader.report("w1", FILES);
  assert.equal(await replicate("shop", true), false);
  await leader.report("m1", FILES);
  assert.deepEqual([await replicate("shop", true), await replicate("bank", true), leader.sent], [true, false, []]);
  leader.failing = ["m2", "m3"];
  await assert.rejects(replicate("shop", false), /majority.*m2: the disk is full/);
  leader.failing = ["m2"];
  assert.equal(await replicate("shop", false), true);
  await leader.down("m1");
  assert.equal(await replicate("shop", true), true);
});

test("a rollback to project files that no node has is rejected", async (t) => {
  const leader = new Leader(t);
  const { locations } = leader.sources;
  const check = (): void =>
    checkRollbackImage({ whyImageIsLost: (image) => locations.whyLost(image) }, { from: webSpec(), to: withFiles() });
  await leader.join("m1");
  assert.throws(check, /that version of \.\/conf: no running node has it/);
  await leader.report("m1", FILES);
  check();
});

const HELD_FILES = [{ id: "files", digests: [FILES.digest], tags: [] }];

test("a worker retains project files only for its tasks, or while too few managers have them", async (t) => {
  const leader = new Leader(t);
  const needs = async (nodeId: string): Promise<number> =>
    (await leader.sources.handlers.needed({ images: HELD_FILES }, as(nodeId))).needs.length;
  await leader.join("m1", "m2", "m3", "w1", "w2");
  await addService(leader.store, "s1", { spec: withFiles() });
  await addTask(leader.store, "t1", {
    nodeId: "w1",
    serviceId: "s1",
    spec: withFiles().task,
    desiredState: TaskState.RUNNING,
  });
  await leader.report("m1", FILES);
  assert.equal(await needs("w2"), 1);
  await leader.report("m2", FILES);
  assert.deepEqual(await Promise.all(["m1", "w1", "w2"].map(needs)), [1, 1, 0]);
});

test("a demotion waits until another manager has the project files", async (t) => {
  const leader = new Leader(t);
  await leader.join("m1", "m2");
  await leader.store.update((tx) => {
    for (const node of tx.nodes.all()) tx.nodes.update({ ...node, spec: NodeSpec.create({ role: NodeRole.MANAGER }) });
  });
  await leader.report("m1", FILES);
  await addService(leader.store, "s1", { spec: withFiles() });
  const demote = (id: string): Promise<void> => awaitFileCopies(leader.deps, id, signal);
  leader.failing = ["m2"];
  await demote("m2");
  await Promise.all([assert.rejects(demote("m1"), /has \.\/conf of stack shop yet/), leader.sentWithin(20)]);
  await Promise.all([demote("m1"), leader.report("m2", FILES), leader.sentWithin(1)]);
});

test("a large seed is needed only until it has filled its volume's one copy", async () => {
  const needs = async (sizeBytes: number, copy: Partial<VolumeCopy>, volumeSingleCopy = true): Promise<number> => {
    const store = memoryStore(new ManualClock());
    const volumeSeed = { digest: FILES.digest, files: { sizeBytes } };
    const mount = Mount.create({ type: Mount_Type.VOLUME, source: "data", volumeSeed, volumeSingleCopy });
    await addService(store, "s1", { spec: webSpec({ mounts: [mount] }) });
    const home = { id: "w1.data", name: "data", nodeId: "w1", homeOf: ["web"], hasData: true, directory: {} };
    await store.update((tx) => tx.volumes.create(withMeta(VolumeCopy.create({ ...home, ...copy }))));
    return neededAmong(store.view(), HELD_FILES).length;
  };
  assert.equal(await needs(1e9, {}), 0);
  const retained = [
    needs(1e6, {}),
    needs(1e9, { hasData: false }),
    needs(1e9, { missing: true }),
    needs(1e9, {}, false),
  ];
  assert.deepEqual(await Promise.all(retained), [1, 1, 1, 1]);
});
