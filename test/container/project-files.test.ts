// Project files from the client's disk to a node's image store, on to another node, and until they are removed.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import * as fs from "node:fs";
import { createServer } from "node:net";
import { test } from "node:test";
import type { ClusterNeeds } from "../../agent/image/cleanup/service-images.ts";
import type { Origin } from "../../agent/image/content.ts";
import { ImageProvider, type RequestedImage } from "../../agent/image/provide.ts";
import type { ImageStore } from "../../agent/image/store/image-store.ts";
import { type PackedFiles, packFiles } from "../../deploy/client/operations/up/pack-files.ts";
import { decodeBackup, encodeWithAttachments } from "../../manager/features/state-backup/format.ts";
import { filesToAttach, loadFiles, missingFiles } from "../../manager/features/state-backup/project-files.ts";
import { systemClock } from "../../proto/base/clock.ts";
import { silentLogger } from "../../proto/base/log.ts";
import { Mount, Mount_Type, MountedImage } from "../../proto/gen/specs.ts";
import { mountedImageOf } from "../../proto/model/image/mounted-images.ts";
import { FILES_BYTES_MAX } from "../../proto/model/image/project-files.ts";
import { type Files, writeFiles } from "../compose/support/files.ts";
import { ON_TMPFS } from "../support/storage-driver.ts";
import { openStore, pieces, scratch, signal, statuses } from "./support/image-archives.ts";
import { ImageCluster, restore } from "./support/image-cluster.ts";

/** Returns a directory in a new project. */
function conf(files: Files = { key: "secret" }): string {
  const dir = `${scratch()}/conf`;
  writeFiles(dir, files);
  return dir;
}

function upload(store: ImageStore, scanned: PackedFiles, stack = "shop"): Promise<string> {
  return store.files.store({ stack, archiveHash: scanned.archiveHash }, scanned.archive(), signal);
}

async function unpacked(scanned: PackedFiles): Promise<string> {
  const { store } = await openStore();
  return `${(await store.resolve(await upload(store, scanned))).layers[0]}/files`;
}

function list(dir: string, format: string): readonly string[] {
  const text = execFileSync("find", [dir, "!", "-type", "s", "-printf", `${format}\\0`], { encoding: "latin1" });
  return text.split("\0").slice(0, -1).sort();
}

test("a linked directory arrives with its names, modes, owners, times and links, but without sockets", async () => {
  const dir = conf({
    "./": { mode: 0o750, owner: 501 },
    run: { text: "#!/bin/sh", mode: 0o4755 },
    key: { text: "k".repeat(300_000), mode: 0o600, owner: 3_000_000 },
    "empty/": { mode: 0o1777 },
    [`a b\n/é\\${"x".repeat(200)}`]: "",
    outside: { link: "../missing" },
    loop: { link: "." },
    "../link": { link: "conf" },
  });
  fs.writeFileSync(Buffer.from(`${dir}/\xff`, "latin1"), "not UTF-8");
  fs.linkSync(`${dir}/key`, `${dir}/same`);
  fs.utimesSync(`${dir}/run`, 1e9, 1e9);
  execFileSync("mkfifo", [`${dir}/pipe`]);
  await using server = createServer().listen(`${dir}/socket`);
  await once(server, "listening");
  const scanned = await packFiles(`${dir}/../link`);
  assert.partialDeepStrictEqual(scanned, { bytes: 300_018, skipped: [`${dir}/socket`] });
  const [copy, format] = [await unpacked(scanned), "%P %y %m %U:%G %Ts %n %l"];
  assert.deepEqual(list(copy, format), list(dir, format));
  assert.equal(fs.readFileSync(`${copy}/same`, "utf8"), "k".repeat(300_000));
  for (const name of ["pipe", "socket"]) await assert.rejects(packFiles(`${dir}/${name}`), /only on its own host/);
});

test("the content ignores times and who checked the project out, and nothing else", async () => {
  const after = async (script: string): Promise<string> => {
    const cwd = conf({ a: "1", l: { link: "a" } });
    execFileSync("sh", ["-ec", script], { cwd });
    return (await packFiles(cwd)).content;
  };
  const same = ["true", "touch -d 2001-01-01 a .", "chown -R 501:20 ..; chmod -R g+w ."];
  const different = ["true", "printf 2 >a", "chmod +x a", "chown 9 a", "chgrp 9 a", "mv a b", "mkdir d", "ln -sf b l"];
  assert.equal(new Set(await Promise.all(same.map(after))).size, 1);
  assert.equal(new Set(await Promise.all(different.map(after))).size, different.length);
});

test("an excluded path leaves an empty mount point", async () => {
  const dir = conf({ "data/rows": "1", file: "2", l: { link: "data" } });
  const scanned = await packFiles(dir, { exclude: ["data", "file", "a/b", "l/x", "../y"].map((to) => `${dir}/${to}`) });
  assert.equal(scanned.bytes, 0);
  assert.deepEqual(list(await unpacked(scanned), "%y %P"), ["d ", "d a", "d a/b", "d data", "f file", "l l"]);
});

test("files from macOS belong to root, and any user may write to those that are not private", async () => {
  const [shared, own] = [0o644, 0o600].map((mode) => ({ mode, owner: 501 }));
  const dir = conf({ "./": { mode: 0o755, owner: 501 }, db: { ...shared }, "my.cnf": { ...shared }, key: { ...own } });
  Object.defineProperty(process, "platform", { value: "darwin" });
  const scanned = await packFiles(dir, { isWritable: true }).finally(() =>
    Object.defineProperty(process, "platform", { value: "linux" }),
  );
  assert.deepEqual(scanned.rootOnly, [`${dir}/key`]);
  assert.deepEqual(list(await unpacked(scanned), "%m %U %P"), ["600 0 key", "644 0 my.cnf", "666 0 db", "777 0 "]);
});

test("missing, reserved, unreadable and oversized files are rejected before anything is sent", async () => {
  const dir = conf({ "../": { mode: 0o755 }, key: { text: "k", mode: 0o600 } });
  await assert.rejects(packFiles(`${dir}/none`), { code: "NotFound" });
  await assert.rejects(packFiles(conf({ ".wh.a": "" })), /rename .*conf\/\.wh\.a/);
  process.seteuid?.(501);
  await assert.rejects(packFiles(dir), /conf\/key.*make it readable/).finally(() => process.seteuid?.(0));
  fs.truncateSync(`${dir}/key`, FILES_BYTES_MAX + 1);
  await assert.rejects(packFiles(dir), /larger than 10 ?GiB/);
});

test("files that change after the scan, or have too many entries, are not stored", async () => {
  const { store } = await openStore();
  for (const [script, error] of [
    ["echo more >>key", /key changed while it was being read/],
    [": >key", /key was truncated/],
    ["rm key", /key.*stop the program/],
    ["cp -p key ../old; printf SECRET >key; touch -r ../old key", /changed while they were being sent/],
  ] as const) {
    const cwd = conf();
    const scanned = await packFiles(cwd);
    execFileSync("sh", ["-ec", script], { cwd });
    await assert.rejects(upload(store, scanned), error);
  }
  const options = { reference: "", message: "", config: {}, entriesMax: 1 };
  await assert.rejects(statuses(store.importTar(options, (await packFiles(conf())).archive(), signal)), /1 entries/);
  assert.deepEqual(await store.list(), []);
});

test("a stack's repeated upload is the same image, and another stack's shares no layer with it", async () => {
  const [{ store }, scanned] = [await openStore(), await packFiles(conf())];
  assert.equal(await upload(store, scanned), await upload(store, scanned));
  await upload(store, scanned, "bank");
  assert.equal(new Set((await store.list()).flatMap(({ layers }) => layers)).size, 2);
});

test("a node of another architecture gets them from peers only, and only as their stack's files", async () => {
  const [{ store }, other] = [await openStore(), await openStore(undefined, { architecture: "arm64" })];
  const digest = await upload(store, await packFiles(conf()));
  const origins: Origin[] = [];
  const noRegistry = (): never => assert.fail("a registry was used");
  const provider = new ImageProvider({
    images: other.store,
    registries: { resolve: noRegistry, origin: noRegistry },
    loginsFor: noRegistry,
    peers: { begin: () => () => undefined, origins: () => Promise.resolve(origins), whyNoSource: () => "" },
    clock: systemClock,
    logger: silentLogger,
  });
  const provide = (wanted: RequestedImage) => provider.provide(wanted, () => undefined, signal);
  const filesOf = (stack: string): RequestedImage =>
    mountedImageOf({ source: "./conf", image: MountedImage.create({ digest, files: { path: "./conf", stack } }) });
  await assert.rejects(provide(filesOf("shop")), { code: "Unavailable", message: /\.\/conf are unavailable/ });
  origins.push({
    name: "m1",
    repository: undefined,
    manifest: (wanted) => store.manifest(wanted),
    blob: (blob, ...rest) => store.blob(blob.digest, ...rest),
  });
  const { id, layers } = await provide(filesOf("shop"));
  assert.equal(fs.readFileSync(`${layers[0]}/files/key`, "utf8"), "secret");
  await assert.rejects(provide(filesOf("bank")), /not stored for stack bank/);
  for (const image of [id, id.slice(7, 9), `web@${digest}`])
    await assert.rejects(provide({ image }), /holds a stack's/);
});

test("they are removed an hour after the last need, and never while no manager responds", async () => {
  let [nowMs, state] = [Date.now(), "unneeded"];
  const need = { service: "web", image: "web", digest: "", forRollback: true };
  const needed: ClusterNeeds = (held) =>
    Promise.resolve(
      state === "unknown" ? state : held.flatMap(({ id }) => (state === "needed" ? { ...need, id } : [])),
    );
  const { dir, store } = await openStore(undefined, { needed, clock: { ...systemClock, now: () => nowMs } });
  await upload(store, await packFiles(conf()));
  const countAfter = async (minutes: number, next: string): Promise<number> => {
    [nowMs, state] = [nowMs + minutes * 60_000, next];
    await store.clean(signal);
    return (await store.list()).length;
  };
  assert.equal(await countAfter(59, "unneeded"), 1);
  assert.equal(await countAfter(600, "unknown"), 1);
  assert.equal(await countAfter(600, "needed"), 1);
  assert.equal(await countAfter(59, "unneeded"), 1);
  assert.equal(await countAfter(1, "unneeded"), 0);
  assert.throws(() => execFileSync("grep", ["-rq", "secret", dir]), { status: 1 });
});

/** Deploys a small and a large directory, which only m2 has. */
async function deployed(): Promise<{ cluster: ImageCluster; assertOn: (store: ImageStore) => Promise<void> }> {
  const cluster = await ImageCluster.open("m1", "m2");
  const contents = new Map<string, string>();
  for (const [path, key] of Object.entries({ "./small": "secret", "./large": "secret".repeat(100_000) })) {
    const digest = await upload(cluster.on("m2"), await packFiles(conf({ key })));
    const mount = Mount.create({ type: Mount_Type.IMAGE, image: { digest, files: { path, stack: "shop" } } });
    await cluster.deploy({ image: "web:1", mounts: [mount] });
    contents.set(digest, key);
  }
  const assertOn = async (store: ImageStore): Promise<void> => {
    for (const [digest, key] of contents)
      assert.equal(fs.readFileSync(`${(await store.resolve(digest)).layers[0]}/files/key`, "utf8"), key);
  };
  return { cluster, assertOn };
}

test("a repository shows neither their data nor their layers' digests, and has a file only for a large one", async () => {
  const { assertOn, cluster } = await deployed();
  const [backup, { store }] = [await cluster.backUp(), await openStore()];
  const layers = (await cluster.on("m2").list()).flatMap((image) => image.layers.map((digest) => digest.slice(7)));
  const names = fs.readdirSync(backup.dir);
  assert.equal(names.length, 2);
  for (const name of names)
    for (const hidden of ["secret", ...layers])
      assert.ok(!(name + fs.readFileSync(`${backup.dir}/${name}`, "latin1")).includes(hidden), hidden);
  assert.match((await restore(store, { ...backup, filesKey: "other" })).join(), /does not match/);
  assert.deepEqual(await restore(store, backup), ["", ""]);
  await assertOn(store);
});

test("a backup file restores them on any architecture, and a damaged one costs only itself", async () => {
  const { assertOn, cluster } = await deployed();
  const view = cluster.store.view();
  const files = filesToAttach(view, cluster.on("m2"), signal);
  const header = { clusterId: "c", index: 1, createdAtMs: 1 };
  const file = Buffer.concat(await Array.fromAsync(encodeWithAttachments(header, [], files)));
  const restored = async (bytes: Buffer): Promise<ImageStore> => {
    const { store } = await openStore(undefined, { architecture: "arm64" });
    await decodeBackup(pieces(bytes), (each) =>
      loadFiles({ imageExporter: store, logger: silentLogger }, each, signal),
    );
    return store;
  };
  await assertOn(await restored(file));
  for (const end of [-4, -300_000]) await assert.rejects(restored(file.subarray(0, end)), /it is truncated/);
  file.write("X", file.indexOf("secret"));
  assert.equal(missingFiles(view, (await restored(file)).digests()), "./small of stack shop");
});

test("neither uploads nor copies from other nodes leave the disk nearly full", async (t) => {
  const disk = scratch();
  execFileSync("mount", ["-t", "tmpfs", "-o", "size=8m", "tmpfs", disk]);
  t.after(() => execFileSync("umount", ["-l", disk]));
  const [{ store }, { store: other }] = [await openStore(`${disk}/images`, ON_TMPFS), await openStore()];
  const full = { code: "ResourceExhausted", message: /not enough disk space for project files/ };
  const many = await packFiles(conf(Object.fromEntries(Array.from({ length: 1_500 }, (_, at) => [`f${at}`, "x"]))));
  await assert.rejects(upload(store, many), full);
  await assert.rejects(statuses(store.load(other.save([await upload(other, many)], signal), signal)), full);
  const scanned = await packFiles(conf({ key: "k".repeat(300_000) }));
  await assert.rejects(async () => {
    for (let stack = 0; stack < 20; stack++) await upload(store, scanned, `s${stack}`);
  }, full);
  const { bavail, blocks } = fs.statfsSync(disk);
  assert.ok(bavail > blocks / 10 && (await store.list()).length > 3);
  await store.close();
});
