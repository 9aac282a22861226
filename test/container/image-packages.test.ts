// The package of an upgrade, from the client through a manager to a node of another architecture.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { createImageHandlers } from "../../agent/image/handlers.ts";
import { type Origin, fetchPackageImage, removePackageImages } from "../../agent/index.ts";
import { uploadPackage } from "../../deploy/client/operations/maintenance/packages.ts";
import { systemClock as clock } from "../../proto/base/clock.ts";
import { openStore, signal } from "./support/image-archives.ts";

test("an amd64 manager passes an arm64 package on, and both nodes remove it", async () => {
  const { store: manager } = await openStore();
  const { store: worker } = await openStore(undefined, { architecture: "arm64" });
  const content = randomBytes(100_000);
  const client = {
    signal,
    local: () => Promise.resolve(createImageHandlers({ images: manager } as never, (config) => config)),
  };
  const file = { format: "deb", architecture: "arm64", version: "0.5.0-1", path: "", sha256: "", content } as const;
  const { imageId } = await uploadPackage(client as never, file);
  const origin: Origin = {
    name: "manager",
    repository: undefined,
    manifest: (digest) => manager.manifest(digest),
    blob: ({ digest }, range) => manager.blob(digest, range, signal),
  };
  const findTag = (id: string) => Promise.resolve([{ tag: manager.inventoryTags().find((tag) => tag.imageId === id) }]);
  const peers = { tracker: { findTag }, begin: () => () => undefined, origins: () => Promise.resolve([origin]) };
  const { layers } = await fetchPackageImage({ clock, images: worker, peers: peers as never }, imageId, signal);
  assert.deepEqual(readFileSync(`${layers[0]}/package`), content);
  for (const store of [manager, worker]) {
    await removePackageImages(store, signal);
    assert.deepEqual(await store.list(), []);
  }
});
