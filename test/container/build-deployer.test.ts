// A deployer's builds and image calls against a real image store: what they can read, which tags they move, and that
// their cache is their own.

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { LayerProofs } from "../../agent/image/restricted/layer-proofs.ts";
import { type BuildRequest, RestrictedImages, Transfers } from "../../agent/index.ts";
import { CACHE_FIELD } from "../../agent/builder/cache/remote.ts";
import { DEFAULT_ID_MAP } from "../../agent/container/userns/range.ts";
import type { GateDeps } from "../../deploy/daemon/access/deps.ts";
import { restrictLocalImages } from "../../deploy/daemon/access/images/local.ts";
import { writeTar } from "../../deploy/packaging/demo-image/tar-writer.ts";
import { imageRightsOf } from "../../manager/lifecycle/users/images/rights.ts";
import { systemClock as clock } from "../../proto/base/clock.ts";
import { HOST_ARCHITECTURE } from "../../proto/base/host-architecture.ts";
import { InventoryTag } from "../../proto/gen/blobs.ts";
import { User, UserRole } from "../../proto/gen/users.ts";
import { normalizeUser } from "../../proto/model/users/user.ts";
import { BASE, type Built, openBuildNode } from "../build/support/node.ts";
import { memoryStore } from "../support/manager/cluster-state.ts";
import { LOCAL } from "../support/clusters/network-control.ts";
import { testClient } from "../support/registry/client.ts";
import { startMockRegistry } from "../support/registry/mock-registry.ts";
import {
  type SampleImage,
  type SamplePart,
  TYPES,
  partOf,
  referenceTo,
  sampleImage,
} from "../support/registry/sample-image.ts";

const node = await openBuildNode("deployer");
const registry = await startMockRegistry();
after(() => registry.close());

/** The tags of other managers. */
const elsewhere: object[] = [];

function imagesOf(stack: string, ...allow: string[]): RestrictedImages {
  const user = normalizeUser(
    User.fromPartial({ spec: { name: "ci", role: UserRole.DEPLOYER, stacks: [stack], allow } }),
  );
  const { client } = testClient();
  const none = (): Promise<never[]> => Promise.resolve([]);
  return new RestrictedImages(
    {
      images: node.images,
      registries: client,
      untrusted: client,
      clock,
      hostname: "m1",
      callLeader: () => Promise.resolve({ found: elsewhere, granted: true } as never),
      peers: { begin: () => () => undefined, origins: none },
      proofs: new LayerProofs(clock),
      hostCredentials: none,
    },
    imageRightsOf(memoryStore(clock), user),
  );
}

function buildAs(stack: string, dockerfile: string, more: Partial<BuildRequest> = {}): Promise<Built> {
  const restriction = { cacheScope: stack, images: imagesOf(stack) };
  return node.build(dockerfile, { output: { kind: "image", tags: [`${stack}-app`] }, restriction, ...more });
}

const named = (tag: string): Partial<BuildRequest> => ({ output: { kind: "image", tags: [tag] } });
const bank = await buildAs("bank", `FROM ${BASE}\nRUN echo secret >/pin`, {
  ...named("bank-api"),
  cacheTo: [{ kind: "inline" }],
});
await node.build(`FROM ${BASE}\nLABEL by=admin`, named("shop-tool"));

test("builds on loaded images and the stack's own, but on no other by tag, digest or ID", async () => {
  await buildAs("shop", `FROM ${BASE}\nLABEL a=1`, named("shop-base"));
  await buildAs("shop", "FROM shop-base\nLABEL b=1");
  const { digest } = await node.images.inspect("bank-api");
  // A prefix of only digits would be a stage index.
  const prefix = /(?<=:).{11,}?[a-f]/.exec(bank.id)?.[0] ?? assert.fail(bank.id);
  const refs = ["bank-api", "shop-tool", `shop-base@${digest}`, bank.id, prefix];
  for (const ref of refs) {
    const denial = { code: "PermissionDenied", message: /without the grant image=/ };
    await assert.rejects(buildAs("shop", `FROM ${ref}`), denial, ref);
    await assert.rejects(buildAs("shop", `FROM scratch\nCOPY --from=${ref} /pin /`), denial, ref);
    await assert.rejects(buildAs("shop", `FROM ${BASE}\nRUN --mount=from=${ref},target=/m true`), denial, ref);
    const namedContexts = new Map([["c", { kind: "image", ref } as const]]);
    await assert.rejects(buildAs("shop", "FROM scratch\nCOPY --from=c /pin /", { namedContexts }), denial, ref);
  }
  const restriction = { cacheScope: "shop", images: imagesOf("shop", "image=bank-api") };
  await buildAs("shop", "FROM scratch\nCOPY --from=bank-api /pin /", { restriction });
});

test("moves no tag of an admin, neither by naming its result nor by pulling a base image", async () => {
  const before = await node.images.inspect("shop-tool");
  await assert.rejects(buildAs("shop", `FROM ${BASE}`, named("shop-tool")), /belongs to an admin/);
  await assert.rejects(buildAs("shop", `FROM ${BASE}`, named(BASE)), /grant build=base\/busybox/);
  const name = `${registry.host}/pub:1`;
  registry.content.add("pub", "1", sampleImage({ content: "public" }));
  await node.images.tag("shop-tool", name);
  for (const pull of [false, true]) {
    const built = await buildAs("shop", `FROM ${name}\nLABEL c=1`, { pull });
    assert.equal((await node.images.inspect(built.id)).labels["by"], undefined);
    assert.equal((await node.images.inspect(name)).id, before.id);
  }
});

test("cached steps and cache mounts are not shared with other scopes or with admins", async () => {
  const file = `FROM ${BASE}\nRUN --mount=type=cache,target=/c echo found=$(ls /c); touch /c/left`;
  for (const build of [() => buildAs("bank", file), () => node.build(file), () => buildAs("shop", file)]) {
    assert.equal((await build()).log, "found=\n");
    assert.deepEqual((await build()).ran, []);
  }
  assert.equal((await buildAs("shop", `${file}; true`)).log, "found=left\n");
  const { ran, warnings } = await buildAs("shop", `FROM ${BASE}\nRUN echo secret >/pin`, { cacheFrom: ["bank-api"] });
  assert.equal(ran.length, 1);
  assert.match(warnings.join(), /ignoring cache bank-api/);
});

test("steps get a user namespace if the user requires one, and do not run on a node that has none", async () => {
  const file = `FROM ${BASE}\nRUN read inside outside rest </proc/self/uid_map; echo $outside`;
  const restriction = { cacheScope: "confined", images: imagesOf("shop"), requiresUserns: true };
  assert.equal((await buildAs("shop", file)).log, "0\n");
  assert.equal((await buildAs("shop", file, { restriction })).log, `${DEFAULT_ID_MAP.uid}\n`);
  const unable = await openBuildNode("unable", { userns: { idMap: DEFAULT_ID_MAP, isDefault: false, obstacle: "no" } });
  await assert.rejects(
    unable.build("FROM scratch\nRUN true", { restriction, output: { kind: "cache" } }),
    /must run in a user namespace, which this manager cannot create/,
  );
});

test("an imported cache cannot write the records of another scope", async () => {
  const file = `FROM ${BASE}\nRUN echo target >/t`;
  const recordOf = async (build: Promise<Built>): Promise<string> => {
    await build;
    const isIt = ({ description }: { readonly description: string }): boolean => description.includes("echo target");
    const [record] = await node.builder.prune({ all: true, matches: isIt });
    return record?.id ?? assert.fail("no record");
  };
  const [id, quickKey] = [await recordOf(node.build(file)), await recordOf(buildAs("shop", file))];
  const cache = { rootfs: { diff_ids: [] }, [CACHE_FIELD]: [{ id, quickKey, diffId: "", createdAtMs: 1 }] };
  const config = partOf(TYPES.config, Buffer.from(JSON.stringify(cache)));
  const manifest = { schemaVersion: 2, mediaType: TYPES.manifest, config: referenceTo(config), layers: [] };
  const root = partOf(TYPES.manifest, Buffer.from(JSON.stringify(manifest)));
  registry.content.add("cache", "1", { root, manifests: [root], blobs: [config] });
  const { ran, warnings } = await buildAs("shop", file, { cacheFrom: [`${registry.host}/cache:1`] });
  assert.deepEqual([ran.length, warnings], [1, []]);
  assert.equal((await node.build(file)).ran.length, 1);
});

test("lists, inspects, resolves, tags, pushes and removes only what is the deployer's", async () => {
  const images = imagesOf("shop", `build=${registry.host}/shop/*`);
  const deps = {
    components: { images: node.images, engine: node.engine, restrictImages: () => images },
    manager: () => ({ lookupState: () => ({ rightsOf: () => images.rights }) }),
    local: {
      removeImage: ({ ref }: { readonly ref: string }) => node.images.remove(ref, { force: false }, LOCAL.signal),
    },
  };
  const local = restrictLocalImages(deps as unknown as GateDeps, images.rights.user);
  const denial = { code: "PermissionDenied" };
  const tags = (await local.listImages({}, LOCAL)).images.flatMap((image) => image.tags);
  assert.deepEqual(tags.sort(), [BASE, "shop-app:latest", "shop-base:latest"]);
  for (const ref of ["bank-api", bank.id, "shop-tool"]) {
    await assert.rejects(local.inspectImage({ ref }, LOCAL), denial);
    await assert.rejects(local.tagImage({ ref, target: "shop-copy" }, LOCAL), denial);
  }
  const resolve = async (reference: string): Promise<string> =>
    (await local.resolveImage({ reference, login: undefined }, LOCAL)).digest;
  assert.deepEqual(
    [await resolve("bank-api"), await resolve("shop-app")],
    ["", (await node.images.inspect("shop-app")).digest],
  );
  const push = (reference: string): Promise<unknown> =>
    Array.fromAsync(local.pushImage({ reference, login: undefined, allTags: false }, LOCAL));
  const [own, planted] = [`${registry.host}/shop/app:1`, `${registry.host}/shop/admins:1`];
  await node.images.tag("bank-api", planted);
  await assert.rejects(push("shop-app"), /grant build=shop-app/);
  await assert.rejects(push(planted), denial);
  await assert.rejects(local.tagImage({ ref: "shop-app", target: "bank-api" }, LOCAL), /grant build=bank-api/);
  await local.tagImage({ ref: "shop-app", target: own }, LOCAL);
  await push(own);
  assert.ok(registry.content.manifest("shop/app", "1"));
  for (const ref of ["bank-api", BASE, bank.id])
    await assert.rejects(local.removeImage({ ref, force: false }, LOCAL), denial);
  assert.deepEqual((await local.removeImage({ ref: own, force: false }, LOCAL)).untagged, [own]);
});

/** Puts an image in the registry that also refers to bank's manifest, which the registry does not have. */
async function serveWithBank(name: string, own: SampleImage, as: "entry" | "layer"): Promise<SamplePart> {
  const { digest } = await node.images.inspect("bank-api");
  const { bytes, mediaType } = await node.images.manifest(digest);
  const other = { mediaType, digest, size: bytes.length };
  const platform = { os: "linux", architecture: HOST_ARCHITECTURE };
  const manifests = [
    { ...referenceTo(own.root), platform },
    { ...other, platform: { ...platform, variant: "v9" } },
  ];
  const layers = [{ ...other, mediaType: TYPES.layer }];
  const [type, fields] =
    as === "entry"
      ? [TYPES.index, { manifests }]
      : [TYPES.manifest, { config: referenceTo(own.blobs[0] ?? assert.fail()), layers }];
  const root = partOf(type, Buffer.from(JSON.stringify({ schemaVersion: 2, mediaType: type, ...fields })));
  registry.content.add(name, "1", { root, manifests: [own.root, root], blobs: own.blobs });
  return root;
}

test("an index that lists a private image for another platform does not make it a base image", async () => {
  const own = sampleImage({ content: "index", architecture: "s390x" });
  await serveWithBank("index", own, "entry");
  await buildAs("shop", `FROM ${registry.host}/index:1`, { output: { kind: "cache" } });
  const from = `FROM --platform=linux/${HOST_ARCHITECTURE}/v9 ${registry.host}/index@${own.root.digest} AS other`;
  await assert.rejects(buildAs("shop", `${from}\nFROM scratch\nCOPY --from=other /pin /`), /\/pin.*not found/);
});

test("a private manifest that is listed as a layer is neither stored in a build nor pushed", async () => {
  const layers = [writeTar([{ path: "known", data: Buffer.from("layer") }])];
  registry.content.add("known", "1", sampleImage({ layers }));
  await buildAs("shop", `FROM ${registry.host}/known:1`);
  await serveWithBank("layer", sampleImage({ layers, config: { User: "other" } }), "layer");
  const restriction = { cacheScope: "shop", images: imagesOf("shop", `build=${registry.host}/*`) };
  const output = { kind: "image", tags: [`${registry.host}/out:1`], pushes: true } as const;
  await assert.rejects(buildAs("shop", `FROM ${registry.host}/layer:1`, { restriction, output }), {
    code: "PermissionDenied",
    message: /did not provide it.*blob/s,
  });
});

test("a pull by digest changes neither the digest of a tagged image nor what a push or a build takes from it", async () => {
  const own = sampleImage({ content: "shared" });
  const name = `${registry.host}/shared:1`;
  registry.content.add("shared", "1", own);
  const { client } = testClient();
  const transfers = new Transfers({ images: node.images, registries: client });
  const pull = (reference: string): Promise<unknown> =>
    Array.fromAsync(transfers.pull({ reference, login: undefined, allTags: false, platform: "" }, LOCAL.signal));
  await pull(`${registry.host}/early@${(await serveWithBank("early", own, "entry")).digest}`);
  await pull(name);
  await pull(`${registry.host}/late@${(await serveWithBank("late", own, "layer")).digest}`);
  const parts = own.blobs.map(({ digest }) => digest);
  assert.equal((await node.images.inspect(name)).digest, own.root.digest);
  assert.equal((await node.images.outgoing(name, LOCAL.signal)).root.digest, own.root.digest);
  const { blobs } = await node.images.outgoing((await node.build(`FROM ${name}\nLABEL d=1`)).id, LOCAL.signal);
  assert.deepEqual(blobs.map(({ descriptor }) => descriptor.digest).slice(1), parts.slice(1));
});

test("neither a base image nor a cache gets another stack's layer by listing it", async () => {
  const copy = "FROM scratch\nCOPY pin /";
  const built = await buildAs("bank", copy, { files: { pin: "1234" } });
  const { layers: diffIds, digest } = await node.images.inspect(built.id);
  const { layers } = JSON.parse(Buffer.from((await node.images.manifest(digest)).bytes).toString()) as {
    layers: object[];
  };
  const files = { pin: "own" };
  await buildAs("shop", copy, { files });
  const isCopy = ({ description }: { readonly description: string }): boolean => description.includes("COPY pin");
  const outcomes = (await node.builder.prune({ all: true, matches: isCopy })).map(({ id }) => ({
    id,
    quickKey: id,
    diffId: diffIds[0],
    createdAtMs: 1,
  }));
  const document = {
    architecture: HOST_ARCHITECTURE,
    os: "linux",
    rootfs: { type: "layers", diff_ids: diffIds },
    [CACHE_FIELD]: outcomes,
  };
  const config = partOf(TYPES.config, Buffer.from(JSON.stringify(document)));
  const manifest = { schemaVersion: 2, mediaType: TYPES.manifest, config: referenceTo(config), layers };
  const root = partOf(TYPES.manifest, Buffer.from(JSON.stringify(manifest)));
  registry.content.add("listed", "1", { root, manifests: [root], blobs: [config] });
  await assert.rejects(buildAs("shop", `FROM ${registry.host}/listed:1`), { code: "PermissionDenied" });
  const { ran, warnings } = await buildAs("shop", copy, { files, cacheFrom: [`${registry.host}/listed:1`] });
  assert.deepEqual(ran, ["COPY pin /"]);
  assert.match(warnings.join(), /ignoring cached layer/);
});

test("parallel steps share the user's memory limit, and get their CPU limit", async () => {
  const share = { userId: "u", userName: "ci", builds: 1, nanoCpus: 5e8, memoryBytes: 64 * 2 ** 20 };
  const restriction = { cacheScope: "limited", images: imagesOf("shop"), share };
  const quota = "cd /sys/fs/cgroup; cat cpu.max 2>/dev/null || cat cpu/cpu.cfs_quota_us";
  const fill = "dd if=/dev/zero of=/dev/shm/f bs=1M count=45 2>/dev/null";
  assert.match((await buildAs("shop", `FROM ${BASE}\nRUN ${quota}; ${fill}`, { restriction })).log, /^50000\b/);
  const names = ["a", "b", "c", "d"];
  const stages = names.map((name) => `FROM ${BASE} AS ${name}\nRUN ${fill} && sleep 20 && touch /${name}`);
  const file = [...stages, "FROM scratch", ...names.map((name) => `COPY --from=${name} /${name} /`)].join("\n");
  await assert.rejects(buildAs("shop", file, { restriction }), /exit code: 137|out of memory/);
});

test("a preview uses the cache, but leaves no image, tag, cached step or cache mount", async () => {
  const preview = (tag: string, planId = "1"): Partial<BuildRequest> => ({
    output: { kind: "image", tags: [tag], planId },
  });
  const step = (name: string): string =>
    `FROM ${BASE}\nRUN --mount=type=cache,target=/p ls /p; touch /p/${name} /${name}`;
  const reviewed = await node.build(step("good"));
  const images = async (): Promise<unknown> => (await node.images.list()).map(({ id, tags }) => [id, tags]);
  const before = await images();
  assert.equal((await node.build(step("good"), preview("app"))).id, reviewed.id);
  assert.equal((await node.build(step("new"), { ...preview("app"), noCache: true })).log, "");
  await node.build("FROM app\nRUN test -e /new", preview("upper"));
  await node.build("FROM app\nRUN test -e /good", preview("upper", "2"));
  registry.content.add("fresh", "1", sampleImage({ content: "fresh" }));
  const cacheTo = [{ kind: "registry", ref: `${registry.host}/fresh:cache`, isAll: true } as const];
  await node.build(`FROM ${registry.host}/fresh:1`, { ...preview("app"), pull: true, cacheTo });
  assert.deepEqual(await images(), before);
  assert.deepEqual(registry.calls(/^PUT .*fresh/), []);
  assert.equal((await node.build(step("new"))).log, "good\n");
});

test("a build replaces the tag of a manager whose clock is ahead, also when it is cached", async (t) => {
  t.after(() => elsewhere.splice(0));
  const name = "shop-skew:latest";
  for (const aheadMs of [3_600_000, 7_200_000]) {
    const tag = InventoryTag.create({ tag: name, isLocal: true, taggedAtMs: Date.now() + aheadMs });
    elsewhere[0] = { nodeId: "m2", hostname: "m2", tag: { ...tag, stacks: ["shop"] } };
    await buildAs("shop", `FROM ${BASE}\nLABEL skew=1`, { output: { kind: "image", tags: [name] } });
    assert.equal((await imagesOf("shop").tags.held(name, t.signal))[0]?.hostname, "m1");
  }
});

test("a tag keeps its stacks through a restart, until it moves to another image", async () => {
  await node.images.tag("shop-app", "shop-app");
  await node.images.tag("bank-api", "shop-base");
  await node.close();
  const { images } = await openBuildNode("deployer");
  const stacks = [BASE, "shop-app", "shop-base", "shop-tool"].map((tag) => images.ownership(tag)?.tags[0]?.stacks);
  assert.deepEqual(stacks, [["*"], ["shop"], [], []]);
});
