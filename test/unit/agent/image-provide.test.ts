// Where the image of a task comes from: what is here, other nodes, a registry; and that one fetch does for all who wait.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Descriptor, Origin } from "../../../agent/image/content.ts";
import { ImageProvider, type ImageProviderOptions } from "../../../agent/image/provide.ts";
import type { FoundImage, PullRequest } from "../../../agent/image/store-calls.ts";
import { abortable } from "../../../proto/base/abort.ts";
import { SwarmError } from "../../../proto/base/errors.ts";
import { ImageProgress } from "../../../proto/gen/local.ts";
import { RegistryLogin } from "../../../proto/gen/specs.ts";
import { familiarReference } from "../../../proto/model/image-reference.ts";
import { settled } from "../../support/manual-clock.ts";

const live = new AbortController().signal;
const [ONE = "", TWO = ""] = ["ab", "cd"].map((hex) => `sha256:${hex.repeat(32)}`);
const ID = `sha256:${"01".repeat(32)}`;
const nothing = (): void => undefined;

/** A node whose store is a list, beside one registry that has web:1 as ONE. */
class Ground {
  /** By what `find` is asked for. */
  readonly here = new Map<string, FoundImage>();
  readonly pulls: PullRequest[] = [];
  readonly ended: string[] = [];
  /** Usernames that asked the registry; "": nobody. */
  readonly callers: string[] = [];
  near: readonly Origin[] = [];
  noSource = "";
  logins: readonly RegistryLogin[] = [];
  refused: readonly string[] = [];
  /** A pull waits for it. */
  gate: Promise<void> = Promise.resolve();
  readonly provider: ImageProvider;

  constructor() {
    this.provider = new ImageProvider({
      images: {
        find: (ref) => Promise.resolve(this.here.get(ref)),
        resolve: (id) => Promise.resolve({ id, config: {}, layers: [] } as never),
        pull: (request, signal) => this.#pull(request, signal),
      },
      registries: { resolve: (_, login) => Promise.try(() => this.#root(login)), origin: () => this.#origin() },
      peers: {
        begin: (digest) => () => void this.ended.push(digest),
        origins: () => Promise.resolve(this.near),
        whyNoSource: () => this.noSource,
      },
      loginsFor: () => Promise.resolve(this.logins),
    } satisfies ImageProviderOptions);
  }

  provide(
    image: string,
    imageDigest?: string,
    say = nothing as (text: string) => void,
    signal = live,
  ): Promise<string> {
    return this.provider.provide({ image, imageDigest }, say, signal).then(({ id }) => id);
  }

  #root(login: RegistryLogin | undefined): Descriptor {
    const caller = login?.username ?? "";
    this.callers.push(caller);
    if (this.refused.includes(caller)) throw new SwarmError("Unauthenticated", `no such user ${caller}`);
    return { digest: ONE, mediaType: "index", sizeBytes: 7 };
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

test("what is here is taken by its digest, and by its name only where nothing better is known", async () => {
  const ground = new Ground();
  ground.here.set("web:1", { id: "old", digest: "", from: "here" });
  assert.equal(await ground.provide("web:1"), "old");
  assert.equal(await ground.provide("web:1", ONE), "old", "it was loaded before digests were kept");
  ground.here.set("web:1", { id: "old", digest: TWO, from: "registry" });
  ground.here.set(TWO, { id: "old", digest: TWO, from: "registry" });
  assert.equal(await ground.provide("web:1"), "old");
  assert.equal(await ground.provide("web:1", TWO), "old");
  assert.equal(ground.pulls.length, 0);
  assert.equal(await ground.provide("web:1", ONE), ID, "the name stands for something else here");
  const [pull] = ground.pulls;
  assert.deepEqual([pull?.reference.tag, pull?.reference.digest], ["1", ONE], "and goes on doing so");
  await assert.rejects(ground.provide(ID), { code: "NotFound", message: `No such image: ${ID}` });
});

test("an image of another platform, which somebody pulled, is not run in place of this machine's", async () => {
  const ground = new Ground();
  ground.here.set(ONE, { id: "arm", digest: ONE, from: "registry", isForeign: true });
  assert.equal(await ground.provide("web:1", ONE), ID);
  ground.here.set(ONE, { id: "arm", digest: ONE, from: "registry", isForeign: true });
  assert.equal(await ground.provide(`web:1@${ONE}`), ID);
});

test("a task whose image is on a node that is down says so before what the registry said", async () => {
  const ground = new Ground();
  ground.refused = [""];
  await assert.rejects(ground.provide("web:1", ONE), { code: "Unauthenticated", message: /^no such user/ });
  ground.noSource = "only m1 has it, and m1 is down";
  await assert.rejects(ground.provide("web:1", ONE), {
    code: "Unauthenticated",
    message: /^image web is unavailable: only m1 has it, and m1 is down\. .*pulling it failed: no such user/,
  });
});

test("tasks of one image wait for one pull, and it ends with the last of them", async () => {
  const ground = new Ground();
  const { promise, resolve } = Promise.withResolvers<undefined>();
  ground.gate = promise.then(nothing);
  const messages: string[] = [];
  const leaving = new AbortController();
  const first = ground.provide("web:1", ONE, nothing, leaving.signal);
  await settled();
  const second = ground.provide("other:2", ONE, (text) => messages.push(text));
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

test("other nodes are asked before the registry, which is not needed while they answer", async () => {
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

test("a login that is refused gives way to the next, and the last refusal is the reason", async () => {
  const ground = new Ground();
  ground.logins = ["cluster", "machine"].map((username) => RegistryLogin.create({ username }));
  ground.refused = ["cluster"];
  assert.equal(await ground.provide("web:1"), ID);
  assert.deepEqual(ground.callers, ["cluster", "machine"]);
  ground.here.clear();
  ground.refused = ["cluster", "machine", ""];
  await assert.rejects(ground.provide("web:1"), { code: "Unauthenticated", message: "no such user machine" });
});

test("who is refused an image while the node has another one of that name is told so", async () => {
  const ground = new Ground();
  ground.refused = [""];
  ground.here.set("web:1", { id: "old", digest: TWO, from: "here" });
  await assert.rejects(ground.provide("web:1", ONE), {
    code: "Unauthenticated",
    message: `no such user ; this node has another image of that name (${TWO})`,
  });
});

test("a task that wants the demo's image and finds it nowhere says how to get it", async () => {
  const ground = new Ground();
  ground.refused = [""];
  await assert.rejects(ground.provide("tsswarm/demo:1"), {
    code: "Unauthenticated",
    message: /^no such user ; .* run `tsswarm image load --demo` on each node$/,
  });
});
