// Garbage collection of unpacked layers beside a load or a build that wants the same layer.

import assert from "node:assert/strict";
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { LayerStore } from "../../../../agent/image/store/layer-store.ts";
import { OVERLAY } from "../../../../native/index.ts";
import { silentLogger } from "../../../../proto/base/log.ts";

const HEX = "a".repeat(64);
const ID = `sha256:${HEX}`;

async function storeWithLayer(t: TestContext) {
  const dir = mkdtempSync(join(tmpdir(), "tsswarm-layers-"));
  t.after(() => rmSync(dir, { recursive: true, force: true }));
  mkdirSync(join(dir, HEX, "fs"), { recursive: true });
  writeFileSync(join(dir, HEX, "layer.json"), JSON.stringify({ diffId: ID, sizeBytes: 7 }));
  const random = { bytes: () => Uint8Array.of(0) };
  const layers = new LayerStore({ dir, storage: OVERLAY, random, logger: silentLogger });
  await layers.open();
  assert.equal(layers.has(ID), true);
  return { layers, trash: join(dir, `${HEX}.tmp-00`) };
}

test("a layer that is pinned while it is being removed counts as missing, so it is unpacked again", async (t) => {
  const { layers } = await storeWithLayer(t);
  let wasFound;
  const pinAndLook = () => {
    layers.pin([ID]);
    wasFound = layers.has(ID);
  };
  const removed = await layers.collect(() => {
    queueMicrotask(pinAndLook);
    return false;
  });
  assert.deepEqual(removed, [ID]);
  assert.equal(existsSync(layers.dir(ID)), false);
  assert.equal(wasFound, false);
});

test("a layer that could not be removed stays usable", async (t) => {
  const { layers, trash } = await storeWithLayer(t);
  mkdirSync(join(trash, "in-the-way"), { recursive: true });
  await assert.rejects(
    layers.collect(() => false),
    { code: "ENOTEMPTY" },
  );
  assert.equal(layers.sizeBytes(ID), 7);
  assert.equal(existsSync(layers.dir(ID)), true);
});
