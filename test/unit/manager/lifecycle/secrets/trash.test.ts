// Tests the trash of secrets and configs that belong to no stack.

import assert from "node:assert/strict";
import { test } from "node:test";
import { currentVersion, findFile } from "../../../../../manager/mechanisms/secret-store/stored.ts";
import { FileSpec } from "../../../../../proto/gen/specs.ts";
import { RestoreTrashRequest } from "../../../../../proto/gen/trash-control.ts";
import { TrashedObject } from "../../../../../proto/gen/trashed-stacks.ts";
import { MIGRATION_LABEL } from "../../../../../proto/model/migration-record.ts";
import { FILE_KINDS, FILE_KIND_NAMES, type FileKindName } from "../../../../../proto/model/secrets/files.ts";
import { withMeta } from "../../../../../proto/model/service/stack.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { RouteCluster } from "../../../../support/clusters/route-cluster.ts";
import { Bench } from "../../control/users/deployer/support/bench.ts";

/** Its methods act on the secret or config "key". */
class Cluster extends RouteCluster {
  create(noun: FileKindName, text: string, labels: Readonly<Record<string, string>> = {}): Promise<unknown> {
    const spec = FileSpec.create({ name: "key", labels });
    return this.control.createFile({ kind: FILE_KINDS[noun], spec, data: Buffer.from(text) }, LOCAL);
  }

  set(noun: FileKindName, text: string): Promise<unknown> {
    return this.control.setFile({ kind: FILE_KINDS[noun], ref: "key", data: Buffer.from(text) }, LOCAL);
  }

  content(noun: FileKindName): string {
    const { view } = this.fake;
    return Buffer.from(currentVersion(view, findFile(view, noun, "key"))?.data ?? []).toString();
  }

  /** The numbers of items and of copies. */
  trashed(): readonly number[] {
    this.fake.settle();
    return [this.fake.view.trashItems.count(), this.fake.view.trashedObjects.count()];
  }
}

for (const noun of FILE_KIND_NAMES)
  test(`a removed ${noun} can be restored, and a service can then roll back to it`, async () => {
    const cluster = new Cluster();
    await cluster.create(noun, "hush");
    await cluster.accepts(`service create --name web --${noun} key good:1`);
    await cluster.accepts(`service update --${noun}-rm key web`);
    cluster.fake.settle();
    await cluster.accepts(`${noun} rm key`);
    cluster.fake.settle();
    assert.equal((await cluster.run("trash ls --format {{.Kind}}:{{.Name}}")).out, `${noun}:key\n`);
    assert.doesNotMatch((await cluster.run("trash ls --format json")).out, /hush/);
    await cluster.accepts("trash restore key");
    assert.deepEqual([cluster.content(noun), cluster.trashed()], ["hush", [0, 0]]);
    await cluster.accepts("service rollback -d --to 1 web");
  });

test("overwritten content can be restored once the name is free, and a purge deletes it", async () => {
  const cluster = new Cluster();
  await cluster.create("secret", "old");
  await cluster.set("secret", "new");
  const id = cluster.fake.view.trashItems.all()[0]?.id;
  await cluster.rejects(`trash restore ${id}`, /another secret key exists/);
  await cluster.accepts("secret rm key");
  await cluster.accepts(`trash restore ${id}`);
  assert.equal(cluster.content("secret"), "old");
  await cluster.control.purgeTrash({ itemIds: cluster.fake.view.trashItems.all().map((item) => item.id) }, LOCAL);
  assert.deepEqual(cluster.trashed(), [0, 0]);
});

test("neither the record of a migration nor a service without a stack goes to the trash", async () => {
  const cluster = new Cluster();
  await cluster.create("config", "prepare", { [MIGRATION_LABEL]: "shop" });
  await cluster.set("config", "copy");
  await cluster.accepts("config rm key");
  await cluster.accepts("service create --name web good:1");
  await cluster.control.removeService({ ref: "web" }, LOCAL);
  assert.deepEqual(cluster.trashed(), [0, 0]);
});

test("a full trash rejects new secrets, but not a removal or a restore", async () => {
  const cluster = new Cluster();
  await cluster.create("secret", "hush");
  const data = new Uint8Array(1e6);
  for (let at = 0; at < 135; at += 1)
    cluster.fake.commit((tx) => tx.trashedObjects.create(withMeta(TrashedObject.create({ id: `big${at}`, data }))));
  await cluster.accepts("secret rm key");
  await assert.rejects(cluster.create("secret", "other"), { code: "ResourceExhausted", message: /^no secret or/ });
  await cluster.accepts("trash restore key");
});

test("a deployer cannot restore a secret without a stack", async () => {
  const { ci, control } = await Bench.open();
  const kind = FILE_KINDS.secret;
  await control.createFile({ kind, spec: FileSpec.create({ name: "key" }), data: Buffer.from("hush") }, LOCAL);
  await control.removeFile({ kind, ref: "key" }, LOCAL);
  await assert.rejects(ci.restoreTrash(RestoreTrashRequest.create({ ref: "key" }), LOCAL), { code: "NotFound" });
});
