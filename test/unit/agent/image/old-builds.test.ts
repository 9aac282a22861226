// Tests which builds a node removes by itself, and when.

import assert from "node:assert/strict";
import { test } from "node:test";
import { removeOldBuilds } from "../../../../agent/image/cleanup/old-builds.ts";
import { type Images, storedImage } from "../../../../agent/image/store/image-index.ts";
import { BUILD, COPY, type CleanupMark, NO_METADATA } from "../../../../agent/image/store/image-metadata.ts";
import type { ImageStorage } from "../../../../agent/image/store/image-storage.ts";
import { withTags } from "../../../../agent/image/store/naming.ts";
import { silentLogger } from "../../../../proto/base/log.ts";

const HOUR_MS = 3_600_000;

/** A node and its leader. Images are named by their author. */
class Node {
  images: Images = new Map();
  nowMs = 1_000;
  /** Undefined while there is no leader. */
  clusterId: string | undefined = "c1";
  /** When each retained release was made, by its image. */
  readonly releases = new Map<string, number>();
  readonly builds = new Set<string>();
  readonly running = new Set<string>();
  readonly #uses = new Map<string, number>();

  /** Without a mark, a user does it. */
  add(name: string, mark: CleanupMark | undefined, ...tags: readonly string[]): void {
    const cameAtMs = ++this.nowMs;
    const config = Buffer.from(JSON.stringify({ os: "linux", author: name, rootfs: { type: "layers", diff_ids: [] } }));
    const image = storedImage(config, [], { ...NO_METADATA, cameAtMs, lastUsedAtMs: cameAtMs });
    this.images = withTags(this.images, image, tags, { mark });
  }

  async deploy(...names: readonly string[]): Promise<void> {
    for (const name of names) this.releases.set(name, ++this.nowMs);
    await this.check();
  }

  /** Returns the images that are left. */
  async check(whileAsking: () => void = () => undefined): Promise<readonly string[]> {
    const nameOf = (id: string): string =>
      (JSON.parse(Buffer.from(this.images.get(id)?.configBytes ?? []).toString()) as { author: string }).author;
    const storage: Partial<ImageStorage> = {
      clock: { now: () => this.nowMs } as never,
      logger: silentLogger,
      images: this.images,
      used: (id) => void this.#uses.set(id, this.nowMs),
      lastUsedAtMs: ({ id, lastUsedAtMs }) => Math.max(lastUsedAtMs, this.#uses.get(id) ?? 0),
      change: (update) => Promise.resolve(void (this.images = update(this.images))),
      discard: () => Promise.resolve([]),
    };
    await removeOldBuilds(
      {
        storage: storage as ImageStorage,
        inUse: () => new Map(this.images.keys().flatMap((id) => (this.running.has(nameOf(id)) ? [[id, 1]] : []))),
        queryBuilds: (held) => {
          const { builds, clusterId, releases } = this;
          const images = held.map(({ id }) => ({
            id,
            isBuild: builds.has(nameOf(id)),
            isNeeded: releases.has(nameOf(id)),
            releasedAtMs: releases.get(nameOf(id)) ?? 0,
          }));
          whileAsking();
          return Promise.resolve(clusterId === undefined ? undefined : { clusterId, images });
        },
      },
      new AbortController().signal,
    );
    return [...this.images.keys()].map(nameOf).sort();
  }
}

async function withDropped(...names: readonly string[]): Promise<Node> {
  const node = new Node();
  for (const name of [...names, "new"]) node.add(name, BUILD, `shop:${name}`);
  await node.deploy(...names, "new");
  for (const name of names) node.releases.delete(name);
  return node;
}

test("a build goes with its last release, unless a container has it", async () => {
  const node = await withDropped("old", "used");
  node.running.add("used");
  assert.deepEqual(await node.check(), ["new", "used"]);
  node.running.clear();
  assert.deepEqual(await node.check(), ["new"]);
});

test("nothing goes without a leader, or at the word of another cluster's", async () => {
  const node = await withDropped("old");
  node.nowMs += 100 * HOUR_MS;
  for (const clusterId of [undefined, "c2"]) {
    node.clusterId = clusterId;
    assert.deepEqual(await node.check(), ["new", "old"]);
  }
  node.clusterId = "c1";
  assert.deepEqual(await node.check(), ["new"]);
});

test("an image stays if a user made or tagged it, before or after a deploy built it", async () => {
  const node = await withDropped("tagged", "meanwhile");
  node.add("tagged", undefined, "keep:1");
  node.add("loaded", undefined);
  for (const name of ["loaded", "tagged"]) {
    node.builds.add(name);
    node.add(name, BUILD);
    node.add(name, COPY);
  }
  node.nowMs += 100 * HOUR_MS;
  const tag = (): void => node.add("meanwhile", undefined, "keep:2");
  assert.deepEqual(await node.check(tag), ["loaded", "meanwhile", "new", "tagged"]);
});

test("a build waits an hour for its deploy, also if an earlier release had the same image", async () => {
  const node = new Node();
  node.add("again", BUILD);
  await node.deploy("again");
  node.add("again", BUILD);
  node.add("never", BUILD);
  await node.check();
  node.releases.clear();
  node.nowMs += HOUR_MS - 10;
  assert.deepEqual(await node.check(), ["again", "never"]);
  node.nowMs += 10;
  assert.deepEqual(await node.check(), []);
});

test("a build that is made again while the leader answers stays", async () => {
  const node = await withDropped("old");
  assert.deepEqual(await node.check(() => node.add("old", BUILD)), ["new", "old"]);
});

test("the latest build of a name stays for a day after its stack is removed", async () => {
  const node = await withDropped();
  node.nowMs += 100 * HOUR_MS;
  await node.check();
  node.releases.clear();
  node.nowMs += 23 * HOUR_MS;
  assert.deepEqual(await node.check(), ["new"]);
  node.nowMs += HOUR_MS;
  assert.deepEqual(await node.check(), []);
});

test("a copy goes only if it is a build's, even when the next leader no longer knows that", async () => {
  const node = new Node();
  for (const name of ["build", "other"]) node.releases.set(name, 1);
  for (const name of ["build", "other"]) node.add(name, COPY);
  node.builds.add("build");
  assert.deepEqual(await node.check(), ["build", "other"]);
  node.builds.clear();
  node.releases.clear();
  assert.deepEqual(await node.check(), ["other"]);
});
