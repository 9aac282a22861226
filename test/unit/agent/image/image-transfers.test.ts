// Tests pulls and pushes between a fake store and fake registries: the requests made, and Docker's progress lines.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { BlobProgress, Registries } from "../../../../agent/image/content.ts";
import { sha256 } from "../../../../agent/image/image-config.ts";
import type { FoundImage } from "../../../../agent/image/store/api.ts";
import { Transfers } from "../../../../agent/image/transfer/transfers.ts";
import { SwarmError } from "../../../../proto/base/errors.ts";
import { type ImageProgress } from "../../../../proto/gen/local.ts";
import { SILENT, registryOf, storeOf } from "../../../support/agent/fake-images.ts";

const { signal } = new AbortController();
function transfers(registries: Registries, held?: FoundImage): Transfers {
  return new Transfers({ images: storeOf(held === undefined ? {} : { "web:1": held }), registries });
}

async function lines(steps: AsyncIterable<ImageProgress>): Promise<readonly string[]> {
  const found: string[] = [];
  for await (const { doneBytes, layer, status } of steps)
    found.push(layer === "" ? status : `${layer}: ${status} ${doneBytes}`);
  return found;
}

const LOCAL = sha256("local");

test("a pull reports whether the image is newer", async () => {
  const registry = registryOf({ manifests: [] });
  const root = sha256('{"manifests":[]}');
  const both = transfers(registry);
  const request = { reference: "web:1", login: undefined, allTags: false, platform: "" };
  const begin = ["1: Pulling from library/web", `Digest: ${root}`];
  assert.deepEqual(await lines(both.pull(request, signal)), [...begin, "Status: Downloaded newer image for web:1"]);
  assert.deepEqual(await lines(both.pull(request, signal)), [...begin, "Status: Image is up to date for web:1"]);
  assert.deepEqual((await lines(both.pull({ ...request, platform: "arm64" }, signal))).slice(2), [
    "Status: Image is up to date for web:1",
    "WARNING: image with reference web:1 was found but its platform (linux/amd64) does not match the specified platform (linux/arm64)",
  ]);
  const tags = { ...registry, tags: () => Promise.resolve(["1", "2"]) };
  assert.deepEqual(await lines(transfers(tags).pull({ ...request, reference: "web", allTags: true }, signal)), [
    ...begin,
    "2: Pulling from library/web",
    `Digest: ${root}`,
    "Status: Downloaded newer image for web",
  ]);
});

test("a pull for an unknown platform fails before the registry is contacted", async () => {
  const registry = { ...SILENT, resolve: () => assert.fail("the registry was contacted") };
  const request = { reference: "web:1", login: undefined, allTags: false, platform: "toaster" };
  await assert.rejects(lines(transfers(registry).pull(request, signal)), {
    code: "InvalidArgument",
    message: /^"toaster": unknown operating system or architecture/,
  });
});

test("a push reports the latest status of each layer, and ends with the digest", async () => {
  const push: Registries["push"] = ({ login }, image, report) => {
    assert.equal(login, undefined);
    for (const { descriptor } of image.blobs) {
      const step = (status: string, doneBytes: number): BlobProgress => ({
        digest: descriptor.digest,
        status,
        doneBytes,
        totalBytes: 9,
      });
      [step("Pushing", 3), step("Pushing", 6), step("Pushed", 9)].forEach(report);
    }
    return Promise.resolve(image.root);
  };
  const layer = sha256("layer").slice(7, 19);
  const own = transfers({ ...SILENT, push }, { id: "", digest: LOCAL, from: "here" });
  const request = { reference: "web:1", login: undefined, allTags: false };
  const expected = [
    "The push refers to repository [docker.io/library/web]",
    "Its layers are packed again.",
    `${layer}: Pushing 6`,
    `${layer}: Pushed 0`,
    `1: digest: ${LOCAL} size: 500`,
  ];
  assert.deepEqual(await lines(own.push(request, signal)), expected);
  assert.deepEqual(await lines(own.push({ ...request, reference: "web", allTags: true }, signal)), expected);
  await assert.rejects(
    lines(own.push({ ...request, reference: "other" }, signal)),
    /not exist locally with the tag: other/,
  );
});

test("a failed push is reported, and an abandoned push is cancelled", async () => {
  const failing = { ...SILENT, push: () => Promise.reject(new SwarmError("PermissionDenied", "denied")) };
  const request = { reference: "web:1", login: undefined, allTags: false };
  const image: FoundImage = { id: "", digest: LOCAL, from: "here" };
  await assert.rejects(lines(transfers(failing, image).push(request, signal)), /denied/);
  let isEnded = false;
  const endless: Registries["push"] = (_target, { blobs }, report, until) => {
    report({ digest: blobs[1]?.descriptor.digest ?? "", status: "Pushing", doneBytes: 1, totalBytes: 2 });
    return new Promise((_resolve, reject) =>
      until.addEventListener("abort", () => {
        isEnded = true;
        reject(until.reason as Error);
      }),
    );
  };
  for await (const { layer } of transfers({ ...SILENT, push: endless }, image).push(request, signal))
    if (layer !== "") break;
  assert.ok(isEnded);
});
