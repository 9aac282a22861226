// Tests the builds derived from the `build` keys of a stack's services.

import assert from "node:assert/strict";
import { test } from "node:test";
import { withPreviewImages } from "../../../../../deploy/docker/compose/stack/preview-images.ts";
import { stackOf } from "../../../../../deploy/docker/compose/stack/stack.ts";
import { type Texts, projectOf, shop, web } from "./support/project.ts";

const built = (texts: Texts, isUp = false): ReturnType<typeof stackOf> =>
  stackOf(projectOf(texts, { env: { B: "2" }, isUp }), "Shop", { build: true });

test("under either rule set, paths are relative to the file and a build's secret stays out of the cluster", () => {
  const text = web("build: {context: web, dockerfile: ci/D, args: [A=1, B, C], secrets: [{source: npm, target: rc}]}");
  for (const isUp of [false, true]) {
    const { builds, spec, notes } = built({ "compose.yml": `${text}secrets: {npm: {file: token}}`, token: "t" }, isUp);
    const { context, file, args, secrets } = builds[0]?.job ?? assert.fail();
    assert.deepEqual([context, file, JSON.stringify(args)], ["/app/web", "/app/web/ci/D", '{"A":"1","B":"2"}']);
    assert.deepEqual([...secrets], [["rc", Buffer.from("t")]]);
    assert.deepEqual([spec.secrets, notes], [[], []]);
  }
});

test("an unnamed image is named after stack and service, and is built before its dependents", () => {
  const text = `${web("build: {additional_contexts: {base: 'service:lib'}}")}  lib: {build: lib}`;
  const { builds, spec } = built(text);
  assert.deepEqual(
    builds.map(({ image }) => image),
    ["shop-lib:latest", "nginx:latest"],
  );
  assert.equal(builds[1]?.job.contexts["base"], "docker-image://shop-lib:latest");
  assert.equal(spec.services[0]?.spec?.task?.container?.image, "shop-lib:latest");
  assert.throws(() => shop(text), /deploy with --build/);
  assert.throws(() => built(text.replace("service:lib", "service:web")), /compose\.yml:4: service:web must be/);
});

test("an image is built once, with one definition", () => {
  assert.equal(built(`${web("build: .")}  job: {image: nginx, build: .}`).builds.length, 1);
  assert.throws(() => built(`${web("build: .")}  job: {image: nginx, build: job}`), /build nginx:latest differently/);
});

test("an included file builds in its own directory", () => {
  const { builds } = built({ "compose.yml": "include: [sub/c.yml]", "sub/c.yml": web("build: {target: x}") }, true);
  assert.equal(builds[0]?.job.context, "/app/sub");
});

test("a preview's builds move no tag of another stack, and still start from each other", () => {
  const project = projectOf(`services:
  base: {image: base, build: {context: ., tags: [base:1, pr-1-base:1]}}
  web: {image: web, build: .}
  worker: {image: web}`);
  const { builds, spec } = stackOf({ ...project, model: withPreviewImages(project.model, "pr-1") }, "pr-1", {
    build: true,
  });
  assert.deepEqual(
    builds.map(({ job }) => [job.tags, Object.entries(job.contexts)]),
    [
      [["pr-1-base:latest", "pr-1-base:1"], []],
      [["pr-1-web:latest"], [["base", "docker-image://pr-1-base"]]],
    ],
  );
  assert.equal(spec.services[2]?.spec?.task?.container?.image, "pr-1-web:latest");
});
