// Tests the images that `up` chooses, and forms that only Compose accepts. The fake daemon cannot build.

import assert from "node:assert/strict";
import { test } from "node:test";
import { type TemplateContext, renderTemplate } from "../../../../../proto/model/task/template.ts";
import { BoundProject } from "./support/bound-project.ts";

const [OLD = "", NEW = ""] = ["a", "b"].map((digit) => `sha256:${digit.repeat(64)}`);

test("a plan lists each build once, and leaves out those that an image replaces", async (t) => {
  const services = {
    a: { image: "app", build: "." },
    b: { image: "app", build: "." },
    c: { image: "app", build: { context: ".", target: "other" } },
    d: { build: "absent" },
    e: { build: { dockerfile: "Absent", secrets: ["token"] } },
    f: { build: ".", pull_policy: "always" },
  };
  const project = new BoundProject(t, {}, { Dockerfile: "", token: "1" });
  project.edit(services, "secrets: {token: {file: token}}");
  const output = await project.up("--plan");
  assert.deepEqual(output.match(/(?<=Would build )\S+/g), ["app:latest", "shop-c:latest"]);
  assert.match(output, /:5: .\/absent does not exist, so the image d:1 is used.*:6: .\/Absent does not exist/s);
  assert.doesNotMatch(output, /shop_token|is ignored/);
});

test("--no-build uses the default name, and a plan keeps the built image", async (t) => {
  const project = new BoundProject(t, { web: { image: undefined, build: ".", expose: [80] } }, { Dockerfile: "" });
  project.digest = OLD;
  assert.doesNotMatch(await project.up("--no-build"), /is ignored/);
  assert.equal(project.cluster.service("shop_web").spec.task.container.image, "shop-web:latest");
  project.digest = NEW;
  assert.match(await project.up("--plan"), /= service shop_web/);
});

test("a moved tag upgrades a service only on request", async (t) => {
  const always = { pull_policy: "always" };
  const project = new BoundProject(t, { a: {}, b: {}, c: always });
  const digests = () =>
    ["a", "b", "c", "d"].map((key) => project.cluster.service(`shop_${key}`).spec.task.container.imageDigest);
  project.digest = OLD;
  await project.up();
  project.digest = NEW;
  project.edit({ a: { environment: ["EDITED=1"] }, b: { image: "b:2" }, c: always, d: { image: "a:1" } });
  await project.up();
  assert.deepEqual(digests(), [OLD, NEW, NEW, OLD]);
  assert.match(await project.up(), /is up to date/);
  await project.up("--pull=always");
  assert.deepEqual(digests(), [NEW, NEW, NEW, NEW]);
});

test("an application's own templates reach it unchanged", async (t) => {
  const own = ["A={{ year }}/{{ title }}", "B={{range .}}{{.Message}}{{end}}", "C={{{{{", "D={{.}}"];
  const project = new BoundProject(t, { web: { environment: [...own, "E={{.Task.Slot}}"] } });
  await project.up();
  const { env } = project.cluster.service("shop_web").spec.task.container;
  assert.deepEqual(
    env.map((each) => renderTemplate(each, { Task: { Slot: "1" } } as TemplateContext)),
    [...own, "E=1"],
  );
});

test("long names, the empty profile and a repeated mount target deploy", async (t) => {
  const [first = "", second = ""] = ["a", "b"].map((end) => "x".repeat(60) + end);
  const web = { profiles: ["", "web"], depends_on: [first], volumes: ["./a:/data", "./b:/data/"] };
  const project = new BoundProject(t, { [first]: {}, [second]: {}, web });
  await project.up();
  const aliases = project.cluster.fake.view.services.all().map(({ spec }) => spec.task.networks[0]?.aliases[0]);
  assert.deepEqual(new Set(aliases), new Set(["web", first, second]));
  assert.deepEqual(project.mounts("web"), ["shop_dir.b:/data/"]);
  assert.match(await project.up(), /is up to date/);
});
