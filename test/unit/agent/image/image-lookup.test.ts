// Tests how a service's image name resolves, given local images, the cluster's services and the registry.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Registries } from "../../../../agent/image/content.ts";
import { sha256 } from "../../../../agent/image/image-config.ts";
import { ImageLookup, type ImageLookupOptions, type LookupResult } from "../../../../agent/image/lookup/lookup.ts";
import type { FoundImage } from "../../../../agent/image/store/api.ts";
import { SwarmError } from "../../../../proto/base/errors.ts";
import { InventoryTag, type TagOnNode } from "../../../../proto/gen/blobs.ts";
import type { PinnedImage } from "../../../../proto/gen/local.ts";
import { RegistryLogin } from "../../../../proto/gen/specs.ts";
import { parseImageReference } from "../../../../proto/model/image/reference.ts";
import { SILENT, registryOf, storeOf } from "../../../support/agent/fake-images.ts";
import { ManualClock, settled } from "../../../support/time/manual-clock.ts";

const { signal } = new AbortController();
const WEB = { reference: "web:1", login: undefined };

/** A lookup on node m1, which has `held` as web:1. */
function lookup(registries: Registries, held?: FoundImage, more: Partial<ImageLookupOptions> = {}): ImageLookup {
  const images = storeOf(held === undefined ? {} : { "web:1": held });
  const alone = {
    hostname: "m1",
    findTag: () => Promise.resolve([]),
    pinnedAs: () => [],
    loginsFor: () => Promise.resolve([]),
  };
  return new ImageLookup({ ...alone, images, registries, clock: new ManualClock(), ...more });
}

const AMD64 = { architecture: "amd64", os: "linux" };
const LOCAL = sha256("local");
const LOGIN = RegistryLogin.create({ registry: "example.com", username: "me", password: "secret" });

test("does not query a registry for a name that was tagged locally", async () => {
  const found = await lookup(SILENT, { id: "", digest: LOCAL, from: "here" }).resolve(WEB, signal);
  assert.deepEqual(found, { digest: LOCAL, platforms: [AMD64], warning: "", local: { node: "m1", createdAtMs: 0 } });
});

test("keeps the digest in a reference, whatever other names the image has", async () => {
  const name = `web:1@${sha256("older")}`;
  const refusing = { ...SILENT, resolve: () => Promise.reject(new SwarmError("Unavailable", "docker.io is down")) };
  for (const from of ["here", "registry"] as const) {
    const images = storeOf({ [name]: { id: "", digest: LOCAL, from } });
    const own = lookup(refusing, undefined, { images });
    assert.equal((await own.resolve({ reference: name, login: undefined }, signal)).digest, sha256("older"), from);
  }
});

test("rejects an image without a digest, which other nodes would resolve by its name", async () => {
  await assert.rejects(lookup(SILENT, { id: "", digest: "", from: "here" }).resolve(WEB, signal), {
    message: /^web:1 was loaded on this node by an older tsswarm, .* Load it again/s,
  });
});

test("an image loaded for several platforms supports those that were loaded", async () => {
  const arm = { of: "arm64" };
  const entry = (architecture: string, digest: string): object => ({ digest, platform: { os: "linux", architecture } });
  const index = { manifests: [entry("arm64", sha256(JSON.stringify(arm))), entry("s390x", sha256("elsewhere"))] };
  const digest = sha256(JSON.stringify(index));
  const images = storeOf({ "web:1": { id: "", digest, from: "here" } }, [arm, index]);
  const own = lookup(SILENT, undefined, { images });
  const { platforms } = await own.resolve(WEB, signal);
  assert.deepEqual(platforms, [{ architecture: "arm64", os: "linux" }]);
});

test("takes platforms from an index, or derives them from a single manifest", async () => {
  const index = {
    manifests: [
      { digest: sha256("1"), platform: { os: "linux", architecture: "amd64" } },
      { digest: sha256("2"), platform: { os: "linux", architecture: "arm", variant: "v6" } },
      { digest: sha256("3"), platform: { os: "linux", architecture: "arm", variant: "v7" } },
      { digest: sha256("4"), platform: { os: "unknown", architecture: "unknown" } },
    ],
  };
  const found = await lookup(registryOf(index)).resolve(WEB, signal);
  assert.deepEqual(found, {
    root: await registryOf(index).resolve(parseImageReference("web:1"), undefined, signal),
    digest: sha256(JSON.stringify(index)),
    platforms: [AMD64, { architecture: "arm", os: "linux" }],
    warning: "",
  });
  const vague = { manifests: [...index.manifests, { digest: sha256("5") }] };
  assert.deepEqual((await lookup(registryOf(vague)).resolve(WEB, signal)).platforms, []);
  const config = { os: "linux", architecture: "amd64" };
  const digest = sha256(JSON.stringify(config));
  const manifest = { config: { digest, mediaType: "application/vnd.oci.image.config.v1+json", size: 40 } };
  const single = await lookup(registryOf(config, manifest)).resolve(WEB, signal);
  assert.deepEqual(single.platforms, [AMD64]);
});

test("an unresponsive registry causes a 20-second delay and a warning", async () => {
  const clock = new ManualClock();
  const wait = lookup(SILENT, undefined, { clock }).resolve(WEB, signal);
  await settled();
  await clock.advance(20_000);
  const { digest, pinsLater, warning } = await wait;
  assert.deepEqual([digest, pinsLater], ["", true]);
  assert.match(warning, /^the request to docker\.io took longer than 20 s\nimage web:1 could not be accessed on/);
});

test("a new service does not fall back to a pulled image, whose digest the error offers", async () => {
  const own = lookup(DOWN, STALE);
  const message = new RegExp(`^docker.io is down\nimage web:1 could not be looked up, .* specify web:1@${LOCAL} `);
  await assert.rejects(own.resolve(WEB, signal), { code: "FailedPrecondition", message });
  assert.equal((await own.resolve({ ...WEB, reference: `web:1@${LOCAL}` }, signal)).digest, LOCAL);
});

test("an image's ID needs no registry, whether or not this node has the image", async () => {
  const request = { ...WEB, reference: sha256("id") };
  const images = storeOf({ [request.reference]: STALE });
  assert.equal((await lookup(DOWN, undefined, { images }).resolve(request, signal)).digest, LOCAL);
  assert.equal((await lookup(DOWN).resolve(request, signal)).digest, "");
});

test("the Docker CLI's create is rejected after its lookup failed, and then works with --no-resolve-image", async () => {
  const own = lookup(DOWN, STALE);
  assert.equal((await own.describe(WEB, signal)).failure, "docker.io is down");
  await assert.rejects(own.resolve({ ...WEB, isOffline: true }, signal), /--no-resolve-image/);
  assert.equal((await own.resolve({ ...WEB, isOffline: true }, signal)).digest, "");
});

test("without a registry, workers may run an image that they have loaded, unless their images differ", async () => {
  const on = (hostname: string, more: Partial<InventoryTag> = {}): TagOnNode => ({
    hostname,
    tag: InventoryTag.create({ ...AMD64, digest: sha256(hostname), imageId: "same", isLocal: true, ...more }),
  });
  const resolve = (...workers: readonly TagOnNode[]): Promise<LookupResult> => {
    const findTag: ImageLookupOptions["findTag"] = (_tag, _signal, scope) =>
      Promise.resolve(scope?.withWorkers === true ? workers : []);
    return lookup(DOWN, undefined, { findTag }).resolve({ ...WEB, reference: "example.com/web:1" }, signal);
  };
  const { digest, warning } = await resolve(on("w1"), on("w2"), on("w3", { architecture: "arm64", imageId: "arm" }));
  assert.deepEqual([digest, /only they can run it/.test(warning)], ["", true]);
  await assert.rejects(resolve(on("w1"), on("w2", { imageId: "other" })), /w1 and w2 have different images/);
  await assert.rejects(resolve(on("w1"), on("w2", { isLocal: false })), /copy may be older/);
});

test("a name on a private registry is rejected if its lookup fails, unless the registry lacks it", async () => {
  const request = { ...WEB, reference: "example.com/web:1" };
  const denying = failing(new SwarmError("Unauthenticated", "denied"));
  await assert.rejects(lookup(denying).resolve(request, signal), /different versions.*login --cluster/);
  assert.equal((await lookup(failing(new SwarmError("NotFound", "none"))).resolve(request, signal)).digest, "");
});

test("explains how to get the demo image if it is missing", async () => {
  const refusing = { ...SILENT, resolve: () => Promise.reject(new SwarmError("NotFound", "docker.io has none")) };
  const { warning } = await lookup(refusing).resolve({ reference: "tsswarm/demo:1", login: undefined }, signal);
  assert.match(
    warning,
    /^docker\.io has none\n.* run `tsswarm image load --demo` on each node\nimage tsswarm\/demo:1 could/,
  );
});

test("does not send one registry's credentials to another", async () => {
  const { warning } = await lookup(registryOf({ manifests: [] })).resolve({ reference: "web:1", login: LOGIN }, signal);
  assert.match(warning, /the credentials are for example\.com, but the image is on docker\.io/);
  assert.doesNotMatch(warning, /secret/);
});

test("reads a remote image's volumes from its configuration, and only they are lost if it is missing", async () => {
  const digestOf = (document: object): string => sha256(JSON.stringify(document));
  const config = { ...AMD64, config: { Volumes: { "/var/lib/db": {} } } };
  const manifest = { config: { digest: digestOf(config), mediaType: "application/json", size: 1 } };
  const attestation = { digest: sha256("a"), platform: { os: "unknown", architecture: "unknown" } };
  const index = { manifests: [attestation, { digest: digestOf(manifest), platform: AMD64 }] };
  const resolve = (...documents: readonly object[]): Promise<LookupResult> =>
    lookup(registryOf(...documents)).resolve({ ...WEB, withVolumes: true }, signal);
  assert.deepEqual((await resolve(config, manifest)).volumes, { paths: ["/var/lib/db"] });
  assert.deepEqual((await resolve(config, manifest, index)).volumes, { paths: ["/var/lib/db"] });
  const { digest, platforms, volumes, warning } = await resolve(index);
  assert.deepEqual([digest, platforms, volumes, warning], [digestOf(index), [AMD64], undefined, ""]);
});

const INDEX = { manifests: [] };
const PUBLISHED = sha256(JSON.stringify(INDEX));
const RUNNING = sha256("running");
const STALE: FoundImage = { id: "stale", digest: LOCAL, from: "registry" };
const DOWN = failing(new SwarmError("Unavailable", "docker.io is down"));

function failing(error: SwarmError): Registries {
  const fail = (): Promise<never> => Promise.reject(error);
  const origin = { name: "docker.io", repository: "", manifest: fail, blob: () => assert.fail("no blob is read") };
  return { ...SILENT, resolve: fail, origin: () => origin };
}

function running(more: Partial<PinnedImage> = {}): PinnedImage {
  return { image: "web:1", digest: RUNNING, platforms: [AMD64], serviceId: "s1", ...more };
}

test("accepts a registry response after 19 seconds", async () => {
  const clock = new ManualClock();
  const quick = registryOf(INDEX);
  const resolve: Registries["resolve"] = (...call) => clock.sleep(19_000, call[2]).then(() => quick.resolve(...call));
  const wait = lookup({ ...quick, resolve }, STALE, { clock }).resolve({ ...WEB, current: running() }, signal);
  await settled();
  await clock.advance(19_000);
  assert.partialDeepStrictEqual(await wait, { digest: PUBLISHED, warning: "" });
});

test("tries the caller's credentials, then the cluster's, each once", async () => {
  const as = (username: string): RegistryLogin => RegistryLogin.create({ registry: "docker.io", username });
  const open = registryOf(INDEX);
  const tried: (string | undefined)[] = [];
  const resolve: Registries["resolve"] = (...call) => {
    tried.push(call[1]?.username);
    const refusal = new SwarmError("PermissionDenied", "denied");
    return call[1]?.username === "cluster" ? open.resolve(...call) : Promise.reject(refusal);
  };
  const loginsFor = (): Promise<RegistryLogin[]> => Promise.resolve([as("expired"), as("cluster")]);
  const found = await lookup({ ...open, resolve }, undefined, { loginsFor }).resolve(
    { ...WEB, login: as("expired") },
    signal,
  );
  assert.deepEqual([found.digest, tried], [PUBLISHED, ["expired", "cluster"]]);
});

test("after a failed lookup a service keeps its digest, or its lack of one, whatever this node pulled earlier", async () => {
  const found = await lookup(DOWN, STALE).resolve(
    { ...WEB, current: running({ image: "docker.io/library/web:1" }) },
    signal,
  );
  assert.partialDeepStrictEqual(found, {
    digest: RUNNING,
    platforms: [AMD64],
    kept: true,
    failure: "docker.io is down",
  });
  const byName = await lookup(DOWN, STALE).resolve({ ...WEB, current: running({ digest: "" }) }, signal);
  assert.deepEqual([byName.digest, byName.kept, byName.failure], ["", true, "docker.io is down"]);
});

test("after a failed lookup a service does not move to another name's copy", async () => {
  const moving = lookup(DOWN, STALE).resolve({ ...WEB, current: running({ image: "web:0" }) }, signal);
  await assert.rejects(moving, new RegExp(`may be older .* specify web:1@${LOCAL}`));
});

test("an offline request repeats a failure for a minute, until a lookup succeeds", async () => {
  const clock = new ManualClock();
  const registries = { ...DOWN };
  const own = lookup(registries, undefined, { clock });
  const offline = async (): Promise<string> =>
    (await own.resolve({ ...WEB, current: running(), isOffline: true }, signal)).digest;
  assert.equal(await offline(), "");
  await own.resolve(WEB, signal);
  assert.equal(await offline(), RUNNING);
  await clock.advance(60_000);
  assert.equal(await offline(), "");
  await own.resolve(WEB, signal);
  Object.assign(registries, registryOf(INDEX));
  await own.resolve(WEB, signal);
  assert.equal(await offline(), "");
});

test("a name built on another node resolves to that image until it is pushed, or pulled here", async () => {
  const built = running({ local: { node: "m2", createdAtMs: 5 } });
  const stranger = {
    ...failing(new SwarmError("NotFound", "no such digest")),
    resolve: (...call: Parameters<Registries["resolve"]>) => registryOf(INDEX).resolve(...call),
  };
  for (const [request, pinnedAs] of [
    [{ ...WEB, current: built }, () => []],
    [WEB, () => [built]],
  ] as const) {
    const found = await lookup(stranger, undefined, { pinnedAs }).resolve(request, signal);
    assert.deepEqual([found.digest, found.local, found.failure], [RUNNING, built.local, undefined]);
    assert.match(found.warning, /built, loaded or tagged on m2: using that image .*tsswarm pull web:1/s);
  }
  const offline = await lookup(DOWN).resolve({ ...WEB, current: built }, signal);
  assert.deepEqual([offline.digest, offline.kept], [RUNNING, undefined]);
  const pulled = await lookup(stranger, STALE).resolve({ ...WEB, current: built }, signal);
  assert.deepEqual([pulled.digest, pulled.local], [PUBLISHED, undefined]);
  assert.match(pulled.warning, /now comes from its registry: the service moves from the local image of m2/);
  const current = { ...built, digest: sha256('{"built":true}') };
  const pushed = await lookup(registryOf({ built: true }, INDEX)).resolve({ ...WEB, current }, signal);
  assert.deepEqual([pushed.digest, pushed.local], [PUBLISHED, undefined]);
  assert.match(pushed.warning, /now comes from its registry: the service moves from the local image of m2/);
  const same = await lookup(registryOf(INDEX)).resolve({ ...WEB, current: { ...built, digest: PUBLISHED } }, signal);
  assert.deepEqual([same.digest, same.local, same.warning], [PUBLISHED, undefined, ""]);
  const unrelated = await lookup(stranger, undefined, { pinnedAs: () => [built] }).resolve(
    { ...WEB, current: running() },
    signal,
  );
  assert.equal(unrelated.digest, PUBLISHED, "a service that has the name from the registry keeps to the registry");
});

test("other managers' tags say whether a name is local, rebuilt or pushed", async () => {
  const stranger = { ...registryOf(INDEX), origin: failing(new SwarmError("NotFound", "none")).origin.bind(undefined) };
  const on = (hostname: string, isLocal: boolean, createdAtMs = 0): TagOnNode => ({
    hostname,
    tag: { ...AMD64, tag: "web:1", digest: sha256(hostname), isLocal, createdAtMs },
  });
  const means = async (current: PinnedImage | undefined, ...found: readonly TagOnNode[]): Promise<string> =>
    (await lookup(stranger, undefined, { findTag: () => Promise.resolve(found) }).resolve({ ...WEB, current }, signal))
      .digest;
  const built = running({ local: { node: "m2", createdAtMs: 5 } });
  assert.equal(await means(undefined, on("m2", true), on("m3", true, 1)), sha256("m3"), "the newest build");
  assert.equal(await means(undefined, on("m2", false), on("m3", true)), PUBLISHED);
  assert.equal(await means(built, on("m2", true), on("m3", true, 1)), sha256("m2"), "rebuilt where it came from");
  assert.equal(await means(built, on("m2", false), on("m3", true)), PUBLISHED, "pushed from where it was built");
  assert.equal(await means(built, on("m3", false)), RUNNING, "another manager's pull does not count");
  assert.equal(await means(running(), on("m2", true)), PUBLISHED);
});

test("after a failed lookup the error offers the digest that services run, with or without a copy here", async () => {
  for (const held of [STALE, undefined])
    await assert.rejects(
      lookup(DOWN, held, { pinnedAs: () => [running()] }).resolve(WEB, signal),
      new RegExp(`specify web:1@${RUNNING}`),
    );
});

/** Manager m2 reports the name as the tag of a local image with this digest. */
function localOnM2(digest: string): Pick<ImageLookupOptions, "findTag"> {
  const tag = { ...AMD64, tag: "web:1", digest, isLocal: true, createdAtMs: 5 };
  return { findTag: () => Promise.resolve([{ hostname: "m2", tag }]) };
}

test("a service that an older release pinned to a manager's local image stays on that image", async () => {
  const stranger = { ...registryOf(INDEX), origin: failing(new SwarmError("NotFound", "none")).origin.bind(undefined) };
  const own = lookup(stranger, undefined, { ...localOnM2(RUNNING), pinnedAs: () => [running()] });
  const local = { node: "m2", createdAtMs: 5 };
  for (const request of [{ ...WEB, current: running() }, WEB])
    assert.partialDeepStrictEqual(await own.resolve(request, signal), { digest: RUNNING, local });
  assert.deepEqual(await own.localImageOf("web:1", RUNNING, signal), local);
});

test("a pulled image that a manager tagged stays local, although the repository has its digest", async () => {
  const digest = sha256('{"pulled":true}');
  const local = { node: "m2", createdAtMs: 5 };
  const own = lookup(registryOf({ pulled: true }, INDEX), undefined, localOnM2(digest));
  for (const current of [running({ digest, local }), undefined])
    assert.partialDeepStrictEqual(await own.resolve({ ...WEB, current }, signal), { digest, local });
});

test("a local image that no manager reports is not up to date unless the registry reports it missing", async () => {
  const resolve = (image: string, registries: Registries, more = {}): Promise<LookupResult> => {
    const current = running({ image, local: { node: "m2", createdAtMs: 5 } });
    return lookup(registries, undefined, more).resolve({ ...WEB, reference: image, current }, signal);
  };
  const outcome = ({ digest, failure, kept }: LookupResult): unknown[] => [digest, failure, kept];
  const hosted = "example.com/web:1";
  for (const code of ["Unauthenticated", "PermissionDenied", "Unavailable"] as const) {
    const registries = failing(new SwarmError(code, "no answer"));
    const found = await resolve(hosted, registries);
    assert.deepEqual(outcome(found), [RUNNING, "no answer", true], code);
    assert.match(found.warning, /^no answer\nimage example\.com\/web:1 was not updated/);
    assert.deepEqual(outcome(await resolve("web:1", registries)), [RUNNING, "no answer", undefined], code);
    assert.deepEqual(outcome(await resolve(hosted, registries, localOnM2(RUNNING))), [RUNNING, undefined, undefined]);
  }
  const absent = await resolve(hosted, failing(new SwarmError("NotFound", "none")));
  assert.deepEqual(outcome(absent), [RUNNING, undefined, undefined]);
  const pinnedAs = (): PinnedImage[] => [running({ image: hosted, local: { node: "m2", createdAtMs: 5 } })];
  const created = await lookup(DOWN, undefined, { pinnedAs }).resolve({ ...WEB, reference: hosted }, signal);
  assert.deepEqual(outcome(created), [RUNNING, "docker.io is down", undefined], "a new service keeps nothing");
});

test("warns when an image is named on a manager that has an earlier build of it", async () => {
  const current = running({ local: { node: "m2", createdAtMs: 5 } });
  const found = await lookup(SILENT, { ...STALE, from: "here" }).resolve({ ...WEB, current }, signal);
  assert.equal(found.digest, LOCAL);
  assert.match(found.warning, /switches from the image web:1 on m2 to this node's .* not newer/);
});

test("--force follows a rebuild, but not a registry's tag or another manager's earlier build", async () => {
  const force = async (
    current: PinnedImage,
    from: FoundImage["from"],
    before: FoundImage["from"] = "registry",
  ): Promise<string> => {
    const images = storeOf({
      "web:1": { id: "new", digest: LOCAL, from, createdAtMs: 5 },
      old: { id: "old", digest: RUNNING, from: before },
    });
    return (await lookup(SILENT, undefined, { images }).resolve({ ...WEB, current, onlyIfRebuilt: true }, signal))
      .digest;
  };
  const builtOn = (node: string, createdAtMs: number): PinnedImage => running({ local: { node, createdAtMs } });
  assert.equal(await force(builtOn("m1", 9), "here"), LOCAL);
  assert.equal(await force(builtOn("m2", 4), "here"), LOCAL);
  assert.equal(await force(running(), "here", "here"), LOCAL, "pinned by an older release");
  assert.equal(await force(builtOn("m2", 9), "here"), "");
  assert.equal(await force(builtOn("m1", 4), "registry"), "");
  assert.equal(await force(running(), "here"), "");
});

test("an outdated tag does not replace a deployer's build whose manager is down, but a new assignment does", async () => {
  const local = { node: "m2", createdAtMs: 20 };
  const current = { image: "web:1", digest: sha256("running"), platforms: [], serviceId: "", local };
  for (const [taggedAtMs, digest] of [
    [10, current.digest],
    [30, LOCAL],
  ] as const) {
    const tag = InventoryTag.create({ tag: "web:1", digest: LOCAL, isLocal: true, taggedAtMs });
    const assignments = (): Promise<TagOnNode[]> => Promise.resolve([{ hostname: "m1", tag }]);
    const own = lookup(SILENT, { id: "", digest: LOCAL, from: "here" }, { assignments });
    assert.equal((await own.resolve({ ...WEB, current }, signal)).digest, digest);
  }
});

test("warns an admin that a deployer built a newer image on another manager", async () => {
  const tag = { ...InventoryTag.create({ tag: "web:1", isLocal: true, createdAtMs: 1 }), stacks: ["shop"] };
  const findTag = (): Promise<TagOnNode[]> => Promise.resolve([{ hostname: "m2", tag }]);
  const found = await lookup(SILENT, { id: "", digest: LOCAL, from: "here" }, { findTag }).resolve(WEB, signal);
  assert.equal(found.digest, LOCAL);
  assert.match(found.warning, /a deployer built a newer one on m2/);
});
