// Tests where a task's image comes from (the local store, peers or a registry), and that concurrent tasks share a
// fetch.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Descriptor, ManifestBytes, Origin } from "../../../../agent/image/content.ts";
import { ImageProvider, type ImageProviderOptions, type RequestedImage } from "../../../../agent/image/provide.ts";
import type { FoundImage, PullRequest } from "../../../../agent/image/store/api.ts";
import { abortable } from "../../../../proto/base/abort.ts";
import { SwarmError } from "../../../../proto/base/errors.ts";
import { silentLogger } from "../../../../proto/base/log.ts";
import { Image, ImageProgress } from "../../../../proto/gen/local.ts";
import { RegistryLogin } from "../../../../proto/gen/specs.ts";
import { familiarReference } from "../../../../proto/model/image/reference.ts";
import type { ReportProgress } from "../../../../proto/model/task/status.ts";
import { ManualClock, settled } from "../../../support/time/manual-clock.ts";

const live = new AbortController().signal;
const [ONE = "", TWO = ""] = ["ab", "cd"].map((hex) => `sha256:${hex.repeat(32)}`);
const ID = `sha256:${"01".repeat(32)}`;
const nothing = (): void => undefined;

/** A node with a fake store, and one registry that has web:1 as ONE. */
class Ground {
  /** Keyed by the argument of `find`. */
  readonly here = new Map<string, FoundImage>();
  readonly pulls: PullRequest[] = [];
  readonly ended: string[] = [];
  /** The usernames sent to the registry, with "" for anonymous requests. */
  readonly callers: string[] = [];
  near: readonly Origin[] = [];
  noSource = "";
  repoDigests: readonly string[] = [];
  logins: readonly RegistryLogin[] = [];
  refused: readonly string[] = [];
  /** Pulls block on this. */
  gate: Promise<void> = Promise.resolve();
  /** The digest that the registry resolves the tag to. */
  tagged = ONE;
  delayMs = 0;
  /** The registry never answers. */
  isSilent = false;
  readonly clock = new ManualClock();
  readonly provider: ImageProvider;

  constructor() {
    this.provider = new ImageProvider({
      images: {
        find: (ref) => Promise.resolve(this.here.get(ref)),
        resolve: (id) => Promise.resolve({ id, config: { config: {} }, layers: [] } as never),
        inspect: () => Promise.resolve(Image.create({ repoDigests: this.repoDigests })),
        pull: (request, signal) => this.#pull(request, signal),
      },
      registries: { resolve: (_, login, signal) => this.#root(login, signal), origin: () => this.#origin() },
      peers: {
        begin: (digest) => () => void this.ended.push(digest),
        origins: () => Promise.resolve(this.near),
        whyNoSource: () => this.noSource,
      },
      loginsFor: (_registry, _signal, serviceId) => Promise.resolve(serviceId === "stranger" ? [] : this.logins),
      clock: this.clock,
      logger: silentLogger,
    } satisfies ImageProviderOptions);
  }

  provide(image: string, imageDigest?: string, say = nothing as ReportProgress, signal = live): Promise<string> {
    return this.provider.provide({ image, imageDigest }, say, signal).then(({ id }) => id);
  }

  async #root(login: RegistryLogin | undefined, signal: AbortSignal): Promise<Descriptor> {
    const caller = login?.username ?? "";
    this.callers.push(caller);
    if (this.delayMs > 0) await this.clock.sleep(this.delayMs, signal);
    if (this.isSilent) await abortable(new Promise(nothing), signal);
    if (this.refused.includes(caller)) throw new SwarmError("Unauthenticated", `no such user ${caller}`);
    return { digest: this.tagged, mediaType: "index", sizeBytes: 7 };
  }

  #origin(): Origin {
    const never = (): never => assert.fail("the store is a list");
    return { name: "docker.io", repository: "docker.io/library/web", manifest: never, blob: never };
  }

  async *#pull(request: PullRequest, signal: AbortSignal): AsyncGenerator<ImageProgress> {
    this.pulls.push(request);
    const bytes = { layer: "aaaa", doneBytes: 12_300_000, totalBytes: 60_000_000 };
    yield ImageProgress.create({ ...bytes, status: "Downloading" });
    yield ImageProgress.create({ layer: "bbbb", doneBytes: 0, totalBytes: 1_000_000, status: "Downloading" });
    yield ImageProgress.create({ ...bytes, doneBytes: 1, totalBytes: 99, status: "Extracting" });
    await abortable(this.gate, signal);
    const found: FoundImage = { id: ID, digest: request.root.digest, from: "registry" };
    this.here.set(request.root.digest, found);
    if (request.reference.digest === undefined) this.here.set(familiarReference(request.reference), found);
  }
}

test("finds a local image by digest, and by name only if nothing better is known", async () => {
  const ground = new Ground();
  ground.here.set("web:1", { id: "old", digest: "", from: "here" });
  assert.equal(await ground.provide("web:1"), "old");
  assert.equal(await ground.provide("web:1", ONE), "old", "it was loaded before digests were kept");
  ground.here.set("web:1", { id: "old", digest: TWO, from: "registry" });
  ground.here.set(TWO, { id: "old", digest: TWO, from: "registry" });
  ground.tagged = TWO;
  assert.equal(await ground.provide("web:1"), "old");
  assert.equal(await ground.provide("web:1", TWO), "old");
  assert.equal(ground.pulls.length, 0);
  ground.tagged = ONE;
  assert.equal(await ground.provide("web:1", ONE), ID, "the name stands for something else here");
  const [pull] = ground.pulls;
  assert.deepEqual([pull?.reference.tag, pull?.reference.digest], ["1", ONE], "and goes on doing so");
  await assert.rejects(ground.provide(ID), { code: "NotFound", message: `No such image: ${ID}` });
});

test("reports the digest that a service without one pulls, but not that of a loaded image", async () => {
  const ground = new Ground();
  const pulledBy = async (wanted: RequestedImage): Promise<string | undefined> =>
    (await ground.provider.provide(wanted, nothing, live)).pulledDigest;
  ground.here.set("app:1", { id: "own", digest: TWO, from: "here" });
  assert.equal(await pulledBy({ image: "web:1", pinsLater: true }), ONE);
  assert.equal(await pulledBy({ image: "web:1" }), undefined);
  assert.equal(await pulledBy({ image: "app:1", pinsLater: true }), undefined);
});

test("runs a digest that another node pulled first only if the service's repository has it", async () => {
  const ground = new Ground();
  const wanted = { image: "web:1", imageDigest: TWO, pinsLater: true };
  ground.refused = [""];
  ground.here.set(TWO, { id: "other", digest: TWO, from: "registry" });
  ground.repoDigests = [`other@${TWO}`];
  await assert.rejects(ground.provider.provide(wanted, nothing, live), /no such user/);
  ground.repoDigests = [`web@${TWO}`];
  assert.equal((await ground.provider.provide(wanted, nothing, live)).id, "other");
});

test("does not run a pulled image of another platform in place of the host's", async () => {
  const ground = new Ground();
  ground.here.set(ONE, { id: "arm", digest: ONE, from: "registry", isForeign: true });
  assert.equal(await ground.provide("web:1", ONE), ID);
  ground.here.set(ONE, { id: "arm", digest: ONE, from: "registry", isForeign: true });
  assert.equal(await ground.provide(`web:1@${ONE}`), ID);
  for (const ref of ["web:1", ONE]) ground.here.set(ref, { id: "arm", digest: ONE, from: "registry", isForeign: true });
  assert.equal(await ground.provide("web:1"), ID);
});

test("runs an image that was built for another platform only if the service names its ID", async () => {
  const ground = new Ground();
  for (const ref of ["web:1", ONE, ID])
    ground.here.set(ref, { id: ID, digest: ONE, from: "here", crossBuiltFor: "linux/s390x" });
  for (const digest of [undefined, ONE])
    await assert.rejects(ground.provide("web:1", digest), {
      code: "FailedPrecondition",
      message: /web:1 was built for linux\/s390x/,
    });
  assert.equal(await ground.provide(ID), ID);
});

test("a task whose image is on a down node reports that before the registry's error", async () => {
  const ground = new Ground();
  ground.refused = [""];
  await assert.rejects(ground.provide("web:1", ONE), { code: "Unauthenticated", message: /^no such user/ });
  ground.noSource = "only m1 has it, and m1 is down";
  await assert.rejects(ground.provide("web:1", ONE), {
    code: "Unauthenticated",
    message: /^image web is unavailable: only m1 has it, and m1 is down\. .*pulling it failed: no such user/,
  });
});

test("tasks with the same image share one pull, which is cancelled with the last of them", async () => {
  const ground = new Ground();
  const { promise, resolve } = Promise.withResolvers<undefined>();
  ground.gate = promise.then(nothing);
  const messages: string[] = [];
  const leaving = new AbortController();
  const first = ground.provide("web:1", ONE, nothing, leaving.signal);
  await settled();
  const second = ground.provide("other:2", ONE, ({ message }) => messages.push(message));
  await settled();
  leaving.abort(new SwarmError("Cancelled", "the task is to stop"));
  await assert.rejects(first, /the task is to stop/);
  resolve(undefined);
  assert.equal(await second, ID);
  assert.equal(ground.pulls.length, 1);
  assert.deepEqual(messages, ["pulling the image", "pulling the image: 60MB of 61MB"]);
  assert.deepEqual(ground.ended, [ONE]);
  const last = new AbortController();
  ground.gate = new Promise(nothing);
  ground.here.clear();
  const third = ground.provide("web:1", ONE, nothing, last.signal);
  await settled();
  last.abort(new SwarmError("Cancelled", "the task is to stop"));
  await assert.rejects(third, /the task is to stop/);
  await settled();
  assert.deepEqual(ground.ended, [ONE, ONE], "nobody waits, so nothing is fetched");
});

test("tries other nodes first, and does not need the registry while they respond", async () => {
  const ground = new Ground();
  const manifest = (): Promise<never> => Promise.reject(new SwarmError("NotFound", "it is gone"));
  const gone: Origin = { name: "node w1", repository: undefined, manifest, blob: () => assert.fail("it is gone") };
  const there = { ...gone, manifest: () => Promise.resolve({ mediaType: "index", bytes: new Uint8Array(7) }) };
  ground.near = [gone, there];
  assert.equal(await ground.provide("web:1", ONE), ID);
  assert.deepEqual(ground.callers, []);
  assert.deepEqual(
    ground.pulls[0]?.origins.map(({ name }) => name),
    ["node w1", "node w1", "docker.io"],
  );
  assert.equal(ground.pulls[0].root.sizeBytes, 7);
});

test("tries the next credentials after a rejection, and reports the last rejection", async () => {
  const ground = new Ground();
  ground.logins = ["cluster", "machine"].map((username) => RegistryLogin.create({ username }));
  ground.refused = ["cluster"];
  assert.equal(await ground.provide("web:1"), ID);
  assert.deepEqual(ground.callers, ["cluster", "machine"]);
  ground.here.clear();
  ground.refused = ["cluster", "machine", ""];
  await assert.rejects(ground.provide("web:1"), { code: "Unauthenticated", message: "no such user machine" });
});

test("the error for a denied image mentions a different local image of that name", async () => {
  const ground = new Ground();
  ground.refused = [""];
  ground.here.set("web:1", { id: "old", digest: TWO, from: "here" });
  await assert.rejects(ground.provide("web:1", ONE), {
    code: "Unauthenticated",
    message: `no such user ; this node has a different image with that name (${TWO})`,
  });
});

test("a task that cannot find the demo image explains how to get it", async () => {
  const ground = new Ground();
  ground.refused = [""];
  await assert.rejects(ground.provide("tsswarm/demo:1"), {
    code: "Unauthenticated",
    message: /^no such user ; .* run `tsswarm image load --demo` on each node$/,
  });
});

/** A node that has web:1 as TWO, while the tag in the registry has moved to ONE. */
function withOldCopy(from: FoundImage["from"] = "registry"): Ground {
  const ground = new Ground();
  for (const ref of ["web:1", TWO]) ground.here.set(ref, { id: "old", digest: TWO, from });
  return ground;
}

test("a registry's tag is looked up for each task, once for tasks that start together, and pulled when it has moved", async () => {
  const ground = withOldCopy();
  assert.deepEqual(await Promise.all([ground.provide("web:1"), ground.provide("web:1")]), [ID, ID]);
  assert.deepEqual([ground.callers.length, ground.pulls.length], [1, 1]);
  assert.equal(await ground.provide("web:1"), ID);
  assert.deepEqual([ground.callers.length, ground.pulls.length], [2, 1]);
  assert.equal(ground.clock.pending, 0);
});

test("local names, digests and ids are never looked up", async () => {
  const local = withOldCopy("here");
  assert.equal(await local.provide("web:1"), "old");
  const pinned = withOldCopy();
  assert.equal(await pinned.provide("web:1", TWO), "old");
  assert.equal(await pinned.provide(`web:1@${TWO}`), "old");
  assert.equal(await pinned.provide(TWO), "old");
  assert.deepEqual([...local.callers, ...pinned.callers], []);
});

test("an unresponsive registry delays one task, and later ones use the local copy during a growing backoff", async () => {
  const ground = withOldCopy();
  ground.isSilent = true;
  for (const [lookups, pauseMs] of [30_000, 60_000].entries()) {
    const delayed = ground.provide("web:1");
    await settled();
    await ground.clock.advance(10_000);
    assert.equal(await delayed, "old");
    await ground.clock.advance(pauseMs - 1);
    assert.equal(await ground.provide("web:1"), "old");
    assert.equal(ground.callers.length, lookups + 1);
    await ground.clock.advance(1);
  }
  ground.isSilent = false;
  assert.equal(await ground.provide("web:1"), ID);
});

test("a rejection or a failed download falls back to the local copy, and a quick failure is not remembered", async () => {
  const refused = withOldCopy();
  refused.refused = [""];
  assert.equal(await refused.provide("web:1"), "old");
  refused.refused = [];
  assert.equal(await refused.provide("web:1"), ID);
  const broken = withOldCopy();
  broken.gate = Promise.reject(new SwarmError("Unavailable", "connection reset"));
  assert.equal(await broken.provide("web:1"), "old");
  broken.gate = Promise.resolve();
  assert.equal(await broken.provide("web:1"), ID);
});

test("an outage does not keep a task without a local copy from trying the registry", async () => {
  const ground = withOldCopy();
  ground.isSilent = true;
  const delayed = ground.provide("web:1");
  await settled();
  await ground.clock.advance(10_000);
  assert.equal(await delayed, "old");
  ground.isSilent = false;
  assert.equal(await ground.provide("other:1"), ID);
});

test("a slow registry extends the head start of the node that is fetching from it", async () => {
  const ground = new Ground();
  const { clock } = ground;
  const manifest = (): Promise<ManifestBytes> =>
    clock.sleep(arrivesMs - clock.now(), live).then(() => ({ mediaType: "index", bytes: new Uint8Array(7) }));
  const arrivesMs = clock.now() + 7_500;
  ground.near = [{ name: "node w1", repository: undefined, manifest, blob: () => assert.fail("the store is a list") }];
  ground.delayMs = 2_500;
  const provided = ground.provide("web:1", ONE);
  await settled();
  await clock.advance(7_500);
  assert.equal(await provided, ID);
  assert.equal(ground.pulls[0]?.origins[0]?.name, "node w1");
});

test("a slow node does not send the name of a locally built image to a registry", async () => {
  const ground = new Ground();
  const manifest = (): Promise<ManifestBytes> =>
    ground.clock.sleep(20_000, live).then(() => ({ mediaType: "index", bytes: new Uint8Array(7) }));
  ground.near = [{ name: "node m1", repository: undefined, manifest, blob: () => assert.fail("the store is a list") }];
  const wanted = { image: "web:1", imageDigest: ONE, localImage: { node: "m1", createdAtMs: 0 } };
  const provided = ground.provider.provide(wanted, nothing, live);
  await settled();
  await ground.clock.advance(20_000);
  assert.equal((await provided).id, ID);
  assert.deepEqual(ground.callers, []);
});

test("a service without credentials is told how to get them, and does not fail another that joins its fetch", async () => {
  const ground = new Ground();
  ground.logins = [RegistryLogin.create({ username: "anna" })];
  ground.refused = [""];
  const provide = (serviceId: string) => ground.provider.provide({ image: "web:1", serviceId }, nothing, live);
  const [denied, allowed] = [provide("stranger"), provide("owner")];
  await assert.rejects(denied, /"login --cluster" or deploy with --with-registry-auth/);
  assert.equal((await allowed).id, ID);
});
