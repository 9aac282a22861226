// Builds for other platforms, and for several at once: base images, arguments, the cache, and the resulting index.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, test } from "node:test";
import { BuildError } from "../../agent/builder/error.ts";
import { writeTar } from "../../deploy/packaging/demo-image/tar-writer.ts";
import { HOST_ARCHITECTURE } from "../../proto/base/host-architecture.ts";
import { parseImageReference } from "../../proto/model/image/reference.ts";
import { BASE, openBuildNode } from "../build/support/node.ts";
import { testClient } from "../support/registry/client.ts";
import { startMockRegistry } from "../support/registry/mock-registry.ts";
import { sampleImage, sampleIndex } from "../support/registry/sample-image.ts";
import { NEVER } from "./support/engine.ts";
import { layerDirs } from "./support/image-archives.ts";

const node = await openBuildNode("platforms");
const reader = await openBuildNode("reader");
const registry = await startMockRegistry();
after(() => registry.close());

const [HOST, OTHER] = [`linux/${HOST_ARCHITECTURE}`, "linux/s390x"];
const BOTH = `${OTHER},${HOST}`;
const RUNTIME = `${registry.host}/runtime:1`;
const COMPILE = "RUN echo $BUILDPLATFORM $TARGETPLATFORM > /out";
const CROSS = `FROM --platform=$BUILDPLATFORM ${BASE} AS make
RUN touch /shared
ARG BUILDPLATFORM TARGETPLATFORM
${COMPILE}
FROM ${RUNTIME}
COPY --from=make /out /`;

/** A program for a CPU that does not exist, so that no emulator on the host can run it. */
const program = Buffer.from(readFileSync("/bin/busybox").subarray(0, 4_096));
program.writeUInt16LE(0xff_fe, 18);
const runtimes = [HOST_ARCHITECTURE, "s390x"].map((architecture) => {
  const files = [
    { path: "base", data: Buffer.from(architecture) },
    { path: "bin/sh", mode: 0o755, data: program },
  ];
  return sampleImage({ architecture, layers: [writeTar(files)] });
});
registry.content.add("runtime", "1", sampleIndex(runtimes));

const tagged = (...tags: string[]) => ({ output: { kind: "image", tags } }) as const;

/** Reads files through a build, which works for any platform of an image. */
async function contents(ref: string, platform: string, from = node): Promise<readonly string[]> {
  const files = await (
    await from.build(`FROM scratch\nCOPY --from=${ref} /base /out /`, { platform, ...tagged() })
  ).files();
  return ["/base", "/out"].map((path) => String(files.get(path)?.content).trim());
}

async function push(ref: string): Promise<void> {
  const target = { reference: parseImageReference(ref), login: undefined };
  await testClient().client.push(target, await node.images.outgoing(ref, NEVER), () => undefined, NEVER);
}

test("cross-compiles onto a foreign base image, which gets no name on the node", async () => {
  const { id } = await node.build(CROSS, { platform: OTHER });
  assert.equal((await node.images.inspect(id)).architecture, "s390x");
  assert.deepEqual(await contents(id, OTHER), ["s390x", `${HOST} ${OTHER}`]);
  assert.equal((await node.images.find("app"))?.crossBuiltFor, OTHER);
  assert.equal(await node.images.find(RUNTIME), undefined);
  assert.equal(await node.images.find(sampleIndex(runtimes).root.digest), undefined);

  assert.deepEqual((await node.build(CROSS)).ran, [COMPILE, "COPY --from=make /out /"]);
  assert.equal((await node.images.find("app"))?.crossBuiltFor, undefined);
  const own = await node.images.inspect(RUNTIME);
  assert.equal(own.architecture, HOST_ARCHITECTURE);
  assert.partialDeepStrictEqual(await node.build(CROSS, { platform: OTHER }), { id, ran: [] });
  await node.build(`FROM ${RUNTIME}`, { platform: OTHER, pull: true });
  assert.equal((await node.images.inspect(RUNTIME)).id, own.id);
});

test("a foreign image is still recognized after a push, on any node", async () => {
  const name = `${registry.host}/app:foreign`;
  await node.build(CROSS, { platform: OTHER, output: { kind: "image", tags: [name], pushes: true } });
  await reader.build(`FROM ${name}`);
  assert.partialDeepStrictEqual(await reader.images.find(name), { from: "registry", crossBuiltFor: OTHER });
});

test("a build pushes its own image, even if its tag has moved meanwhile", async () => {
  const name = `${registry.host}/app:moved`;
  const login = () => node.images.tag(BASE, name).then(() => undefined);
  const output = { kind: "image", tags: [name], pushes: true } as const;
  const { id } = await node.build("FROM scratch\nLABEL own=1", { login, output });
  await reader.build(`FROM ${name}`);
  assert.equal((await reader.images.inspect(name)).id, id);
  assert.equal((await node.images.inspect(name)).id, (await node.images.inspect(BASE)).id);
});

test("the layers of a foreign base image stay in the build cache until it is pruned", async () => {
  const { build, builder, dir } = await openBuildNode("borrowed");
  const downloads = (): number => registry.calls(new RegExp(`^GET .*${runtimes[1]?.blobs[1]?.digest}`)).length;
  const before = downloads();
  for (let n = 0; n < 2; n++) await build(`FROM ${RUNTIME}`, { platform: OTHER, output: { kind: "cache" } });
  assert.deepEqual([downloads() - before, layerDirs(`${dir}/images`).length], [1, 2]);
  await builder.prune({ all: false });
  assert.equal(layerDirs(`${dir}/images`).length, 1);
});

test("a foreign RUN without an emulator names the step and the fix", async () => {
  await assert.rejects(node.build(`FROM ${RUNTIME}\nRUN make`, { platform: OTHER }), (error) => {
    assert.ok(error instanceof BuildError);
    assert.match(
      error.message,
      /"\/bin\/sh -c make".* no emulator for linux\/s390x.*qemu-user-static.*\$BUILDPLATFORM/,
    );
    return error.source.lines.first === 2;
  });
});

test("an image of another platform can be copied from, but is not the base of the result by accident", async () => {
  const name = `${registry.host}/only-here:1`;
  await node.images.tag(BASE, name);
  const { warnings } = await node.build(`FROM scratch\nCOPY --from=${name} /etc/group /`, { platform: OTHER });
  assert.equal(warnings.at(-1), `image ${name} is for ${HOST}, not for ${OTHER}`);
  await assert.rejects(node.build(`FROM ${name}`, { platform: OTHER }), /not for linux\/s390x: use a base image/);
  const deliberate = await node.build(`FROM --platform=$BUILDPLATFORM ${name}`, { platform: OTHER });
  assert.equal((await node.images.inspect(deliberate.id)).architecture, "s390x");
  assert.match(deliberate.warnings.join(), /contains programs for another platform/);
});

test("platform names are normalized in the arguments and the config", async () => {
  const text = "FROM scratch\nARG TARGETPLATFORM TARGETVARIANT\nLABEL is=$TARGETPLATFORM,$TARGETVARIANT";
  for (const [platform, is, variant] of [
    ["arm", "linux/arm/v7,v7", "v7"],
    ["linux/aarch64/v8", "linux/arm64,", undefined],
  ] as const) {
    const { configJson, labels } = await node.images.inspect((await node.build(text, { platform })).id);
    const config = JSON.parse(Buffer.from(configJson).toString()) as { readonly variant?: string };
    assert.deepEqual([labels["is"], config.variant], [is, variant]);
  }
});

test("a multi-platform build is pushed as an index, and its tag is the node's own image", async () => {
  const [multi, single] = [`${registry.host}/app:multi`, `${registry.host}/app:single`];
  await node.builder.prune({ all: true });
  const cacheTo = [{ kind: "inline" }] as const;
  const { id, ran } = await node.build(CROSS, { platform: BOTH, cacheTo, ...tagged(multi) });
  assert.deepEqual(
    ran.filter((text) => text.startsWith("RUN")),
    ["RUN touch /shared", COMPILE, COMPILE],
  );
  assert.equal((await node.images.inspect(multi)).architecture, HOST_ARCHITECTURE);
  assert.equal((await node.build(CROSS, { platform: BOTH, cacheTo, ...tagged(multi) })).id, id);
  await node.builder.prune({ all: true });
  assert.deepEqual(await contents(multi, OTHER), ["s390x", `${HOST} ${OTHER}`], "before it is pushed");
  await push(multi);
  await reader.builder.prune({ all: true });
  assert.deepEqual(await contents(multi, OTHER, reader), ["s390x", `${HOST} ${OTHER}`]);
  assert.deepEqual((await reader.build(CROSS, { platform: BOTH, cacheFrom: [multi] })).ran, []);
  assert.deepEqual(await contents(multi, HOST, reader), [HOST_ARCHITECTURE, `${HOST} ${HOST}`]);

  await node.build(CROSS, { platform: BOTH, ...tagged(multi) });
  await node.build(CROSS, tagged(single));
  for (const ref of [multi, single]) await push(ref);
  assert.match(registry.content.manifest("app", "multi")?.type ?? "", /manifest\.list/);
  assert.match(registry.content.manifest("app", "single")?.type ?? "", /manifest\.v2/);
});

test("files are exported for only one platform at a time", async () => {
  const output = { kind: "files", take: () => assert.fail("nothing is exported") } as const;
  await assert.rejects(node.build(CROSS, { platform: BOTH, output }), /one build per platform/);
});
