// An image's digests survive a full round trip: skopeo pushes it to a registry, the node pulls it and pushes it to
// another, and skopeo pulls it from there.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { after, test } from "node:test";
import { parseImageReference } from "../../proto/model/image/reference.ts";
import { openStore, signal, statuses } from "../container/support/image-archives.ts";
import { testClient } from "../support/registry/client.ts";
import { type MockRegistry, startMockRegistry } from "../support/registry/mock-registry.ts";
import { type RealRegistry, startRegistry } from "../support/registry/real-registry.ts";
import { sampleImage, sampleIndex } from "../support/registry/sample-image.ts";
import { skopeo } from "../support/registry/skopeo.ts";

const real: RealRegistry[] = [];
const mocks: MockRegistry[] = [];
after(async () => {
  await Promise.all([...real, ...mocks].map((registry) => ("stop" in registry ? registry.stop() : registry.close())));
});

const UNVERIFIED = ["--src-tls-verify=false", "--dest-tls-verify=false"];

for (const [kind, image] of Object.entries({
  "of one platform": sampleImage({ content: "one" }),
  "of two platforms": sampleIndex([
    sampleImage({ content: "own" }),
    sampleImage({ architecture: "s390x", content: "other" }),
  ]),
})) {
  test(`an image ${kind} keeps its digests from skopeo's push, through a pull and a push, back to skopeo`, async () => {
    const [from, to] = [await startRegistry({ tls: true }), await startRegistry()];
    const mock = await startMockRegistry();
    real.push(from, to);
    mocks.push(mock);
    mock.content.add("team/web", "1", image);
    await skopeo(
      "copy",
      "--all",
      ...UNVERIFIED,
      `docker://${mock.host}/team/web:1`,
      `docker://${from.host}/team/web:1`,
    );

    const { client } = testClient();
    const { store } = await openStore();
    const source = parseImageReference(`${from.host}/team/web:1`);
    const root = await client.resolve(source, undefined, signal);
    assert.equal(root.digest, image.root.digest);
    const origins = [client.origin(source, undefined)];
    await statuses(store.pull({ reference: source, root, origins }, signal));

    const target = { reference: parseImageReference(`${to.host}/copy/web:2`), login: undefined };
    const outgoing = await store.outgoing(`${from.host}/team/web:1`, signal);
    const pushed = await client.push(target, outgoing, () => undefined, signal);
    const there = `docker://${to.host}/copy/web:2`;
    const raw = await skopeo("inspect", "--raw", "--tls-verify=false", there);
    assert.equal(pushed.digest, outgoing.root.digest);
    assert.deepEqual(Buffer.from(raw), image.manifests.find(({ digest }) => digest === pushed.digest)?.bytes);
    await skopeo("copy", ...UNVERIFIED, there, `docker://${mock.host}/back/web:3`);
    const own = image.manifests[0];
    assert.ok(own);
    assert.deepEqual(mock.content.manifest("back/web", "3")?.bytes, own.bytes);
  });
}

test("a layer download that is cut off twice resumes and completes correctly", async () => {
  const mock = await startMockRegistry();
  mocks.push(mock);
  const image = sampleImage({ content: randomBytes(3_000_000) });
  mock.content.add("team/web", "1", image);
  const layer = image.blobs[1];
  assert.ok(layer);
  mock.change(
    new RegExp(`^GET .*blobs/${layer.digest}`),
    (answer) => ({
      ...answer,
      headers: { ...answer.headers, "content-length": String(answer.body.length) },
      body: answer.body.subarray(0, 1_000_000),
      then: "cut",
    }),
    2,
  );
  const { client } = testClient();
  const { store } = await openStore();
  const reference = parseImageReference(`${mock.host}/team/web:1`);
  const root = await client.resolve(reference, undefined, signal);
  await statuses(store.pull({ reference, root, origins: [client.origin(reference, undefined)] }, signal));
  assert.equal((await store.inspect(`${mock.host}/team/web:1`)).digest, image.root.digest);
  const asked = mock.requests.filter(({ path }) => path.endsWith(layer.digest)).map(({ headers }) => headers["range"]);
  assert.equal(asked.length, 3);
  assert.deepEqual(asked[0], undefined);
  const starts = asked.slice(1).map((range) => Number(/^bytes=(\d+)-$/.exec(String(range))?.[1]));
  assert.ok(Number(starts[0]) > 0 && Number(starts[1]) > Number(starts[0]), String(asked));
});
