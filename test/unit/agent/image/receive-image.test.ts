// Tests receiving an image pushed to a node: it is fetched from peers if missing, and tagged like a local image.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Origin } from "../../../../agent/image/content.ts";
import { type ReceiveOptions, receiveImage } from "../../../../agent/image/peers/receive.ts";
import type { FoundImage } from "../../../../agent/image/store/api.ts";
import { ImageProgress } from "../../../../proto/gen/local.ts";
import type { StreamFrame } from "../../../../proto/gen/streams.ts";
import { CountingRegistry, testImage } from "../../../support/agent/image-nodes.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";

const IMAGE = testImage("app", [300, 200]);

function node(
  origins: readonly Origin[],
  before?: FoundImage,
): { readonly options: ReceiveOptions; readonly done: string[] } {
  const done: string[] = [];
  const found = { id: "sha256:1", digest: IMAGE.digest, from: "here" } as const;
  const clock = new ManualClock();
  const options: ReceiveOptions = {
    clock,
    peers: {
      begin: (digest) => {
        assert.equal(digest, IMAGE.digest);
        done.push("begin");
        return () => done.push("end");
      },
      origins: () => Promise.resolve(origins),
    },
    store: {
      find: () => Promise.resolve(done.includes("pull") ? found : before),
      pull: async function* ({ reference, root }) {
        await Promise.resolve();
        assert.deepEqual([reference.digest, root.sizeBytes], [IMAGE.digest, IMAGE.manifest.length]);
        done.push("pull");
        yield ImageProgress.create({ layer: "one", status: "Downloading", doneBytes: 100, totalBytes: 300 });
        await clock.advance(1_000);
        yield ImageProgress.create({ layer: "two", status: "Downloading", doneBytes: 200, totalBytes: 200 });
        yield ImageProgress.create({ layer: "two", status: "Extracting", totalBytes: 200 });
        yield ImageProgress.create({ status: "Digest: ..." });
      },
      digests: () => [],
      inherit: () => assert.fail("nothing is inherited"),
      tag: (ref, name) => {
        done.push(`tag ${name}`);
        assert.equal(ref, found.id, "of all that the digest stands for, this machine's");
        return Promise.resolve();
      },
    },
  };
  return { options, done };
}

async function receive(
  options: ReceiveOptions,
  name = "app:1",
  isReplica = false,
): Promise<readonly StreamFrame["frame"][]> {
  const frames: StreamFrame["frame"][] = [];
  for await (const { frame } of receiveImage(
    options,
    { digest: IMAGE.digest, name, isReplica },
    new AbortController().signal,
  ))
    frames.push(frame);
  return frames;
}

test("a pushed image is fetched from peers once, and tagged each time", async () => {
  const { done, options } = node([new CountingRegistry(IMAGE)]);
  assert.deepEqual(await receive(options), [
    { $case: "imageReceived", value: { doneBytes: 100, totalBytes: 300 } },
    { $case: "imageReceived", value: { doneBytes: 300, totalBytes: 500 } },
    { $case: "exit", value: { code: 0 } },
  ]);
  assert.equal((await receive(options, "web")).length, 1);
  await receive(options, `web@${IMAGE.digest}`);
  assert.deepEqual(done, ["begin", "pull", "end", "tag app:1", "tag web"]);
});

test("a replica is completed even where the image already runs, and gets no tag", async () => {
  const { done, options } = node([new CountingRegistry(IMAGE)], { id: "sha256:1", digest: IMAGE.digest, from: "here" });
  await receive(options, `app@${IMAGE.digest}`, true);
  assert.deepEqual(done, ["begin", "pull", "end"]);
});

test("a pulled image of another platform does not count as present", async () => {
  const other = { id: "sha256:2", digest: IMAGE.digest, from: "registry", isForeign: true } as const;
  const { done, options } = node([new CountingRegistry(IMAGE)], other);
  await receive(options);
  assert.deepEqual(done, ["begin", "pull", "end", "tag app:1"]);
});

test("fails with a hint if no other node serves the image", async () => {
  const { done, options } = node([]);
  await assert.rejects(receive(options), {
    code: "NotFound",
    message: /no other node can provide image .*network doctor/,
  });
  assert.deepEqual(done, ["begin", "end"]);
});
