// Tests secrets and configs through the control API and the leader's passes, in a cluster without delays.

import assert from "node:assert/strict";
import { test } from "node:test";
import { getFile, listFiles } from "../../../../manager/lifecycle/secrets/read.ts";
import { createFile, removeFile, setFile, updateFile } from "../../../../manager/lifecycle/secrets/write.ts";
import { type ServiceDeps, createService, findService } from "../../../../manager/lifecycle/services/services.ts";
import { updateService } from "../../../../manager/lifecycle/services/update-service.ts";
import { taskFiles } from "../../../../manager/mechanisms/dispatcher/task-files.ts";
import { seededRandom } from "../../../../proto/base/random.ts";
import { UpdateServiceRequest } from "../../../../proto/gen/control.ts";
import { FileKind } from "../../../../proto/gen/files.ts";
import {
  FileReference,
  FileSpec,
  ReplicatedJob,
  UpdateConfig,
  UpdateConfig_FailureAction,
} from "../../../../proto/gen/specs.ts";
import type { NormalizedServiceSpec, NormalizedTask } from "../../../../proto/model/objects.ts";
import { TaskState } from "../../../../proto/model/task/state.ts";
import { webSpec } from "../../../support/manager/cluster-state.ts";
import { FakeCluster } from "../../../support/clusters/fake-cluster.ts";
import { LOCAL, refusal } from "../../../support/clusters/network-control.ts";

const DB = { kind: FileKind.SECRET, ref: "db" };
const using = (...references: readonly Partial<FileReference>[]): NormalizedServiceSpec =>
  webSpec({ secrets: references.map((reference) => FileReference.create({ name: "db", ...reference })) });
const withImage = (image: string): NormalizedServiceSpec => webSpec({ ...using({}).task.container, image });

/** A cluster with the secret db, which holds "one", a node n1 of this release, and a node of the first release. */
class Site extends FakeCluster {
  readonly deps: ServiceDeps = { store: this.store, random: seededRandom(1) };

  static async open(): Promise<Site> {
    const site = new Site();
    site.addNode("n1");
    await site.add({ name: "db" }, "one");
    return site;
  }

  add(spec: Partial<FileSpec>, text: string, kind: FileKind = FileKind.SECRET): Promise<unknown> {
    return createFile(this.deps, { kind, spec: FileSpec.create(spec), data: Buffer.from(text) }, LOCAL);
  }

  async set(text: string): Promise<boolean> {
    const { unchanged } = await setFile(this.deps, { ...DB, data: Buffer.from(text) }, LOCAL);
    this.settle();
    return unchanged;
  }

  async serve(change: Partial<NormalizedServiceSpec> = {}): Promise<string> {
    const { service } = await createService(this.deps, { spec: { ...using({}), ...change } }, LOCAL);
    this.settle();
    return service?.id ?? "";
  }

  async change(change: Partial<UpdateServiceRequest>): Promise<void> {
    const { id, meta } = findService(this.view, "web");
    await updateService(this.deps, { ...UpdateServiceRequest.create({ id, version: meta.version }), ...change }, LOCAL);
    this.settle();
  }

  /** The file contents that nodes receive for the running tasks. */
  texts(serviceId: string): string {
    const given = ({ id, nodeId }: NormalizedTask): string[] =>
      [...taskFiles(this.view, { nodeId, taskId: id })].map(({ data }) => Buffer.from(data).toString());
    return this.running(serviceId).flatMap(given).sort().join();
  }

  versions(): readonly number[] {
    return getFile(this.view, DB).versions.map(({ number }) => number);
  }
}

test("set replaces tasks one by one; after a rollback a service keeps its version until the next set", async () => {
  const site = await Site.open();
  const id = await site.serve();
  site.afterRun = () => assert.ok(site.running(id).length >= 2);
  assert.equal(await site.set("two"), false);
  assert.equal(site.texts(id), "two,two,two");
  await site.change({ rollbackTo: 0 });
  assert.equal(site.texts(id), "one,one,one");
  const tasks = site.running(id);
  await site.change({ spec: using({}) });
  assert.deepEqual(site.running(id), tasks, "a client without versions changes nothing");
  assert.equal(await site.set("two"), true);
  assert.deepEqual([site.texts(id), site.versions()], ["two,two,two", [1, 2]]);
});

test("of two saves that edited the same version, the second is rejected", async () => {
  const site = await Site.open();
  const id = await site.serve();
  const save = (text: string) => setFile(site.deps, { ...DB, data: Buffer.from(text), replaces: 1 }, LOCAL);
  await save("two");
  await assert.rejects(save("three"), { code: "FailedPrecondition", message: /secret db was changed after/ });
  site.settle();
  assert.equal(site.texts(id), "two,two,two");
});

test("a service that fails with the new version rolls back automatically", async () => {
  const site = await Site.open();
  const id = await site.serve({ update: UpdateConfig.create({ failureAction: UpdateConfig_FailureAction.ROLLBACK }) });
  site.fate = ({ spec }) => (spec.container.secrets[0]?.version === 2 ? TaskState.FAILED : undefined);
  await site.set("bad");
  assert.equal(site.texts(id), "one,one,one");
});

test("more services than fit in a transaction are each updated once, across leader changes", async () => {
  const site = await Site.open();
  for (let n = 0; n < 120; n += 1)
    await site.serve({ name: `s${n}`, mode: { $case: "replicated", value: { replicas: 0 } } });
  await setFile(site.deps, { ...DB, data: Buffer.from("two") }, LOCAL);
  site.run();
  assert.notEqual(getFile(site.view, DB).file?.toUpdate.length, 0);
  site.newLeader();
  site.settle();
  assert.deepEqual(
    getFile(site.view, DB).versions.map(({ services }) => services.length),
    [0, 120],
  );
  assert.ok(site.view.services.all().every(({ revision }) => revision === 2));
});

test("set neither runs a job again nor lets a canary's image spread", async () => {
  const site = await Site.open();
  const job = await site.serve({
    name: "job",
    mode: { $case: "replicatedJob", value: ReplicatedJob.create({ totalCompletions: 1 }) },
  });
  const id = await site.serve();
  await site.change({ spec: withImage("web:2"), canary: 1 });
  for (const text of ["two", "three"]) await site.set(text);
  assert.equal(site.tasksOf(job).length, 1);
  assert.equal(site.service(job).spec.task.container.secrets[0]?.version, 3);
  assert.deepEqual(
    site
      .running(id)
      .map(({ spec }) => spec.container.image)
      .sort(),
    ["web:1", "web:1", "web:2"],
  );
  assert.equal(site.texts(id), "one,one,three");
});

for (const change of ["set", "another canary"])
  test(`a canary is rolled back to its baseline after ${change}`, async () => {
    const site = await Site.open();
    const id = await site.serve();
    await site.change({ spec: withImage("web:2"), canary: 1 });
    await (change === "set" ? site.set("two") : site.change({ spec: withImage("web:3"), canary: 1 }));
    await site.change({ rollbackTo: 0 });
    const images = site.running(id).map(({ spec }) => spec.container.image);
    assert.deepEqual(images, ["web:1", "web:1", "web:1"]);
  });

test("versions are removed when no service can roll back to them, and all are removed with their secret", async () => {
  const site = await Site.open();
  await site.set("two");
  assert.deepEqual(site.versions(), [2]);
  const id = await site.serve();
  for (let n = 3; n <= 13; n += 1) await site.set(`v${n}`);
  assert.deepEqual(site.versions(), [4, 5, 6, 7, 8, 9, 10, 11, 12, 13]);
  site.removeService(id);
  site.settle();
  assert.deepEqual(site.versions(), [13]);
  await removeFile(site.deps, DB, LOCAL);
  site.newLeader();
  site.settle();
  assert.equal(site.view.fileVersions.count(), 0);
});

test("a secret in use cannot be removed, and no service rolls back to a removed one", async () => {
  const site = await Site.open();
  await site.serve();
  const other = await site.serve({ name: "api" });
  await assert.rejects(
    removeFile(site.deps, DB, LOCAL),
    refusal("InvalidArgument", "secret 'db' is in use by the following services: api, web"),
  );
  site.removeService(other);
  await site.change({ spec: webSpec(), canary: 1 });
  await assert.rejects(removeFile(site.deps, DB, LOCAL), /service: web \(until its update is complete\)$/);
  await site.change({ spec: webSpec({ image: "web:2" }) });
  await removeFile(site.deps, DB, LOCAL);
  await assert.rejects(site.change({ rollbackTo: 1 }), /secret not found: db/);
});

test("a node gets only the files of its own tasks", async () => {
  const site = await Site.open();
  const id = await site.serve();
  site.addNode("other");
  assert.deepEqual(
    site.running(id).map(({ nodeId }) => nodeId),
    ["n1", "n1", "n1"],
  );
  const taskId = site.running(id)[0]?.id ?? "";
  const denied = refusal("PermissionDenied", /is not assigned to run this task/);
  assert.throws(() => taskFiles(site.view, { nodeId: "other", taskId }), denied);
  assert.throws(() => taskFiles(site.view, { nodeId: "n1", taskId: "none" }), denied);
  site.scale(id, 0);
  site.run();
  assert.equal(site.view.tasks.get(taskId)?.status.state, TaskState.RUNNING);
  assert.throws(() => taskFiles(site.view, { nodeId: "n1", taskId }), denied);
});

test("a task reports a secret that an unencrypted backup restored without its content", async () => {
  const site = await Site.open();
  await site.set("hush");
  const taskId = site.running(await site.serve())[0]?.id ?? "";
  const { store } = site;
  await store.update((tx) => {
    for (const version of tx.fileVersions.all()) tx.fileVersions.update({ ...version, data: new Uint8Array(0) });
  });
  assert.throws(
    () => taskFiles(store.view(), { nodeId: "n1", taskId }),
    refusal("FailedPrecondition", /tsswarm secret set db/),
  );
});

test("lists and snapshots are chunked to the size of one large config, and lists omit secret contents", async () => {
  const site = await Site.open();
  for (const name of ["a", "b", "c"]) await site.add({ name }, "x".repeat(1_024_000), FileKind.CONFIG);
  const sizes = (kind: FileKind): number[][] =>
    [...listFiles(site.view, { kind, filters: [], withData: true })].map(({ files }) =>
      files.map(({ data }) => data.length),
    );
  assert.deepEqual(sizes(FileKind.CONFIG), [[1_024_000], [1_024_000], [1_024_000]]);
  assert.deepEqual([sizes(FileKind.SECRET), getFile(site.view, DB).data.length], [[[0]], 0]);
  assert.ok([...site.store.save()].every(({ length }) => length < 1_048_576));
});

test("Docker's update changes only labels", async () => {
  const site = await Site.open();
  const version = getFile(site.view, DB).file?.meta?.version ?? 0;
  const request = {
    ...DB,
    version,
    spec: FileSpec.create({ name: "db", labels: { a: "b" } }),
    data: Buffer.from("one"),
  };
  await assert.rejects(updateFile(site.deps, { ...request, data: Buffer.from("two") }), /only updates to Labels/);
  assert.deepEqual((await updateFile(site.deps, request)).spec?.labels, { a: "b" });
  await assert.rejects(updateFile(site.deps, request), /out of sequence/);
});

test("rejects invalid requests with the reason", async () => {
  const site = await Site.open();
  await assert.rejects(site.add({ name: "DB" }, "x"), refusal("AlreadyExists", "secret DB already exists"));
  await assert.rejects(site.add({ name: "a/b" }, "x"), /secret name "a\/b" is not valid/);
  for (const size of [0, 512_001])
    await assert.rejects(site.add({ name: "a" }, "x".repeat(size)), /at most 512000 bytes/);
  await assert.rejects(site.add({ name: "a", templateDriver: "jinja" }, "x"), /only "golang" is supported/);
  await assert.rejects(site.add({ name: "a", templateDriver: "golang" }, "{{x}}"), /not a valid template/);
  await assert.rejects(site.serve(using({ name: "other" })), /secret not found: other/);
  await assert.rejects(site.serve(using({ version: 7 })), /has no version 7/);
  await assert.rejects(site.serve(using({ uid: "www" })), /uid "www" is not valid/);
  await assert.rejects(site.serve(using({ target: "../.." })), /must name a file/);
  await assert.rejects(
    site.serve(using({}, { target: "/run//secrets/db" })),
    /conflicting target: '\/run\/secrets\/db'/,
  );
});
