// Archives with several platforms, signatures or names, in Docker format and as OCI layouts.

import assert from "node:assert/strict";
import { test } from "node:test";
import { writeTar } from "../../deploy/packaging/demo-image/tar-writer.ts";
import { load, openStore, refused } from "./support/image-archives.ts";
import { ImageCluster, restore } from "./support/image-cluster.ts";
import { hex, layerOf } from "./support/image-recipes.ts";

const CONFIG = "application/vnd.oci.image.config.v1+json";
const LAYER = "application/vnd.oci.image.layer.v1.tar";

interface Entry {
  readonly mediaType: string;
  readonly digest: string;
  readonly size?: number | undefined;
  readonly platform?: object;
  readonly annotations?: object;
}

/** Builds an OCI layout incrementally. */
class Layout {
  readonly #blobs = new Map<string, Buffer>();
  /** Archives may omit the sizes, but nodes need them to share an image. */
  hasSizes = false;

  #size(digest: string): number | undefined {
    return this.hasSizes ? this.#blobs.get(digest.slice("sha256:".length))?.length : undefined;
  }

  blob(content: object | Buffer): string {
    const bytes = Buffer.isBuffer(content) ? content : Buffer.from(JSON.stringify(content));
    this.#blobs.set(hex(bytes), bytes);
    return `sha256:${hex(bytes)}`;
  }

  /** Adds a manifest for a platform such as "linux/amd64". Its single layer holds a file named after the platform. */
  image(platform: string, more: Partial<Entry> = {}): Entry & { readonly config: string; readonly layer: string } {
    const [os = "", architecture = "", variant] = platform.split("/");
    const content = layerOf(platform.replaceAll("/", "-"));
    const config = this.blob({ os, architecture, config: {}, rootfs: { diff_ids: [`sha256:${hex(content)}`] } });
    const layer = this.blob(content);
    const digest = this.blob({
      config: { mediaType: CONFIG, digest: config, size: this.#size(config) },
      layers: [{ mediaType: LAYER, digest: layer, size: this.#size(layer) }],
    });
    const named = { os, architecture, ...(variant === undefined ? {} : { variant }) };
    return {
      mediaType: "application/vnd.oci.image.manifest.v1+json",
      digest,
      size: this.#size(digest),
      platform: named,
      ...more,
      config,
      layer,
    };
  }

  index(entries: readonly Entry[], more: Partial<Entry> = {}): Entry {
    const mediaType = "application/vnd.oci.image.index.v1+json";
    return { mediaType, digest: this.blob({ mediaType, manifests: entries }), ...more };
  }

  archive(top: readonly Entry[], dockerManifest?: readonly object[]): Buffer {
    const member = (path: string, value: object): { readonly path: string; readonly data: Buffer } => {
      return { path, data: Buffer.from(JSON.stringify(value)) };
    };
    return writeTar([
      ...[...this.#blobs].map(([name, data]) => ({ path: `blobs/sha256/${name}`, data })),
      member("index.json", { manifests: top }),
      ...(dockerManifest === undefined ? [] : [member("manifest.json", dockerManifest)]),
      member("oci-layout", { imageLayoutVersion: "1.0.0" }),
    ]);
  }
}

const named = (name: string): Partial<Entry> => ({
  annotations: { "io.containerd.image.name": `docker.io/library/${name}` },
});

/** Returns the platforms of the loaded images. The store is for amd64. */
async function loaded(archive: Buffer): Promise<readonly string[]> {
  const { store } = await openStore();
  await load(store, archive);
  const images = await store.list();
  return images.map(({ os, architecture, tags }) => [`${os}/${architecture}`, ...tags].join(" ")).sort();
}

test("loads the host's platform from a multi-platform image, wherever the platforms are listed", async () => {
  const layout = new Layout();
  const all = ["windows/amd64", "linux/arm64", "linux/amd64/v3", "linux/amd64", "unknown/unknown"];
  const entries = all.map((platform) => layout.image(platform));
  assert.deepEqual(await loaded(layout.archive([layout.index(entries, named("web:1"))])), ["linux/amd64 web:1"]);
  // Two images whose platforms are listed directly in index.json.
  const top = ["web:1", "db:2"].flatMap((name) => all.map((platform) => layout.image(platform, named(name))));
  assert.deepEqual(await loaded(layout.archive(top)), ["linux/amd64 db:2 web:1"]);
  assert.deepEqual(await loaded(layout.archive(entries)), ["linux/amd64"]);
  await refused(
    loaded(layout.archive(entries.slice(0, 2))),
    /has no image for amd64, only for windows\/amd64, linux\/arm64$/,
  );
});

test("skips signatures and attestations", async () => {
  const layout = new Layout();
  const image = layout.image("linux/amd64", named("web:1"));
  const signed = {
    mediaType: "application/vnd.dev.cosign.simplesigning.v1+json",
    digest: layout.blob({ critical: 1 }),
  };
  const signature = layout.blob({
    config: { mediaType: CONFIG, digest: layout.blob({ rootfs: {} }) },
    layers: [signed],
  });
  const empty = { mediaType: "application/vnd.oci.empty.v1+json", digest: layout.blob({}) };
  const statement = layout.blob({ artifactType: "application/vnd.in-toto+json", config: empty, layers: [empty] });
  const beside = [signature, statement].map((digest) => ({ mediaType: "", digest }));
  assert.deepEqual(await loaded(layout.archive([...beside, image])), ["linux/amd64 web:1"]);
  assert.deepEqual(await loaded(layout.archive([layout.index([...beside, image], named("web:2"))])), [
    "linux/amd64 web:2",
  ]);
  await refused(loaded(layout.archive(beside)), /has no image for amd64/);
});

test("loads the host's platform from an archive that docker saved on another host, if present", async () => {
  const layout = new Layout();
  const [arm, amd] = [layout.image("linux/arm64"), layout.image("linux/amd64")];
  const path = (digest: string): string => digest.replace("sha256:", "blobs/sha256/");
  const saved = (RepoTags: readonly string[] | null): object => {
    return { Config: path(arm.config), RepoTags, Layers: [path(arm.layer)] };
  };
  const index = layout.index([arm, amd], named("web:1"));
  assert.deepEqual(await loaded(layout.archive([index], [saved(["web:1", "web:latest"])])), [
    "linux/amd64 web:1 web:latest",
  ]);
  assert.deepEqual(await loaded(layout.archive([layout.index([arm, amd])], [saved(null)])), ["linux/amd64"]);
  // When saved for one platform, the index lists manifests that are not in the archive.
  const partial = new Layout();
  const alone = partial.image("linux/arm64");
  const listed = partial.index([alone, { ...amd, digest: `sha256:${"0".repeat(64)}` }], named("web:1"));
  const entry = { Config: path(alone.config), RepoTags: ["web:1"], Layers: [path(alone.layer)] };
  assert.deepEqual(await loaded(partial.archive([listed], [entry])), ["linux/arm64 web:1"]);
});

test("a backup has every platform, although the leader ran only its own", async () => {
  const layout = new Layout();
  layout.hasSizes = true;
  const [amd, arm] = [layout.image("linux/amd64"), layout.image("linux/arm64")];
  const index = layout.index([amd, arm]);
  const cluster = await ImageCluster.open("m1");
  await cluster.add("m2", { architecture: "arm64" });
  await load(cluster.on("m2"), layout.archive([index]));
  await cluster.send("m1", { digest: index.digest, name: `web@${index.digest}`, isReplica: false });
  await cluster.deploy({ image: "web:1", imageDigest: index.digest });
  await cluster.setDown("m2", true);
  assert.match((await cluster.backUp()).warnings.join(), /is NOT in the backup for arm64/);
  await cluster.setDown("m2", false);
  const backup = await cluster.backUp();
  assert.doesNotMatch(backup.warnings.join(), /NOT/);
  for (const [architecture, { config }] of [
    ["arm64", arm],
    ["riscv64", amd],
  ] as const) {
    const { store } = await openStore(undefined, { architecture });
    assert.deepEqual(await restore(store, backup), [""]);
    assert.equal((await store.find(index.digest))?.id, config);
    for (const { digest } of [amd, arm]) await store.manifest(digest);
  }
});
