// Which images a backup of the cluster's state includes, and how they are loaded again.

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { Readable } from "node:stream";
import { test } from "node:test";
import { digestHex } from "../../agent/image/image-config.ts";
import { recoveryHandlers } from "../../deploy/daemon/grpc/recovery-handlers.ts";
import { encryptBackup } from "../../manager/features/state-backup/encryption.ts";
import { decodeBackup, encodeBackup } from "../../manager/features/state-backup/format.ts";
import { SwarmError } from "../../proto/base/errors.ts";
import { systemRandom } from "../../proto/base/random.ts";
import { RepositoryRequest } from "../../proto/gen/local.ts";
import { Mount, Mount_Type } from "../../proto/gen/specs.ts";
import { parseImageReference } from "../../proto/model/image/reference.ts";
import { imageWithDigest } from "../../proto/model/image/service-image.ts";
import type { Repositories, StoredBackup } from "../../proto/model/volume/repository.ts";
import { LOCAL } from "../support/clusters/network-control.ts";
import { assertClean, load, openStore, refused, signal } from "./support/image-archives.ts";
import { type Backup, ImageCluster, restore } from "./support/image-cluster.ts";
import { dockerArchive, hex, upper, webOne } from "./support/image-recipes.ts";

test("it has the running release, the rollback target and mounted images, but none that a registry has", async () => {
  const cluster = await ImageCluster.open("m1", "m2");
  const good = await cluster.build("m1", { image: "shop-web:latest", stacks: ["shop"] });
  const crashed = await cluster.build("m1", { image: "shop-web:latest", stacks: ["shop"] });
  const assets = await cluster.build("m2", { image: "assets:1", stacks: ["*"] });
  const pushed = await cluster.build("m1", { image: "registry.example/api:1" });
  await cluster.on("m1").pushed(pushed.image, parseImageReference(pushed.image), pushed.imageDigest);
  await cluster.build("m1", { image: "unused:1" });
  await cluster.deploy(good, crashed);
  const mount = Mount.create({ type: Mount_Type.IMAGE, source: assets.image, image: { digest: assets.imageDigest } });
  await cluster.deploy({ ...pushed, mounts: [mount] });
  const backup = await cluster.backUp();
  const names = [assets, good, crashed].map(imageWithDigest).sort().join(", ");
  assert.deepEqual(backup.warnings, [
    `the backup has no images other than ${names}, which no registry is known to have`,
  ]);

  const { store } = await openStore();
  assert.deepEqual(await restore(store, backup), ["", "", ""]);
  assert.deepEqual(new Set(store.digests()), new Set([assets, good, crashed].map(({ imageDigest }) => imageDigest)));
  assert.partialDeepStrictEqual(store.inventoryTags(), [
    { tag: "assets:1", digest: assets.imageDigest, stacks: ["*"], isLocal: true },
    { tag: "shop-web:latest", digest: good.imageDigest, stacks: ["shop"], isLocal: true },
  ]);

  await store.tag("assets:1", "shop-web");
  await restore(store, {
    ...backup,
    read: (digest) => (digest === backup.catalog ? backup.read(digest) : assert.fail("it is loaded")),
  });
  assert.equal((await store.find("shop-web"))?.digest, assets.imageDigest, "a repeated load moves no tag");
});

test("an image that no node provides is taken from the previous backup, or else reported", async () => {
  const cluster = await ImageCluster.open("m1", "m2", "w1");
  const app = await cluster.build("m2", { image: "app:1" });
  await cluster.deploy(app);
  const first = await cluster.backUp();
  await cluster.on("m1").remove(app.imageDigest, { force: true }, signal);
  await cluster.setDown("m2", true);
  cluster.newLeader();
  assert.match((await cluster.backUp()).warnings.join(), /^image app:1@\S+ is NOT in the backup: no running node/);
  assert.deepEqual((await cluster.backUp(first)).warnings, first.warnings);
  await cluster.deploy({ image: (await cluster.build("w1", { image: "edge:1" })).image });
  assert.match((await cluster.backUp()).warnings.join(), /only workers have named are NOT in the backup \(edge:1\)/);
  assert.deepEqual((await cluster.backUp(first)).missingImages, [{ digest: "", name: "edge:1", backupId: "" }]);
});

test("a changed layer fails only its image, and a changed catalog is rejected", async () => {
  const cluster = await ImageCluster.open("m1");
  for (const image of ["a:1", "b:1"]) await cluster.deploy(await cluster.build("m1", { image }));
  const backup = await cluster.backUp();
  const edit = (digest: string, text: RegExp, to: string): void => {
    const path = `${backup.dir}/${digestHex(digest)}`;
    writeFileSync(path, readFileSync(path, "latin1").replace(text, to), "latin1");
  };
  edit((await cluster.on("m1").inspect("a:1")).layers[0] ?? "", /build/, "other");
  const { store } = await openStore();
  assert.match((await restore(store, backup)).join("|"), /does not match its digest \(from the backup\)\|$/);
  assert.deepEqual(
    (await store.list()).map(({ tags }) => tags),
    [["b:1"]],
  );
  edit(backup.catalog, /"stacks":\[\]/, '"stacks":["*"]');
  await refused(restore(store, backup), /does not match its digest/);
});

test("a damaged copy is not backed up", async () => {
  const { dir, store } = await openStore();
  await load(store, dockerArchive([webOne]));
  const { digest } = await store.inspect("web:1");
  const images = [{ digest, name: "web:1", tags: [] }];
  // The files are hard links to the store's own.
  await store.export(images, (links) => writeFile(`${links.dir}/${hex(upper)}`, Buffer.alloc(upper.length)), signal);
  const { failures } = await store.export(images, (done) => Promise.resolve(done), signal);
  assert.match(failures.get(digest) ?? "", /damaged/);
  assertClean(dir);
});

test("the backup with an image's last copy is remembered until it can be read", async () => {
  const cluster = await ImageCluster.open("m1", "m2");
  const app = await cluster.build("m2", { image: "app:1" });
  await cluster.deploy(app);
  const first = await cluster.backUp();
  await cluster.on("m1").remove(app.imageDigest, { force: true }, signal);
  await cluster.setDown("m2", true);
  let reads = 0;
  const read = (digest: string): AsyncIterable<Uint8Array> => {
    if (++reads <= 2) throw new SwarmError("Unavailable", "no route");
    return first.read(digest);
  };
  const third = await cluster.backUp(await cluster.backUp({ ...first, read }));
  assert.deepEqual(third.missingImages, [{ digest: app.imageDigest, name: "app:1", backupId: first.dir }]);
  const { missingImages, warnings } = await cluster.backUp(third);
  assert.deepEqual([missingImages, warnings], [[], first.warnings]);
});

test("a recovery takes a missing image from the earlier backup, or reports it", async () => {
  const cluster = await ImageCluster.open("m1", "m2");
  const app = await cluster.build("m2", { image: "app:1", stacks: ["shop"] });
  await cluster.deploy(app);
  const first = await cluster.backUp();
  await cluster.on("m1").remove(app.imageDigest, { force: true }, signal);
  await cluster.setDown("m2", true);
  assert.equal((await cluster.backUp()).missingImages.length, 1, "also without an earlier backup");
  const second = await cluster.backUp({ ...first, read: () => first.read(app.imageDigest) });
  const { store } = await openStore();
  const recover = (...backups: readonly Backup[]): Promise<string[]> => {
    const byId = (id: string): Backup => backups.find(({ dir }) => dir === id) ?? assert.fail(id);
    const listed = backups.map(({ dir }) => ({ id: dir }) as StoredBackup);
    const repositories: Partial<Repositories> = {
      list: () => Promise.resolve({ backups: listed, isTruncated: false }),
      fetchBlob: (_, { backupId, digest }) => byId(backupId).read(digest),
      fetchState: (_, id) => {
        const header = { ...byId(id), imageCatalog: byId(id).catalog, clusterId: "c1", index: 1, createdAtMs: 1 };
        return encryptBackup(encodeBackup(header, []), "hush", systemRandom);
      },
    };
    const request = RepositoryRequest.create({ repository: { url: "/b" }, passphrase: "hush", backupRef: second.dir });
    const loaded = recoveryHandlers(repositories as Repositories, store).loadBackupImages(request, LOCAL);
    return Array.fromAsync(loaded, ({ error }) => error);
  };
  assert.match((await recover(second)).join(), /the backup lacks it/);
  assert.deepEqual(await recover(second, first), [""]);
  assert.partialDeepStrictEqual(store.inventoryTags(), [{ tag: "app:1", digest: app.imageDigest, stacks: ["shop"] }]);
});

test("an image that is deployed while the backup runs is included", async (t) => {
  const cluster = await ImageCluster.open("m1");
  await cluster.deploy(await cluster.build("m1", { image: "app:1" }));
  const late = await cluster.build("m1", { image: "late:1" });
  const leader = cluster.on("m1");
  const deployFirst: typeof leader.export = (...args) => cluster.deploy(late).then(() => leader.export(...args));
  t.mock.method(leader, "export", deployFirst, { times: 1 });
  assert.deepEqual(await restore((await openStore()).store, await cluster.backUp()), ["", ""]);
});

test("a rollback target that no node or backup has only gets a warning", async () => {
  const cluster = await ImageCluster.open("m1", "w1");
  const old = await cluster.build("m1", { image: "app:1" });
  const app = await cluster.build("m1", { image: "app:2" });
  await cluster.deploy(app, old);
  await cluster.deploy(app, { image: (await cluster.build("w1", { image: "edge:1" })).image });
  const first = await cluster.backUp();
  await cluster.on("m1").remove(old.imageDigest, { force: true }, signal);
  const unread = await cluster.backUp({ ...first, read: () => first.read(app.imageDigest) });
  assert.partialDeepStrictEqual(unread.missingImages, [{ name: "app:1", backupId: first.dir }]);
  const lacking = { ...unread, missingImages: unread.missingImages.map((each) => ({ ...each, backupId: "" })) };
  for (const previous of [undefined, await cluster.backUp(), lacking]) {
    const backup = await cluster.backUp(previous);
    assert.deepEqual(backup.missingImages, []);
    assert.match(backup.warnings.join(), /app:1@\S+ is NOT in the backup: no running node.*edge:1/);
    assert.deepEqual(await restore((await openStore()).store, backup), [""]);
  }
});

test("a backup can be read however much is missing from it", async () => {
  const image = { digest: `sha512:${"a".repeat(128)}`, name: "n".repeat(100), backupId: "b".repeat(64) };
  const header = { clusterId: "c1", index: 1, createdAtMs: 1, missingImages: Array.from({ length: 500 }, () => image) };
  assert.deepEqual((await decodeBackup(Readable.from(encodeBackup(header, [])))).missingImages?.[0], image);
});
