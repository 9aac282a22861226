// A built or loaded image survives a power failure right after it is stored, and a pull does not wait for the disk.

import assert from "node:assert/strict";
import { copyFileSync, globSync, mkdirSync, readFileSync, readlinkSync, statSync } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { type TestContext, test } from "node:test";
import { ImageStorage } from "../../agent/image/store/image-storage.ts";
import { digestOf, FakeOrigin } from "../support/agent/fake-origin.ts";
import { openStore, pieces, pull, scratch, signal } from "./support/image-archives.ts";
import { base, upper } from "./support/image-recipes.ts";

/** Turns off the background sync, and returns the names of the files that are synced from now on. */
async function watchSyncs(t: TestContext): Promise<ReadonlySet<string>> {
  t.mock.method(ImageStorage.prototype, "settleSoon", () => undefined);
  await using handle = await open(import.meta.filename);
  const names = new Set<string>();
  t.mock.method(Object.getPrototypeOf(handle) as FileHandle, "sync", function (this: FileHandle) {
    names.add(basename(readlinkSync(`/proc/self/fd/${this.fd}`)));
    return Promise.resolve();
  });
  return names;
}

/** Returns a copy of the store without its layers and the blobs that were not synced. */
function afterPowerFailure(dir: string, synced: ReadonlySet<string>): string {
  const copy = join(scratch(), "images");
  for (const path of globSync("**", { cwd: dir })) {
    const isLost = path.startsWith("layers/") || (path.includes("/incoming/") && !synced.has(basename(path)));
    if (isLost || !statSync(join(dir, path)).isFile()) continue;
    mkdirSync(dirname(join(copy, path)), { recursive: true });
    copyFileSync(join(dir, path), join(copy, path));
  }
  return copy;
}

test("a build syncs only its blobs, including those of a base that was just pulled, and the image survives", async (t) => {
  const synced = await watchSyncs(t);
  const settle = t.mock.method(ImageStorage.prototype, "settle");
  const { dir, store } = await openStore();
  const registry = new FakeOrigin();
  await pull(store, { root: registry.image([base]), origins: [registry] });
  assert.ok(!synced.has("incoming"), "a pull syncs no blob");
  await using pins = await store.building.openPins(signal);
  const below = pins.image("registry.example/web:1")?.layers ?? [];
  const layers = [...below, await pins.add(below, pieces(upper), signal)];
  const rootfs = { type: "layers", diff_ids: layers.map(({ diffId }) => diffId) };
  const config = Buffer.from(JSON.stringify({ architecture: "amd64", os: "linux", rootfs }));
  await pins.list({ config, layers }, { tags: ["built:1"] }, signal);
  assert.deepEqual([layers.length, settle.mock.callCount()], [2, 0]);

  const again = await openStore(afterPowerFailure(dir, synced));
  const image = await again.store.resolve("built:1");
  assert.equal(image.id, digestOf(config));
  assert.equal(readFileSync(join(image.layers[0] ?? "", "etc/upper"), "utf8"), "upper");
});
