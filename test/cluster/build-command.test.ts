// `tsswarm build` and `stack deploy --build` against real daemons.

import assert from "node:assert/strict";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { after, test } from "node:test";
import { HOST_ARCHITECTURE } from "../../proto/base/host-architecture.ts";
import { startLabRegistry } from "./support/lab-registry.ts";
import type { Ran } from "./support/program.ts";
import { openTestLab } from "./support/test-lab.ts";

const lab = await openTestLab({ name: "bldcmd", workers: 1 });
const registry = await startLabRegistry(lab, { kind: "basic", username: "anna", password: "word" });
after(() => registry.close());
const FROM = "FROM tsswarm/demo:1\n";
const build = (input: string, ...words: string[]): Promise<Ran> =>
  lab.tsswarm("m1", ["build", ...words], { input, env: { TOKEN: "t0k" } });

function folder(name: string, files: Readonly<Record<string, string>>): string {
  const path = `${lab.scratch}/${name}`;
  mkdirSync(path, { recursive: true });
  for (const [file, text] of Object.entries(files)) writeFileSync(`${path}/${file}`, text);
  return path;
}

test("builds a directory without its ignored files, and a rebuild gives the same image", async () => {
  const Dockerfile = `${FROM}ARG WHO\nCOPY . /app\nRUN --mount=type=secret,id=TOKEN echo $WHO /app/* $(wc -c </run/secrets/TOKEN)`;
  const app = folder("app", { Dockerfile, ".dockerignore": "*.key\r\nDockerfile", "a.key": "", "é b": "" });
  const words = ["-t", "app:1", "--build-arg", "WHO=me", "--secret", "id=TOKEN", app];
  const first = await build("", "--iidfile", `${app}.id`, ...words);
  assert.match(first.stderr, /^#\d+ [\d.]+ me \/app\/é b 3$/m);
  assert.deepEqual([first.code, first.stdout], [0, ""]);
  assert.deepEqual(await build("", "-q", ...words), {
    code: 0,
    stdout: `${readFileSync(`${app}.id`, "utf8")}\n`,
    stderr: "",
  });
});

test("a failed step is reported with its output and line, and produces no image ID", async () => {
  const id = `${folder("failing", { id: "old" })}/id`;
  const { code, stderr } = await build(`${FROM}RUN echo oh; exit 3\n`, "-q", "--iidfile", id, "-");
  assert.match(
    stderr,
    /\d oh\n-+\nDockerfile:2\n.* 2 \| >>> RUN echo oh.*\nERROR: failed to build: .*exit code: 3\n$/s,
  );
  assert.deepEqual([code, existsSync(id)], [1, false]);
});

test("exports files from an additional context to a directory", async () => {
  const [lib, out] = [folder("lib", { f: "text" }), folder("out", {})];
  const ran = await build(
    "FROM scratch\nCOPY --from=lib f /d/",
    "--build-context",
    `lib=${lib}`,
    "-o",
    out,
    "-f",
    "-",
    out,
  );
  assert.equal(ran.code, 0, ran.stderr);
  assert.equal(readFileSync(`${out}/d/f`, "utf8"), "text");
});

test("uses the user's credentials to push and to pull a base image", async () => {
  const name = `${registry.host}/base:1`;
  await lab.tsswarm("m1", ["login", "-u", "anna", "--password-stdin", registry.host], { input: "word" });
  const pushed = await build("FROM scratch\nWORKDIR /w", "--push", "-t", name, "-");
  const pulled = await lab.tsswarm("w1", ["build", "--pull", "-"], { input: `FROM ${name}` });
  assert.deepEqual([pushed.code, pulled.code], [0, 0], pushed.stderr + pulled.stderr);
});

test("a stack's image reaches the other node, and the service is updated only when the image changes", async () => {
  const settings = "{placement: {constraints: [node.role==worker]}, update_config: {monitor: 100ms}}";
  const compose = `services: {web: {build: ., stop_signal: SIGKILL, deploy: ${settings}}}`;
  const shop = folder("shop", { "c.yml": compose, Dockerfile: `${FROM}COPY v /`, v: "one" });
  const deploy = (): Promise<string> =>
    lab.run("stack", "deploy", "-q", "--build", "--resolve-image=never", "-c", `${shop}/c.yml`, "shop");
  await deploy();
  assert.equal(await lab.run("exec", "shop_web.1", "cat", "/v"), "one");
  const tasks = await lab.run("stack", "ps", "-q", "shop");
  await deploy();
  assert.equal(await lab.run("stack", "ps", "-q", "shop"), tasks);
  folder("shop", { v: "two" });
  await deploy();
  folder("shop", { Dockerfile: `${FROM}COPY none /` });
  await assert.rejects(deploy(), /service web: failed to solve: .*The stack was not changed/s);
  assert.equal(await lab.run("exec", "shop_web.1", "cat", "/v"), "two");
});

test("a stack's multi-platform image runs on another node, and a foreign one runs nowhere", async () => {
  const platforms = `[linux/s390x, linux/${HOST_ARCHITECTURE}]`;
  const settings = "{placement: {constraints: [node.role==worker]}, update_config: {monitor: 100ms}}";
  const compose = `services: {web: {build: {platforms: ${platforms}}, stop_signal: SIGKILL, deploy: ${settings}}}`;
  const Dockerfile = "FROM --platform=$BUILDPLATFORM tsswarm/demo:1\nARG TARGETARCH\nRUN printf $TARGETARCH > /v";
  const mixed = folder("mixed", { "c.yml": compose, Dockerfile });
  await lab.run("stack", "deploy", "-q", "--build", "-c", `${mixed}/c.yml`, "mixed");
  assert.equal(await lab.run("exec", "mixed_web.1", "cat", "/v"), HOST_ARCHITECTURE);
  assert.match(await lab.run("service", "inspect", "mixed_web"), /s390x/);

  await lab.run("build", "-q", "--platform", "linux/s390x", "-t", "foreign:1", mixed);
  const placement = ["--constraint", "node.role==manager", "--restart-condition", "none"];
  await lab.run("service", "create", "-d", "--name", "foreign", "--no-resolve-image", ...placement, "foreign:1");
  await lab.until((view) =>
    view.tasks("foreign").find(({ status }) => status.error.includes("foreign:1 was built for linux/s390x")),
  );
});

test("the cache is listed and pruned", async () => {
  assert.match(await lab.run("builder", "du"), /COPY v/);
  assert.match(await lab.run("builder", "prune", "-af"), /^Deleted build cache objects:/);
  assert.match(await lab.run("system", "df"), /^Build Cache +0 /m);
});
