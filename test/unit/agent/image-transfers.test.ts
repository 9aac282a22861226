// Names, pulls and pushes between a store and registries that are both made up: what is asked of whom, and Docker's lines.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { BlobProgress, Descriptor, Origin, Outgoing, Registries } from "../../../agent/image/content.ts";
import { sha256 } from "../../../agent/image/image-config.ts";
import type { FoundImage } from "../../../agent/image/store-calls.ts";
import { Transfers, type TransfersOptions } from "../../../agent/image/transfers.ts";
import { SwarmError } from "../../../proto/base/errors.ts";
import { Image, ImageProgress } from "../../../proto/gen/local.ts";
import { RegistryLogin } from "../../../proto/gen/specs.ts";
import { familiarReference } from "../../../proto/model/image-reference.ts";
import { ManualClock, settled } from "../../support/manual-clock.ts";

const { signal } = new AbortController();
const INDEX_TYPE = "application/vnd.oci.image.index.v1+json";

/** A registry with documents by their digests; the last one is what every name stands for. */
function registryOf(...documents: readonly object[]): Registries {
  const blobs = documents.map((document) => Buffer.from(JSON.stringify(document)));
  const bytesOf = (digest: string): Buffer => blobs.find((bytes) => sha256(bytes) === digest) ?? assert.fail(digest);
  const last = blobs.at(-1) ?? assert.fail("a registry has a document");
  const origin: Origin = {
    name: "docker.io",
    repository: "docker.io/library/web",
    manifest: (digest) => Promise.resolve({ mediaType: INDEX_TYPE, bytes: bytesOf(digest) }),
    // eslint-disable-next-line @typescript-eslint/require-await -- all of it is at hand
    blob: async function* ({ digest }) {
      yield bytesOf(digest);
    },
  };
  const root: Descriptor = { digest: sha256(last), mediaType: INDEX_TYPE, sizeBytes: last.length };
  return { ...SILENT, resolve: () => Promise.resolve(root), origin: () => origin };
}

const never = (): Promise<never> => new Promise(() => undefined);
const SILENT: Registries = {
  resolve: (_reference, _login, until) =>
    new Promise((_resolve, reject) => until.addEventListener("abort", () => reject(until.reason as Error))),
  origin: () => assert.fail("nothing is asked of it"),
  tags: never,
  push: never,
  logIn: never,
};

/** A store with these images by name; what is pulled takes the place of what had the name. */
function storeOf(held: Record<string, FoundImage> = {}, documents: readonly object[] = []): TransfersOptions["images"] {
  const kept = new Map(documents.map((document) => [sha256(JSON.stringify(document)), JSON.stringify(document)]));
  const images = new Map(Object.entries(held));
  const found = (ref: string): FoundImage => {
    const image = images.get(ref);
    if (image === undefined) throw new SwarmError("NotFound", `No such image: ${ref}`);
    return image;
  };
  return {
    find: (ref) => Promise.resolve(images.get(ref)),
    inspect: (ref) => Promise.resolve(Image.create({ id: found(ref).id, architecture: "amd64", os: "linux" })),
    list: () => Promise.resolve([{ ...Image.create(), tags: [...images.keys()] }]),
    // eslint-disable-next-line @typescript-eslint/require-await -- there is nothing to fetch
    pull: async function* ({ reference, root }) {
      images.set(familiarReference(reference), { id: root.digest, digest: root.digest, from: "registry" });
      yield ImageProgress.create({ status: `Digest: ${root.digest}` });
    },
    pushed: (ref, _reference, digest) => {
      images.set(ref, { ...found(ref), digest, from: "registry" });
      return Promise.resolve();
    },
    manifest: (digest) => {
      const text = kept.get(digest);
      if (text === undefined) return Promise.reject(new SwarmError("NotFound", digest));
      return Promise.resolve({ mediaType: INDEX_TYPE, bytes: Buffer.from(text) });
    },
    blob: () => assert.fail("an index says enough"),
    outgoing: (ref) => Promise.resolve(outgoing(found(ref).digest)),
  };
}

function outgoing(digest: string): Outgoing {
  const blobOf = (name: string, mediaType: string): Outgoing["blobs"][number] => ({
    descriptor: { digest: sha256(name), mediaType, sizeBytes: 9 },
    repositories: [],
    read: () => assert.fail("nobody reads it"),
  });
  return {
    root: { digest, mediaType: INDEX_TYPE, sizeBytes: 500 },
    manifests: [],
    blobs: [
      blobOf("config", "application/vnd.oci.image.config.v1+json"),
      blobOf("layer", "application/vnd.oci.image.layer.v1.tar+gzip"),
    ],
    notes: ["Its layers are packed anew."],
  };
}

function transfers(registries: Registries, held?: FoundImage, clock = new ManualClock()): Transfers {
  return new Transfers({ images: storeOf(held === undefined ? {} : { "web:1": held }), registries, clock });
}

async function lines(steps: AsyncIterable<ImageProgress>): Promise<readonly string[]> {
  const found: string[] = [];
  for await (const { doneBytes, layer, status } of steps)
    found.push(layer === "" ? status : `${layer}: ${status} ${doneBytes}`);
  return found;
}

const AMD64 = { architecture: "amd64", os: "linux" };
const LOCAL = sha256("local");
const LOGIN = RegistryLogin.create({ registry: "example.com", username: "me", password: "secret" });

test("a name that was given here is not asked of a registry", async () => {
  const found = await transfers(SILENT, { id: "", digest: LOCAL, from: "here" }).resolve("web:1", undefined, signal);
  assert.deepEqual(found, { digest: LOCAL, platforms: [AMD64], warning: "" });
});

test("a digest in a name stays that digest, whatever else the image is called by", async () => {
  const name = `web:1@${sha256("older")}`;
  const refusing = { ...SILENT, resolve: () => Promise.reject(new SwarmError("Unavailable", "docker.io is down")) };
  for (const from of ["here", "registry"] as const) {
    const images = storeOf({ [name]: { id: "", digest: LOCAL, from } });
    const own = new Transfers({ images, registries: refusing, clock: new ManualClock() });
    assert.equal((await own.resolve(name, undefined, signal)).digest, sha256("older"), from);
  }
});

test("who makes a service of an image without a digest is told that other nodes go by its name", async () => {
  const found = await transfers(SILENT, { id: "", digest: "", from: "here" }).resolve("web:1", undefined, signal);
  assert.equal(found.digest, "");
  assert.match(found.warning, /^web:1 was loaded here by an older tsswarm, .* load it again/s);
});

test("an image that was loaded for several platforms is for those that came", async () => {
  const arm = { of: "arm64" };
  const entry = (architecture: string, digest: string): object => ({ digest, platform: { os: "linux", architecture } });
  const index = { manifests: [entry("arm64", sha256(JSON.stringify(arm))), entry("s390x", sha256("elsewhere"))] };
  const digest = sha256(JSON.stringify(index));
  const images = storeOf({ "web:1": { id: "", digest, from: "here" } }, [arm, index]);
  const own = new Transfers({ images, registries: SILENT, clock: new ManualClock() });
  const { platforms } = await own.resolve("web:1", undefined, signal);
  assert.deepEqual(platforms, [{ architecture: "arm64", os: "linux" }]);
});

test("an index says the platforms, a manifest alone leads to them", async () => {
  const index = {
    manifests: [
      { digest: sha256("1"), platform: { os: "linux", architecture: "amd64" } },
      { digest: sha256("2"), platform: { os: "linux", architecture: "arm", variant: "v6" } },
      { digest: sha256("3"), platform: { os: "linux", architecture: "arm", variant: "v7" } },
      { digest: sha256("4"), platform: { os: "unknown", architecture: "unknown" } },
    ],
  };
  const found = await transfers(registryOf(index)).resolve("web:1", undefined, signal);
  assert.deepEqual(found, {
    digest: sha256(JSON.stringify(index)),
    platforms: [AMD64, { architecture: "arm", os: "linux" }],
    warning: "",
  });
  const vague = { manifests: [...index.manifests, { digest: sha256("5") }] };
  assert.deepEqual((await transfers(registryOf(vague)).resolve("web:1", undefined, signal)).platforms, []);
  const config = { os: "linux", architecture: "amd64" };
  const digest = sha256(JSON.stringify(config));
  const manifest = { config: { digest, mediaType: "application/vnd.oci.image.config.v1+json", size: 40 } };
  const single = await transfers(registryOf(config, manifest)).resolve("web:1", undefined, signal);
  assert.deepEqual(single.platforms, [AMD64]);
});

test("a registry that says nothing costs two seconds and a warning", async () => {
  const clock = new ManualClock();
  const wait = transfers(SILENT, undefined, clock).resolve("web:1", undefined, signal);
  await settled();
  await clock.advance(2_000);
  const { digest, warning } = await wait;
  assert.equal(digest, "");
  assert.match(warning, /^the answer of docker\.io took longer than 2 s\nimage web:1 could not be accessed on/);
});

test("what was pulled before stands in for a registry that refuses", async () => {
  const refusing = { ...SILENT, resolve: () => Promise.reject(new SwarmError("Unavailable", "docker.io is down")) };
  const found = await transfers(refusing, { id: "", digest: LOCAL, from: "registry" }).resolve(
    "web:1",
    undefined,
    signal,
  );
  assert.equal(found.digest, LOCAL);
  assert.match(found.warning, /^docker\.io is down\nweb:1 is taken for what this node has/);
});

test("who wants the demo's image before it is here is told how to get it", async () => {
  const refusing = { ...SILENT, resolve: () => Promise.reject(new SwarmError("NotFound", "docker.io has none")) };
  const { warning } = await transfers(refusing).resolve("tsswarm/demo:1", undefined, signal);
  assert.match(
    warning,
    /^docker\.io has none\n.* run `tsswarm image load --demo` on each node\nimage tsswarm\/demo:1 could/,
  );
});

test("a login for one registry is not shown to another", async () => {
  const { warning } = await transfers(registryOf({ manifests: [] })).resolve("web:1", LOGIN, signal);
  assert.match(warning, /the login is for example\.com, and the image is on docker\.io/);
  assert.doesNotMatch(warning, /secret/);
});

test("a pull says whether the image is newer", async () => {
  const registry = registryOf({ manifests: [] });
  const root = sha256('{"manifests":[]}');
  const both = transfers(registry);
  const request = { reference: "web:1", login: undefined, allTags: false, platform: "" };
  const begin = ["1: Pulling from library/web", `Digest: ${root}`];
  assert.deepEqual(await lines(both.pull(request, signal)), [...begin, "Status: Downloaded newer image for web:1"]);
  assert.deepEqual(await lines(both.pull(request, signal)), [...begin, "Status: Image is up to date for web:1"]);
  const [, , warning] = await lines(both.pull({ ...request, platform: "linux/arm64" }, signal));
  assert.match(warning ?? "", /^WARNING: image .* web:1 .* wanted linux\/arm64, actual: linux\/amd64$/);
  const tags = { ...registry, tags: () => Promise.resolve(["1", "2"]) };
  assert.deepEqual(await lines(transfers(tags).pull({ ...request, reference: "web", allTags: true }, signal)), [
    ...begin,
    "2: Pulling from library/web",
    `Digest: ${root}`,
    "Status: Downloaded newer image for web",
  ]);
});

test("a push tells of its layers, the newest step of each, and ends with the digest", async () => {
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
    "Its layers are packed anew.",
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

test("a push that fails is told, and one that nobody waits for ends", async () => {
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

test("the volumes of an image in a registry come from its configuration, and a missing one costs only them", async () => {
  const digestOf = (document: object): string => sha256(JSON.stringify(document));
  const config = { ...AMD64, config: { Volumes: { "/var/lib/db": {} } } };
  const manifest = { config: { digest: digestOf(config), mediaType: "application/json", size: 1 } };
  const attestation = { digest: sha256("a"), platform: { os: "unknown", architecture: "unknown" } };
  const index = { manifests: [attestation, { digest: digestOf(manifest), platform: AMD64 }] };
  const resolve = (...documents: readonly object[]): ReturnType<Transfers["resolve"]> =>
    transfers(registryOf(...documents)).resolve("web:1", undefined, signal, { withVolumes: true });
  assert.deepEqual((await resolve(config, manifest)).volumes, { paths: ["/var/lib/db"] });
  assert.deepEqual((await resolve(config, manifest, index)).volumes, { paths: ["/var/lib/db"] });
  assert.deepEqual(await resolve(index), { digest: digestOf(index), platforms: [AMD64], warning: "" });
});
