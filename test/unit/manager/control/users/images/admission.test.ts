// Tests which images a deployer's services may run, and that each ends up pinned to the digest that was verified.

import assert from "node:assert/strict";
import { test } from "node:test";
import { isNodeLocal } from "../../../../../../agent/image/registry/address-rule.ts";
import { authorizeControl } from "../../../../../../manager/control/authorize-control.ts";
import { trustsRegistry } from "../../../../../../manager/lifecycle/users/images/rights.ts";
import { systemClock } from "../../../../../../proto/base/clock.ts";
import { Mount_Type, type RegistryLogin } from "../../../../../../proto/gen/specs.ts";
import { StackService, StackSpec } from "../../../../../../proto/gen/stacks.ts";
import { SetRegistryLoginRequest } from "../../../../../../proto/gen/control.ts";
import { User } from "../../../../../../proto/gen/users.ts";
import { CredentialState } from "../../../../../../proto/model/image/registry-credentials.ts";
import { normalizeServiceSpec } from "../../../../../../proto/model/objects.ts";
import { collectPages } from "../../../../../../proto/rpc/pages.ts";
import { stackMessages } from "../../../../../../proto/rpc/stack-messages.ts";
import { LOCAL } from "../../../../../support/clusters/network-control.ts";
import { loginOf, testClient } from "../../../../../support/registry/client.ts";
import { sampleIndex, TYPES, partOf, referenceTo, sampleImage } from "../../../../../support/registry/sample-image.ts";
import { BANK, SHOP, type Fields, assertDenied, replicas, service } from "../deployer/support/bench.ts";
import { type Images, PRIVATE, PUBLIC, openImages } from "./support.ts";
import { CATALOG } from "../../../../../../manager/features/catalog.ts";

const SECRET = PRIVATE.root.digest;
const digestOf = (letter: string): string => `sha256:${letter.repeat(64)}`;
let services = 0;

/** Creates a service as the deployer, and returns its digest. */
async function run({ ci }: Images, container: Fields, ...logins: RegistryLogin[]): Promise<string | undefined> {
  const spec = service(container, {}, { name: `shop_${services++}` });
  return (await ci().createService({ spec, logins: { logins } }, LOCAL)).service?.spec?.task?.container?.imageDigest;
}

test("pins a public image, and a private one only with the deployer's own credentials", async (t) => {
  const images = await openImages(t);
  const { closed, open } = images;
  const image = `${closed.host}/app:1`;
  assert.equal(await run(images, { image: `${open.host}/pub:1` }), PUBLIC.root.digest);
  await assertDenied(run(images, { image }), /grant image=127\S+\/app:.*--with-registry-auth.*grant login=127/);
  await assertDenied(run(images, { image }, loginOf(closed.host, "anna", "wrong")), /grant image=/);
  assert.equal(await run(images, { image }, loginOf(closed.host, "anna", "a")), SECRET);
  assert.equal(await run(images, { image }), SECRET, "the stack's stored credentials are its own");
  closed.content.add("other", "1", PUBLIC);
  await assertDenied(run(images, { image: `${closed.host}/other:1` }), /--with-registry-auth/);
});

test("tries the cluster's and the host's credentials only with a grant, and during an upgrade another stack's for its image", async (t) => {
  for (const [source, grant, other] of [
    ["cluster", "login=HOST", "build=HOST/app"],
    ["host", "login=HOST", "build=HOST/app"],
    ["host", "image=HOST/app", "image=HOST/other"],
    ["service", "image=HOST/app", "login=HOST"],
  ] as const) {
    const images = await openImages(t);
    const { bench, closed } = images;
    const [image, login] = [`${closed.host}/app:1`, loginOf(closed.host, "anna", "a")];
    if (source === "host") images.hostLogins.push(login);
    if (source === "cluster") await bench.control.setRegistryLogin(SetRegistryLoginRequest.create({ login }), LOCAL);
    if (source === "service") {
      const spec = service({ image, imageDigest: SECRET }, {}, { name: "bank_api", labels: BANK });
      await bench.control.createService({ spec, logins: { logins: [login] } }, LOCAL);
      const [stored = assert.fail()] = bench.fake.view.registryCredentials.all();
      bench.fake.commit((tx) => tx.registryCredentials.update({ ...stored, state: CredentialState.SUCCEEDED }));
    }
    bench.changeUser({ allow: [other.replace("HOST", closed.host)] });
    await assertDenied(run(images, { image }), /grant image=/);
    await assertDenied(run(images, { image, imageDigest: SECRET }), /grant image=/);
    bench.changeUser({ allow: [grant.replace("HOST", closed.host)] });
    assert.equal(await run(images, { image }), SECRET, `${source} ${grant}`);
  }
});

test("runs a loaded image and the stack's builds, but no other tag, digest or ID on the managers", async (t) => {
  const images = await openImages(t);
  images.tag("base:1", digestOf("a"), ["*"]);
  images.tag("shop-web:latest", digestOf("b"), ["shop"]);
  images.tag("bank-api:latest", digestOf("c"), ["bank"]);
  images.tag("shop-tool:latest", digestOf("d"), []);
  assert.equal(await run(images, { image: "base:1" }), digestOf("a"));
  assert.equal(await run(images, { image: "shop-web", imageDigest: digestOf("b") }), digestOf("b"));
  for (const container of [
    { image: "bank-api" },
    { image: "shop-tool" },
    { image: `bank-api@${digestOf("c")}` },
    { image: `shop-web@${digestOf("c")}` },
    { image: "base:1", imageDigest: digestOf("c"), localImage: { node: "m1" } },
    { image: `${images.open.host}/pub:1`, imageDigest: digestOf("c") },
    { image: digestOf("c") },
    { image: "cccccccccccc" },
    { image: "base:1", mounts: [{ type: Mount_Type.IMAGE, source: "bank-api", target: "/m", image: {} }] },
    {
      image: "base:1",
      mounts: [{ type: Mount_Type.IMAGE, source: "base:1", target: "/m", image: { digest: SECRET } }],
    },
  ])
    await assertDenied(run(images, container), /without the grant image=/);
  images.bench.changeUser({ allow: ["image=bank-api", `image=${digestOf("e")}`] });
  assert.equal(await run(images, { image: "bank-api" }), digestOf("c"));
  await assertDenied(run(images, { image: "bank-api", imageDigest: digestOf("d") }), /may not use image/);
  await assertDenied(run(images, { image: digestOf("e"), imageDigest: digestOf("d") }), /may not use image/);
});

test("a registry that only names a private image's manifest or config proves nothing", async (t) => {
  const images = await openImages(t);
  const { content, host } = images.open;
  const index = sampleIndex([PRIVATE]);
  content.add("index", "1", { ...index, manifests: [index.root], blobs: [] });
  content.add("manifest", "1", { ...PRIVATE, blobs: [] });
  content.add("wrapped", "1", { ...index, blobs: [] });
  for (const name of ["index", "manifest", "wrapped"])
    await assertDenied(run(images, { image: `${host}/${name}:1` }), /registry did not provide it/);
  content.add("complete", "1", index);
  assert.equal(await run(images, { image: `${host}/complete:1` }), index.root.digest);
});

test("a registry on the node's loopback address gets no request without a grant", async (t) => {
  const images = await openImages(t, testClient({ forbids: isNodeLocal }).client);
  const { bench, open } = images;
  await assertDenied(run(images, { image: `${open.host}/pub:1` }), /grant image=.*loopback or link-local/);
  assert.deepEqual(open.calls(), []);
  bench.changeUser({ allow: [`image=${open.host}/*`] });
  assert.equal(await run(images, { image: `${open.host}/pub:1` }), PUBLIC.root.digest);
});

test("an image that an admin gave the stack stays usable without its registry, but no other digest of it", async (t) => {
  const { bench, ci, closed } = await openImages(t);
  const image = `${closed.host}/app:1`;
  await bench.createAsAdmin(service({ image, imageDigest: SECRET }));
  for (const [count, container] of [{ image }, { image, imageDigest: SECRET }].entries()) {
    await bench.update(service(container, {}, replicas(count + 2)), {}, ci());
    assert.equal(bench.service("shop_web").spec.task.container.imageDigest, SECRET);
  }
  assert.deepEqual(closed.calls(), []);
  for (const imageDigest of ["", digestOf("a")])
    await assertDenied(bench.update(service({ image, imageDigest }), {}, ci()), /grant image=/);
});

test("the transaction rejects a name that was not pinned", async (t) => {
  const { bench } = await openImages(t);
  await assertDenied(bench.create(service({ image: "web:2" })), /no digest without the grant image=web/);
});

test("a stack's images and image mounts are pinned, and one denied image stops the deploy", async (t) => {
  const { bench, ci, open, tag } = await openImages(t);
  tag("base:1", digestOf("a"), ["*"]);
  const mounts = [{ type: Mount_Type.IMAGE, source: "base:1", target: "/m", image: {} }];
  const deploy = (...names: string[]): Promise<unknown> => {
    const all = names.map((image, at) => service({ image, mounts }, {}, { name: `shop_s${at}` }));
    const stack = {
      ...StackSpec.create(),
      name: "shop",
      services: all.map((spec) => ({ ...StackService.create(), spec })),
    };
    return collectPages(ci().deployStack(stackMessages(stack, {}), LOCAL));
  };
  await assertDenied(deploy(`${open.host}/pub:1`, "bank-api"), /grant image=bank-api/);
  assert.equal(bench.fake.view.deployments.count(), 0);
  await deploy(`${open.host}/pub:1`);
  const { container } = normalizeServiceSpec(bench.fake.view.deploymentSteps.all()[0]?.service).task;
  assert.deepEqual([container.imageDigest, container.mounts[0]?.image?.digest], [PUBLIC.root.digest, digestOf("a")]);
});

test("sends only usable images to nodes, under a name that moves no tag there", async (t) => {
  const { ci, sent, tag } = await openImages(t);
  tag("shop-web:latest", digestOf("b"), ["shop"]);
  tag("bank-api:latest", digestOf("c"), ["bank"]);
  const send = (name: string, digest: string): Promise<unknown> =>
    Array.fromAsync(ci().sendImage({ name, digest, nodeRefs: [] }, LOCAL));
  for (const name of ["bank-api", "shop-web", `shop-web@${digestOf("b")}`])
    await assertDenied(send(name, digestOf("c")), /grant image=/);
  await assertDenied(send("nginx", digestOf("b")), /grant image=nginx/);
  assert.equal(sent.length, 0);
  await send("shop-web", digestOf("b"));
  assert.deepEqual([...new Set(sent)], [`shop-web@${digestOf("b")}`]);
});

test("admits no image that lists a layer which its registry cannot produce", async (t) => {
  const images = await openImages(t);
  const { open } = images;
  const [config = assert.fail(), secret = assert.fail()] = PRIVATE.blobs;
  const own = PUBLIC.blobs[1] ?? assert.fail();
  const manifest = {
    schemaVersion: 2,
    mediaType: TYPES.manifest,
    config: referenceTo(config),
    layers: [referenceTo(own)],
  };
  const root = partOf(TYPES.manifest, Buffer.from(JSON.stringify(manifest)));
  open.content.add("digest", "1", { ...PRIVATE, blobs: [config] });
  open.content.add("diff", "1", { root, manifests: [root], blobs: [config, own] });
  open.content.add("chain", "1", sampleImage({ layers: [Buffer.from(`${own.digest} ${secret.digest}`)] }));
  await assertDenied(run(images, { image: `${open.host}/digest:1` }), /did not provide it/);
  for (const name of ["diff", "chain"])
    await assertDenied(run(images, { image: `${open.host}/${name}:1` }), /is not the layer/);
  open.content.add("pub", "2", sampleImage({ content: "public", config: { User: "other" } }));
  for (const tag of ["1", "2"]) await run(images, { image: `${open.host}/pub:${tag}` });
  assert.equal(open.calls(new RegExp(`pub/blobs/${own.digest}`)).length, 1);
});

test("nodes trust a deployer's registry only once a grant covers it", async (t) => {
  const images = await openImages(t);
  const { bench, open } = images;
  const trusts = (ifUnused: boolean): boolean =>
    trustsRegistry(
      {
        services: bench.fake.view.services,
        registryCredentials: bench.fake.view.registryCredentials,
        users: { all: () => [bench.user] },
      } as never,
      { registry: open.host, ifUnused },
    );
  assert.deepEqual([trusts(true), trusts(false)], [true, false]);
  await run(images, { image: `${open.host}/pub:1` });
  assert.equal(trusts(true), false);
  bench.changeUser({ allow: [`image=${open.host}/*`] });
  assert.equal(trusts(false), true);
});

test("a new leader downloads only the layers that the deployer's services do not already run", async (t) => {
  for (const [labels, downloads] of [
    [SHOP, 0],
    [BANK, 1],
  ] as const) {
    const images = await openImages(t);
    const { bench, open } = images;
    const [base, added] = [Buffer.alloc(1_024), Buffer.alloc(2_048)];
    const [first, second] = [sampleImage({ layers: [base] }), sampleImage({ layers: [base, added] })];
    open.content.add("app", "1", first);
    open.content.add("app", "2", second);
    await bench.createAsAdmin(service({ image: `${open.host}/app:1`, imageDigest: first.root.digest }, {}, { labels }));
    await run(images, { image: `${open.host}/app:2` });
    const counts = second.blobs.slice(1).map(({ digest }) => open.calls(new RegExp(digest)).length);
    assert.deepEqual(counts, [downloads, 1]);
  }
});

test("a deployer whose credential is revoked while their image is verified creates nothing", async (t) => {
  const { bench } = await openImages(t);
  const setKey = (keyHash: string): void => {
    const { credentials } = User.fromPartial({ credentials: [{ keyHash, expiresAtMs: Date.now() + 60_000 }] });
    bench.fake.commit((tx) => tx.users.update({ ...bench.user, credentials }));
  };
  const verifyImage = (): Promise<unknown> => {
    setKey("rotated");
    return Promise.resolve({ digest: SECRET, platforms: [] });
  };
  setKey("key");
  const control = authorizeControl(bench.control, {
    operations: CATALOG.operations,
    store: bench.fake.store,
    clock: systemClock,
    verifyImage,
  } as never);
  const context = { ...LOCAL, caller: { kind: "user", keyHash: "key" } } as never;
  await assert.rejects(control.createService({ spec: service() }, context), { code: "Unauthenticated" });
});

test("the grant images-from gives the images that a stack runs now, and nothing else of it", async (t) => {
  const images = await openImages(t);
  const { bench, open } = images;
  const [running, other] = ["a", "b"].map((letter) => ({ image: `${open.host}/api:1`, imageDigest: digestOf(letter) }));
  await bench.createAsAdmin(service(running, {}, { name: "bank_api", labels: BANK }));
  const read = (stack: string) => images.ci().getStackImages({ stack }, LOCAL);
  for (const stack of ["bank", "missing"]) await assertDenied(read(stack), /without the grant images-from=/);
  await assertDenied(run(images, { ...running }), /grant image=/);
  bench.changeUser({ allow: ["images-from=bank"] });
  await assertDenied(run(images, { ...other }), /grant image=/);
  assert.equal(await run(images, { ...running }), digestOf("a"));
  bench.fake.settle();
  const response = await read("bank");
  assert.equal(response.images.find((each) => each.service === "api")?.digest, digestOf("a"));
  assert.doesNotMatch(JSON.stringify(response), /1234/);
  await assertDenied(bench.ci.getStackVersions({ stack: "bank", number: 0 }, LOCAL), /no access to stack bank/);
});
