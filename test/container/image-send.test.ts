// Exports images to a registry or an archive, repacking layers whose original form is no longer stored.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import type { ImageStore, OutgoingImage } from "../../agent/index.ts";
import { parseImageReference } from "../../proto/model/image/reference.ts";
import { digestOf, FakeOrigin, OCI } from "../support/agent/fake-origin.ts";
import { bytesOf, load, openStore, pull, refused, scratch, signal } from "./support/image-archives.ts";
import { base, dockerArchive, upper, webOne, webTwo } from "./support/image-recipes.ts";

/**
 * Receives the image as a registry does: content must arrive before references to it, with the declared digest and
 * size.
 */
async function taken(image: OutgoingImage): Promise<FakeOrigin> {
  const registry = new FakeOrigin();
  for (const blob of image.blobs) {
    const { descriptor } = blob;
    const bytes = await bytesOf(blob.read());
    assert.deepEqual([digestOf(bytes), bytes.length], [descriptor.digest, descriptor.sizeBytes]);
    registry.blobs.set(descriptor.digest, bytes);
  }
  for (const { bytes, descriptor } of image.manifests) {
    const {
      config,
      layers = [],
      manifests = [],
    } = JSON.parse(Buffer.from(bytes).toString()) as Record<string, never[]>;
    for (const { digest } of [config ?? [], layers, manifests].flat()) assert.ok(registry.blobs.has(digest), digest);
    registry.blobs.set(descriptor.digest, bytes);
    registry.types.set(descriptor.digest, descriptor.mediaType);
  }
  assert.equal(image.manifests.at(-1)?.descriptor.digest, image.root.digest);
  return registry;
}

/** Reads a file of the image from whichever layer has it. */
function fileOf(layers: readonly string[], path: string): string {
  return execFileSync("sh", ["-c", `cat ${layers.map((layer) => `${layer}/${path}`).join(" ")} 2>/dev/null || true`], {
    encoding: "utf8",
  });
}

test("a pulled image is exported with the same digests and with sources for cross-repository mounts", async () => {
  const { store } = await openStore();
  const registry = new FakeOrigin();
  const manifest = registry.image([base, upper]);
  const index = registry.add(
    {
      schemaVersion: 2,
      mediaType: OCI.index,
      manifests: [{ ...manifest, platform: { os: "linux", architecture: "amd64" } }],
    },
    OCI.index,
  );
  await pull(store, { root: index, origins: [registry] });
  const out = await store.outgoing("registry.example/web:1", signal);
  assert.deepEqual([out.root.digest, out.notes], [index.digest, []]);
  assert.deepEqual((await taken(out)).blobs, registry.blobs);
  assert.deepEqual(out.blobs[0]?.repositories, ["registry.example/web"]);
  await refused(store.outgoing("nope", signal), /No such image/, "NotFound");
});

test("exports only the local platform of a multi-platform image, and reports that", async () => {
  const { store } = await openStore();
  const registry = new FakeOrigin();
  const manifest = registry.image([base]);
  const manifests = [manifest, registry.image([upper], { architecture: "arm64" })];
  const root = registry.add({ schemaVersion: 2, mediaType: OCI.index, manifests }, OCI.index);
  await pull(store, { root, origins: [registry] });
  const out = await store.outgoing("registry.example/web:1", signal);
  assert.equal(out.root.digest, manifest.digest);
  assert.match(out.notes?.join() ?? "", /only the available single-platform image was pushed: .* -> /);
  await taken(out);
  await store.tag("registry.example/web:1", "own.example/web:1");
  await store.pushed("own.example/web:1", parseImageReference("own.example/web:1"), out.root.digest);
  const { digest, repoDigests } = await store.inspect("own.example/web:1");
  assert.equal(digest, manifest.digest, "what that registry has");
  assert.deepEqual([...repoDigests].sort(), [
    `own.example/web@${manifest.digest}`,
    `registry.example/web@${root.digest}`,
  ]);
  assert.equal((await store.find(root.digest))?.digest, manifest.digest);
});

test("compresses an archive's plain layers deterministically for a registry", async () => {
  const { store } = await openStore();
  await load(store, dockerArchive([webOne]));
  const { digest } = await store.inspect("web:1");
  const out = await store.outgoing("web:1", signal);
  const registry = await taken(out);
  const layers = out.blobs.filter(({ descriptor }) => descriptor.mediaType.endsWith("tar.gzip"));
  assert.deepEqual(
    layers.map(({ descriptor }) => gunzipSync(registry.blobs.get(descriptor.digest) ?? Buffer.alloc(0))),
    webOne.layers,
  );
  assert.equal((await store.inspect("web:1")).digest, digest, "here it is called as before");
  assert.equal((await store.outgoing("web:1", signal)).root.digest, out.root.digest);
  const elsewhere = await openStore();
  await load(elsewhere.store, dockerArchive([webOne]));
  assert.equal((await elsewhere.store.inspect("web:1")).digest, digest, "the same archive is the same image anywhere");
  await store.pushed("web:1", parseImageReference("registry.example/team/web:1"), out.root.digest);
  assert.deepEqual((await store.inspect("web:1")).repoDigests, [`registry.example/team/web@${out.root.digest}`]);
  // From now on the name resolves to the pushed digest, and the registry is authoritative for it.
  const found = { id: (await store.inspect("web:1")).id, digest: out.root.digest };
  assert.deepEqual(await store.find("web:1"), { ...found, from: "registry" });
  assert.equal((await store.find(digest))?.id, found.id, "services that name the other digest still find it");
});

/** A store as an earlier release leaves it, without the images' original blobs. */
async function forgotten(...archives: readonly Buffer[]): Promise<ImageStore> {
  const { store, dir } = await openStore();
  for (const archive of archives) await load(store, archive);
  await store.close();
  rmSync(join(dir, "content"), { recursive: true });
  return (await openStore(dir)).store;
}

test("an image loaded by an earlier release is repacked with a notice, and runs the same elsewhere", async () => {
  const store = await forgotten(dockerArchive([webOne]));
  const before = await store.inspect("web:1");
  assert.equal(before.digest, "");
  const out = await store.outgoing("web:1", signal);
  assert.match(out.notes?.join() ?? "", /repacked.*different ID and digest/);
  const registry = await taken(out);
  const elsewhere = await openStore();
  await pull(elsewhere.store, { root: out.root, origins: [registry] });
  const { config, layers } = await elsewhere.store.resolve(out.root.digest);
  assert.deepEqual(config.config, { Cmd: ["/a"], Labels: { l: "1" } });
  assert.equal(fileOf(layers, "etc/upper"), "upper");
  assert.deepEqual((await store.outgoing("web:1", signal)).notes, [], "it is kept as it went");
  assert.equal((await store.find(out.root.digest))?.id, before.id);
});

test("a saved image is a docker archive and an OCI layout, and has the same digests wherever it is loaded", async () => {
  const { store } = await openStore();
  await load(store, dockerArchive([webOne, webTwo]));
  const registry = new FakeOrigin();
  const root = registry.image([base, upper]);
  await pull(store, { root, origins: [registry], name: "pulled:3" });
  const refs = ["pulled:3", "web"];
  const archive = await bytesOf(store.save(refs, signal));
  assert.ok(archive.equals(await bytesOf(store.save([...refs].reverse(), signal))));
  const elsewhere = await openStore();
  const lines = await load(elsewhere.store, archive);
  assert.deepEqual(lines.sort(), ["Loaded image: pulled:3", "Loaded image: web:1", "Loaded image: web:2"]);
  for (const name of ["pulled:3", "web:1", "web:2"]) {
    const [one, other] = [await store.inspect(name), await elsewhere.store.inspect(name)];
    assert.equal(other.id, one.id, name);
    // For pulled:3 only missing content was pulled, so it has the layers of web:1.
    if (name !== "pulled:3") assert.equal(other.digest, one.digest, name);
  }
  const folder = scratch();
  writeFileSync(join(folder, "saved.tar"), archive);
  const names = execFileSync("tar", ["-tf", join(folder, "saved.tar")], { encoding: "utf8" }).split("\n");
  for (const name of ["index.json", "manifest.json", "oci-layout"]) assert.ok(names.includes(name), name);
  await refused(bytesOf(store.save(["web:1", "nope"], signal)), /No such image: nope/, "NotFound");
  const old = await forgotten(dockerArchive([webOne]));
  assert.deepEqual(await load(elsewhere.store, await bytesOf(old.save(["web:1"], signal))), [
    `The image web:1 already exists, renaming the old one with ID ${(await store.inspect("web:1")).id} to empty string`,
    "Loaded image: web:1",
  ]);
});
