// Tests the image history derived from an image's configuration.

import assert from "node:assert/strict";
import { test } from "node:test";
import { historyOf } from "../../../../agent/image/history.ts";
import { storedImage, type StoredImage } from "../../../../agent/image/store/image-index.ts";

const diffIds = ["1", "2"].map((digit) => `sha256:${digit.repeat(64)}`);

function imageWith(history: unknown): StoredImage {
  const document = { os: "linux", rootfs: { type: "layers", diff_ids: diffIds }, history };
  return storedImage(Buffer.from(JSON.stringify(document)), []);
}

test("each step has the size of its layer, and a step without a layer has none", () => {
  const image = imageWith([
    { created: "2026-01-02T03:04:05Z", created_by: "ADD rootfs" },
    { created_by: "CMD x", empty_layer: true, comment: "buildkit" },
    { created_by: "RUN y" },
  ]);
  const sizes = new Map(image.layers.map((chainId, index) => [chainId, 10 ** index]));
  const lines = historyOf(image, (chainId) => sizes.get(chainId) ?? -1);
  assert.deepEqual(
    lines.map((line) => [line.id, line.createdBy, line.comment, line.createdAtMs, line.sizeBytes]),
    [
      [image.id, "RUN y", "", 0, 10],
      ["", "CMD x", "buildkit", 0, 0],
      ["", "ADD rootfs", "", Date.parse("2026-01-02T03:04:05Z"), 1],
    ],
  );
});

test("layers without a history entry get their own rows", () => {
  for (const history of [undefined, null, "text", [null, 1]]) {
    const lines = historyOf(imageWith(history), () => 5);
    assert.deepEqual(
      lines.map((line) => line.sizeBytes),
      [5, 5],
    );
  }
});
