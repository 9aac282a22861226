// Builds, pulls and stacks on a daemon whose flags still have --strict, which has no effect.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { after, test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { labUp } from "../../deploy/lab/up-down.ts";
import { startLabRegistry } from "../cluster/support/lab-registry.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { bound, eventually } from "../cluster/support/timeouts.ts";

const daemonFlags = { m1: ["--strict", "all"] };
const lab = await openTestLab({ name: "strbld", workers: 0, up: (plan) => labUp({ ...plan, daemonFlags }, bound()) });
const registry = await startLabRegistry(lab, { kind: "basic", username: "anna", password: "word" });
after(() => registry.close());
const FROM = "FROM tsswarm/demo:1\n";

test("an ordinary image is built, pushed and pulled without a warning", async () => {
  const name = `${registry.host}/app:1`;
  await lab.tsswarm("m1", ["login", "-u", "anna", "--password-stdin", registry.host], { input: "word" });
  const input = `${FROM}RUN echo built >/file`;
  const built = await lab.tsswarm("m1", ["build", "-q", "--push", "-t", name, "-"], { input });
  assert.deepEqual([built.code, built.stderr], [0, `${name}\n`]);
  await lab.run("rmi", name);
  await lab.run("pull", name);
  assert.equal(await lab.run("run", "--rm", name, "cat", "/file"), "built\n");
  await lab.run("rmi", name);
  await lab.run("service", "create", "--quiet", "--name=app", "--with-registry-auth", name);
  assert.equal(await lab.run("exec", "app.1", "cat", "/file"), "built\n");
});

test("a fetch from loopback needs --allow network.host", async (t) => {
  const netns = `--net=/run/netns/${labNodePaths(lab.lab.name, "m1").netns}`;
  const script = 'require("http").createServer((_, r) => r.end("text")).listen(8099, "127.0.0.1")';
  const server = spawn("nsenter", [netns, "--", process.execPath, "-e", script]);
  t.after(() => server.kill());
  const url = "http://127.0.0.1:8099/file";
  await eventually(() => lab.http("m1", url));
  const build = (...flags: string[]) =>
    lab.tsswarm("m1", ["build", "-q", ...flags, "-"], { input: `${FROM}ADD ${url} /` });
  const denied = await build();
  assert.match(`${denied.code} ${denied.stderr}`, /^1 .*--allow network.host /s);
  assert.partialDeepStrictEqual(await build("--allow", "network.host"), { code: 0, stderr: "" });
});

test("each stack has its own cache mounts, whatever namespace its file names", async () => {
  const seenBy = async (stack: string, step: string): Promise<string | undefined> => {
    const dir = `${lab.scratch}/${step}`;
    mkdirSync(dir);
    const build = "{context: ., args: {BUILDKIT_CACHE_MOUNT_NS: shop}}";
    writeFileSync(`${dir}/c.yml`, `services: {web: {build: ${build}}}`);
    writeFileSync(`${dir}/Dockerfile`, `${FROM}RUN --mount=type=cache,target=/c touch /c/${step}; echo seen /c/*`);
    const { code, stderr } = await lab.tsswarm("m1", ["stack", "deploy", "--build", "-c", `${dir}/c.yml`, stack]);
    assert.equal(code, 0, stderr);
    assert.doesNotMatch(stderr, /warn/i);
    return /^#\d+ [\d.]+ seen (.*)$/m.exec(stderr)?.[1];
  };
  assert.equal(await seenBy("shop", "a"), "/c/a");
  assert.equal(await seenBy("blog", "b"), "/c/b");
  assert.equal(await seenBy("shop", "c"), "/c/a /c/c");
});
